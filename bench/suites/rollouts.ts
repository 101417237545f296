import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProposalSummary } from '../../presentation/responses.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { Fleet } from '../rollouts/fleet.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewellCluster } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

interface Cluster {
  leader: BenchServer
  /** Ports of the other two nodes. */
  followers: number[]
}

const rolloutCount = 100
const consumersPerRing = 10
const serviceCount = 300

/** Measures how fast a rejected value is gone, and what baking rollouts cost the leader. */
export function rollouts (options: SuiteOptions): Promise<void> {
  // The leader stores the time of each stage once in 30 seconds.
  const [consumers, runs, seconds] = options.quick ? [1000, 1, 10] : [10_000, 5, 30]
  return withDataFolder(async (folder) => {
    const picked = await withCluster(options, join(folder, 'trials'), (cluster) => measureTrials(cluster, consumers, options))
    const aborts = await withCluster(options, join(folder, 'abort'), (cluster) => measureAborts(cluster, consumers, runs))
    const baking = await withCluster(options, join(folder, 'bake'), (cluster) => measureBaking(cluster, seconds))
    await publish('rollouts', [
      '# Rollouts', '',
      'Measured with `npm run bench -- rollouts`. Three nodes without TLS and the consumers share the cores. The consumers are ' +
        'simulated: each has its own stream and reports like a replica, but those of a ring share 100 connections to each node for reports.', '',
      '## A shared default with a percentage', '',
      `${shown(consumers)} consumers in ${serviceCount} services inherit the value. The CPU time is that of a stage that bakes. Then one picked ` +
        'consumer sends a rejection to a follower, and the time ends when no consumer has the trial.', '',
      '| stage | consumers with the trial | CPU of the leader, % of a core | added by the rollout | trial gone, ms |',
      '| :-- | --: | --: | --: | --: |', ...picked, '',
      '## From a rejection in a ring to the restored value', '',
      `The cluster has ${shown(consumers)} consumers. The time starts when one of them sends a rejection to a follower, and ends when ` +
        'the last consumer of its ring has received the old value.', '',
      '| consumers in the ring | moment of the rejection | runs | median, ms | slowest, ms |', '| --: | :-- | --: | --: | --: |', ...aborts, '',
      '## Rollouts that bake', '',
      `Each of ${rolloutCount} tenants has a ring with ${consumersPerRing} consumers. They report to the followers, from which the leader gets the reports.`, '',
      '| rollouts | CPU of the leader, % of a core | added by the rollouts |', '| :-- | --: | --: |', ...baking, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n'), options)
  })
}

async function withCluster (
  { dist }: SuiteOptions, folder: string, measure: (cluster: Cluster) => Promise<string[]>
): Promise<string[]> {
  const leader = await startChangewellCluster({ dist, folder })
  const view = () => call<{ id: string, leader: string, members: Array<{ apiAddress: string }> }>(leader, 'GET', '/cluster')
  const { id, members } = await view()
  const ports = members.map(({ apiAddress }) => Number(apiAddress.split(':').at(-1)))
  const rows = await measure({ leader, followers: ports.filter((port) => port !== leader.port) })
  if ((await view()).leader !== id) throw new Error('the leader has changed during the measurement')
  await leader.stop()
  return rows
}

async function measureTrials (
  { leader, followers }: Cluster, consumers: number, { quick }: SuiteOptions
): Promise<string[]> {
  const [seconds, stages] = quick ? [5, ['5%']] : [60, ['5%', '25%']]
  const services = Array.from({ length: serviceCount }, (_, at) => `company/service-${at}`)
  await createTenants(leader, ['company'], [])
  const changes = [
    { type: 'collection-update', tenant: 'company', collection: 'env', shared: true },
    ...services.map((tenant) => ({ type: 'tenant-create', tenant })),
  ]
  const { revision } = await call<{ revision: number }>(leader, 'POST', '/imports', { changes })
  const fleet = new Fleet([...followers, leader.port])
  try {
    for (const [at, service] of services.entries()) {
      await fleet.add(service, Math.round((at + 1) * consumers / serviceCount) - fleet.size, revision)
    }
    // The nodes exchange and store the new rosters.
    await sleep(seconds * 250)
    const idle = await percentOfCore(leader, seconds)
    const rows = [`| none | 0 | ${shown(idle)} | | |`]
    for (const ring of stages) {
      const id = await startRollout(leader, 'company', { ring })
      await untilBaking(leader, id)
      const percent = await percentOfCore(leader, seconds)
      await untilBaking(leader, id)
      const [picked, rejectedAt] = [fleet.picked, performance.now()]
      await fleet.rejectTrial()
      const goneMs = performance.now() - rejectedAt
      rows.push(`| ${ring} | ${shown(picked)} | ${shown(percent)} | ${shown(percent - idle)} | ${shown(goneMs)} |`)
      await fleet.reported()
    }
    return rows
  } finally {
    fleet.close()
  }
}

async function measureAborts ({ leader, followers }: Cluster, consumers: number, runs: number): Promise<string[]> {
  const ports = [...followers, leader.port]
  const fleets = { canary: new Fleet(ports), rest: new Fleet(ports) }
  const revision = await createTenants(leader, ['shop'], Object.keys(fleets))
  const rows: string[] = []
  try {
    await fleets.canary.add('shop/canary', consumers * 0.05, revision)
    await fleets.rest.add('shop/rest', consumers * 0.95, revision)
    for (const [ring, fleet] of Object.entries(fleets)) {
      // A run in the large ring causes two reports from each consumer, and takes many seconds.
      const count = fleet === fleets.canary ? runs : 1
      for (const moment of ['while the stage bakes', 'while the others confirm'] as const) {
        const times: number[] = []
        while (times.length < count) times.push(await abortMs(leader, fleet, { ring, bakes: moment === 'while the stage bakes' }))
        rows.push(`| ${shown(fleet.size)} | ${moment} | ${count} | ${shown(median(times))} | ${shown(Math.max(...times))} |`)
      }
    }
    return rows
  } finally {
    for (const fleet of Object.values(fleets)) fleet.close()
  }
}

async function abortMs (leader: BenchServer, fleet: Fleet, stage: { ring: string, bakes: boolean }): Promise<number> {
  let rejectedAt = NaN
  function reject (): void {
    rejectedAt = performance.now()
    fleet.reject()
  }
  async function rollOut (): Promise<void> {
    if (!stage.bakes) fleet.onNextValue(reject)
    const id = await startRollout(leader, 'shop', { ring: stage.ring })
    if (stage.bakes) await untilBaking(leader, id).then(reject)
  }
  await Promise.all([fleet.delivered('old'), rollOut()])
  const elapsedMs = performance.now() - rejectedAt
  await fleet.reported()
  return elapsedMs
}

async function measureBaking ({ leader, followers }: Cluster, seconds: number): Promise<string[]> {
  const tenants = Array.from({ length: rolloutCount }, (_, at) => `service-${at}`)
  const revision = await createTenants(leader, tenants, ['canary'])
  const fleet = new Fleet(followers)
  const health = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  try {
    await once(health, 'listening')
    const url = `http://127.0.0.1:${(health.address() as AddressInfo).port}/{tenant}`
    await call(leader, 'PUT', '/cluster/settings', { healthChecks: [{ name: 'health', url }] })
    for (const tenant of tenants) await fleet.add(`${tenant}/canary`, consumersPerRing, revision)
    const idle = await percentOfCore(leader, seconds / 2)
    const rows = [`| none | ${shown(idle)} | |`]
    for (const [label, fields] of [['without health checks', {}], ['with a health check each', { check: 'health' }]] as const) {
      const ids = await Promise.all(tenants.map((tenant) => startRollout(leader, tenant, { ring: 'canary', ...fields })))
      for (const id of ids) await untilBaking(leader, id)
      const percent = await percentOfCore(leader, seconds)
      rows.push(`| ${rolloutCount}, ${label} | ${shown(percent)} | ${shown(percent - idle)} |`)
      // A rollout that has ended would cost nothing.
      for (const id of ids) await untilBaking(leader, id)
      await Promise.all(ids.map((id) => call(leader, 'POST', `/rollouts/${id}/abort`, {})))
    }
    return rows
  } finally {
    fleet.close()
    health.close()
  }
}

async function percentOfCore ({ pid }: BenchServer, seconds: number): Promise<number> {
  const before = await cpuSeconds(pid)
  await sleep(seconds * 1000)
  return (await cpuSeconds(pid) - before) / seconds * 100
}

/** Returns the revision. */
async function createTenants (leader: BenchServer, tenants: string[], rings: string[]): Promise<number> {
  const changes = tenants.flatMap((tenant) => [
    { type: 'tenant-create', tenant },
    { type: 'collection-create', tenant, collection: 'env' },
    { tenant, collection: 'env', key: 'MODE', data: 'old' },
    ...rings.map((ring) => ({ type: 'tenant-create', tenant: `${tenant}/${ring}`, ring: true })),
  ])
  return (await call<{ revision: number }>(leader, 'POST', '/imports', { changes })).revision
}

/** Returns the id. */
async function startRollout (leader: BenchServer, tenant: string, stage: object): Promise<number> {
  const changes = [{ tenant, collection: 'env', key: 'MODE', data: 'new' }]
  return (await call<ProposalSummary>(leader, 'POST', '/imports', { changes, stages: [{ ...stage, seconds: 3600 }] })).id
}

async function untilBaking (leader: BenchServer, id: number): Promise<void> {
  // The first canary alone takes a minute.
  const deadline = performance.now() + 300_000
  for (;;) {
    const { state, reason, stages } = await call<ProposalSummary>(leader, 'GET', `/proposals/${id}`)
    if (state === 'running' && stages![0]!.state === 'baking') return
    if (state === 'aborted' || performance.now() > deadline) throw new Error(`rollout ${id} does not bake: ${reason ?? state}`)
    await sleep(100)
  }
}

async function call<Body> (node: BenchServer, method: string, path: string, body?: object): Promise<Body> {
  return JSON.parse(await sendRequest(node, method, path, body)) as Body
}
