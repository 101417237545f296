/*
 * Holds a rollout at each point of its course, and then freezes or kills the leader. One fault hits all rollouts,
 * because they must wait for half a minute after the restart of a node.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import t, { type Test } from 'tap'
import { openReplica, type Replica } from '../../clients/node/src/index.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'

type Ring = 'canary' | 'early'

/** The rollout waits in this state of this stage. With `isBad`, the ring rejects the value after the fault. */
interface Point {
  ring: Ring
  state: 'pending' | 'confirming' | 'baking' | 'passed'
  isBad?: boolean
}

const rings = ['canary', 'early'] as const
const points: Point[] = [
  { ring: 'canary', state: 'pending' },
  ...rings.flatMap((ring) => (['confirming', 'baking'] as const).flatMap((state) => [{ ring, state }, { ring, state, isBad: true }])),
  { ring: 'early', state: 'passed' },
]

const cluster = await Cluster.start(t, 3)
/** By tenant. */
const services = new Map<string, Service>()

/** A health check holds a stage that bakes, and a hook holds the last write. */
const url = await startEndpoint(t, (request, response) => {
  const [, kind, tenant, ring] = decodeURIComponent(request.url!).split('/')
  const service = services.get(tenant!)!
  const isLastWrite = service.seen.early.includes('new')
  const gate = kind === 'check' ? service.gate(ring!, 'baking') : isLastWrite && service.gate('early', 'passed')
  void Promise.resolve(gate).then(() => response.end())
})

async function write (method: string, path: string, body: object): Promise<any> {
  const response = await cluster.up[0]!.write(method, path, body)
  assert.ok(response.status < 300, JSON.stringify(response.body))
  return response.body
}

/** A tenant with a rollout, and with a replica for each ring and for the rest. */
class Service {
  readonly tenant = `service-${services.size}`
  readonly point: Point
  /** The values that each replica has had. */
  readonly seen = { canary: [] as unknown[], early: [] as unknown[], rest: [] as unknown[] }
  readonly replicas = new Map<string, Replica>()
  readonly #events = new EventEmitter()
  readonly #released = once(this.#events, 'release')
  readonly #t: Test
  #id = 0
  #stageRevision = 0

  constructor (t: Test, point: Point) {
    this.#t = t
    this.point = point
    services.set(this.tenant, this)
  }

  async gate (ring: string, state: Point['state']): Promise<void> {
    if (ring === this.point.ring && state === this.point.state) await this.#released
  }

  async rollout (): Promise<any> {
    return (await cluster.up[0]!.get(`/proposals/${this.#id}`)).body
  }

  /** Resolves when the rollout has reached its point. */
  async start (): Promise<void> {
    const { tenant, point: { ring, state } } = this
    const put = (data: string) => ({ tenant, collection: 'env', key: 'MODE', data })
    const children = rings.map((ring) => ({ type: 'tenant-create', tenant: `${tenant}/${ring}`, ring: true }))
    const places = [{ type: 'tenant-create', tenant }, ...children, { type: 'collection-create', tenant, collection: 'env' }]
    await write('POST', '/imports', { changes: [...places, put('old')] })
    await cluster.checksum()
    await this.#open('rest')
    if (state !== 'pending') for (const each of rings) await this.#open(each)
    const stages = rings.map((ring) => ({ ring, seconds: 0, check: 'gate' }))
    this.#id = (await write('POST', '/imports', { changes: [put('new')], stages })).id
    await waitFor(async () => (await this.rollout()).stages?.[rings.indexOf(ring)].state === state, `${ring} ${state}`, 120)
    await waitFor(() => state === 'pending' || this.#stageRevision > 0, 'the value')
  }

  async release (): Promise<void> {
    const { ring, state, isBad } = this.point
    if (isBad === true) return this.replicas.get(ring)!.reject(this.#stageRevision, 'invalid')
    this.#events.emit('release')
    if (state === 'pending') await this.#open(ring)
  }

  async #open (ring: Ring | 'rest'): Promise<void> {
    const tenant = ring === 'rest' ? this.tenant : `${this.tenant}/${ring}`
    const urls = cluster.up.map((node) => node.url)
    const replica = await openReplica({ url: urls, tenant, inherit: true, consumer: { manual: true } })
    this.#t.teardown(() => replica.close())
    this.replicas.set(ring, replica)
    const use = async ({ revision }: { revision: number }): Promise<void> => {
      const value = replica.collection('env').get('MODE')
      if (this.seen[ring].at(-1) !== value) this.seen[ring].push(value)
      if (value === 'new' && ring === this.point.ring) this.#stageRevision ||= revision
      if (value === 'new') await this.gate(ring, 'confirming')
      replica.confirm(revision)
    }
    replica.on('change', (step) => { void use(step) })
    await use(replica.status)
    const path = `/tenants/${encodeURIComponent(tenant)}/consumers`
    await waitFor(async () => ((await cluster.up[0]!.get(path)).body.consumers as unknown[]).length > 0, 'a report')
  }
}

async function checkEnd (t: Test, service: Service): Promise<void> {
  const { point, replicas, seen } = service
  const name = `${point.isBad === true ? 'bad' : 'good'} value, ${point.ring} ${point.state}`
  let rollout: any
  await waitFor(async () => {
    rollout = await service.rollout()
    return ['applied', 'aborted'].includes(rollout.state)
  }, `the end: ${name}`, 120)
  const { state, reason, events } = rollout
  // A replica that reports to a frozen node can miss three reports.
  const isSilent = state === 'aborted' && /stopped reporting/.test(reason)
  t.equal(state, point.isBad === true || isSilent ? 'aborted' : 'applied', `${name}: ${reason ?? state}`)
  const reached = events.filter(({ type }: any) => type === 'stage-started').map(({ ring }: any) => ring)
  if (point.isBad === true) t.strictSame(reached, rings.slice(0, rings.indexOf(point.ring) + 1))
  for (const [ring, replica] of replicas) {
    const values = seen[ring as Ring]
    await waitFor(() => values.at(-1) === (state === 'applied' ? 'new' : 'old'), `the last value of ${ring}`, 60)
    if (state === 'applied') t.strictSame(values, ['old', 'new'], ring)
    else if (!reached.includes(ring)) t.strictSame(values, ['old'], ring)
    else if (!isSilent) t.strictSame(values, ['old', 'new', 'old'], ring)
    await replica.close()
  }
  for (const ring of rings) {
    const { status } = await cluster.up[0]!.get(`/tenants/${service.tenant}%2F${ring}/collections/env/keys/MODE`)
    t.equal(status, 404, `no override in ${ring}`)
  }
}

for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
  t.test(`ends each rollout with one value for all after ${signal} for the leader`, async (t) => {
    await waitFor(async () => (await cluster.up[0]!.view()).clusterVersion >= 3, 'cluster version 3')
    const all = points.map((point) => new Service(t, point))
    const last = all.at(-1)!
    await write('PUT', '/cluster/settings', {
      healthChecks: [{ name: 'gate', url: `${url}/check/{tenant}`, timeoutMs: 60_000 }],
      webhooks: [{ name: 'gate', url: `${url}/hook/${last.tenant}`, tenant: last.tenant, timeoutMs: 5000 }],
    })
    await Promise.all(all.slice(0, -1).map((service) => service.start()))
    await last.start()

    const leader = await cluster.leader()
    if (signal === 'SIGKILL') await leader.kill()
    else leader.process.child.kill(signal)
    await cluster.leader(cluster.nodes.filter((node) => node !== leader))
    const released = Promise.all(all.map((service) => service.release()))
    const bad = all.filter(({ point }) => point.isBad === true)
    if (signal === 'SIGSTOP') leader.process.child.kill('SIGCONT')
    await released
    // An abort does not wait for the killed node.
    for (const service of bad) await checkEnd(t, service)
    if (signal === 'SIGKILL') await leader.start()
    for (const service of all) if (!bad.includes(service)) await checkEnd(t, service)
    await t.resolves(cluster.checksum(), 'the databases are equal')
  })
}
