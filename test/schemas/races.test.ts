import { setTimeout as delay } from 'node:timers/promises'
import t, { test } from 'tap'
import type { Problem } from '../../model/problem.ts'
import type { Operation } from '../../model/types.ts'
import { SchemaGuard, type GuardedWrite } from '../../plugins/features/schemas/guard.ts'
import type { SchemaChecker } from '../../plugins/features/schemas/checker.ts'
import type { GatedWrite } from '../../plugins/raft/requests/write-pipeline.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'
import { startHook } from '../webhooks/hook.ts'
import { addTenants, configOf, integer, setSchema, startSchemaNode, violationsOf } from './support.ts'

/** For a longer run, set the environment variable ROUNDS. */
const rounds = Number(process.env.ROUNDS ?? 12)

const node = await startSchemaNode(t)

/** A stage after the locks that holds the writes whose request ids start with `held`. */
const held: GatedWrite[] = []
node.app.raft.addWriteGate({
  phase: 'locks', admit: (write) => write.requestId.startsWith('held') && held.length === 0 ? held.push(write) : write.pass(), abandon () {},
})

test('checks a write again if a schema was set while it waited for a hook', async (t) => {
  await addTenants(node, ['hooked', 'hooked/child'])
  let release = (): void => {}
  const hook = await startHook(t, (response) => { release = () => response.end() })
  await node.put('/cluster/settings', { webhooks: [{ name: 'slow', url: hook.url, tag: 'slow', timeoutMs: 9000 }] })
  const put = node.put(`${configOf('hooked/child')}/keys/k`, { data: 'no', tags: ['slow'] })
  await waitFor(() => hook.calls.length === 1, 'the call')
  await setSchema(node, 'hooked', 'k', integer)
  release()
  t.strictSame(violationsOf(await put), ['hooked/child k type'])
  await node.put('/cluster/settings', { webhooks: [] })
})

test('checks a write again if it waited for the lock of a new schema', async (t) => {
  await addTenants(node, ['locked'])
  await setSchema(node, 'locked', 'k', true)
  const schema = node.put(`${configOf('locked')}/schemas/k`, { schema: integer }, { 'x-request-id': 'held' })
  await waitFor(() => held.length === 1, 'the schema to get its lock')
  const put = node.put(`${configOf('locked')}/keys/k`, { data: 'no' })
  await waitFor(() => node.app.locks.waiting === 1, 'the put to wait')
  held.pop()!.pass()
  t.strictSame([(await schema).status, violationsOf(await put)], [200, ['locked k type']])
})

test('lets only one succeed if a schema and a put of a descendant are proposed together', async (t) => {
  for (const [name, isPutFirst, expected] of [['put', true, [422, 201]], ['schema', false, [200, 422]]] as const) {
    await addTenants(node, [name, `${name}/child`])
    const schema = node.put(`${configOf(name)}/schemas/k`, { schema: integer }, { 'x-request-id': 'held' })
    await waitFor(() => held.length === 1, 'the schema to get its lock')
    const first = held.pop()!
    const put = node.put(`${configOf(`${name}/child`)}/keys/k`, { data: 'no' }, { 'x-request-id': 'held' })
    await waitFor(() => held.length === 1, 'the put to get its lock')
    for (const write of isPutFirst ? [held.pop()!, first] : [first, held.pop()!]) write.pass()
    t.strictSame([(await schema).status, (await put).status], [...expected], `${name} first`)
  }
})

test('keeps the order of writes to one key while a worker checks the first', async (t) => {
  await addTenants(node, ['order'])
  await setSchema(node, 'order', 'k', { type: 'string' })
  const place = { tenant: 'order', collection: 'config', key: 'k' }
  const put = (length: number): Operation => ({ type: 'put', ...place, data: Buffer.from(`"${'x'.repeat(length)}"`) })
  const operations: Operation[] = [put(100_000), put(1), put(100_001), { type: 'delete', ...place }, put(2)]
  const before = await node.revision()
  const outcomes = await Promise.all(operations.map((one) => node.app.raft.propose({ kind: 'write', compare: [], then: [one] })))
  t.strictSame(outcomes.map(({ revision }) => revision - before), [1, 2, 3, 4, 5])
})

test('checks nothing until a new leader has applied the entries of earlier leaders', async (t) => {
  await addTenants(node, ['late'])
  let caughtUp = (): void => {}
  const guard = new SchemaGuard({
    database: node.app.database,
    checker: node.app.schemas.checker as SchemaChecker,
    catchUp: () => new Promise((resolve) => { caughtUp = resolve }),
    isRetry: async () => false,
    existingSeconds: 60,
    onRefused () {},
    onFailure: (error) => t.error(error),
  })
  const check = (key: string): Promise<string | undefined> => new Promise((resolve) => guard.checkValues({
    draft: { kind: 'write', compare: [], then: [{ type: 'put', tenant: 'late', collection: 'config', key, data: Buffer.from('"no"') }] },
    isWanted: () => true,
    pass: () => resolve('passed'),
    refuse: (problem: Problem | null) => resolve(problem?.code),
  } as Partial<GuardedWrite> as GuardedWrite))
  for (const key of ['first-term', 'second-term']) {
    const result = check(key)
    await setSchema(node, 'late', key, integer)
    caughtUp()
    t.equal(await result, 'SCHEMA_VIOLATED', key)
    guard.abandon()
  }
})

test('stores no invalid value while writers race against schemas and the leader changes', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const tenants = ['acme', 'acme/a', 'acme/a/b']
  const { nodes } = cluster
  const changes = tenants.flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' }])
  await nodes[0]!.write('POST', '/imports', { changes })
  // This also starts the workers.
  for (const member of nodes) {
    await waitFor(async () => (await member.call('PUT', `${configOf('acme')}/schemas/warm`, { schema: integer })).status === 200, 'cluster version 2')
  }
  const { term } = await nodes[0]!.view()
  for (let round = 0; round < rounds; round++) {
    const to = (at: number): typeof nodes[0] => nodes[(round + at) % nodes.length]!
    const transfer = round % 3 === 2 ? to(round >> 1).call('PUT', '/cluster/leader', {}) : null
    const steps = [
      () => to(0).call('PUT', `${configOf('acme')}/schemas/k${round}`, { schema: integer }),
      () => Promise.all(tenants.map((tenant, at) => to(at).call('PUT', `${configOf(tenant)}/keys/k${round}`, { data: 'no' }))),
    ]
    // Each side has a lead in some rounds. In the first two rounds, the other side starts only after the response.
    const first = steps[round % 2]!()
    await (round < 2 ? first : delay(round % 7))
    await Promise.all([transfer, first, steps[1 - round % 2]!()])
  }
  await cluster.settled()
  t.ok((await nodes[0]!.view()).term > term, 'the leader has changed')
  const { body } = await nodes[0]!.get('/changes?since=0&limit=1000')
  const winners = new Map<string, Set<string>>()
  for (const { type, key, data } of body.changes as Array<{ type: string, key?: string, data?: any }>) {
    const name = key ?? data?.pattern
    if (/^k\d/.test(name)) winners.set(name, (winners.get(name) ?? new Set<string>()).add(type))
  }
  t.strictSame([...winners].filter(([, types]) => types.size > 1), [])
  t.strictSame(new Set([...winners.values()].flatMap((types) => [...types]).sort()), new Set(['collection-update', 'put']), 'each side wins some rounds')
})
