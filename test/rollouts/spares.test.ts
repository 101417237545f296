import t from 'tap'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet, type Instance, type InstanceOptions } from './fleet.ts'
import { pathOf } from './service.ts'

t.jobs = 4

const node = await startNode(t)
const ready = { readiness: { state: 'ready' } }
const stages = [{ ring: '5%', seconds: 3600 }]

async function add (fleet: Fleet, name: string, facts: object, options: Partial<InstanceOptions>): Promise<Instance> {
  const [instance] = await fleet.add(1, name, options)
  instance.facts = facts
  await instance.report()
  return instance
}

function addWorkload (fleet: Fleet, name = 'web'): Promise<Instance> {
  return add(fleet, name, { workload: true, ...ready }, { instance: 'all', announces: false })
}

function addSpare (fleet: Fleet, name = 'web', options: Partial<InstanceOptions> = {}): Promise<Instance> {
  return add(fleet, name, { spare: true, ...ready }, { instance: 'extra', ...options })
}

async function forecastOf (fleet: Fleet) {
  const changes = [fleet.put('MODE', 'new')]
  return (await fleet.write(changes, { stages, dryRun: true })).staging.forecast
}

async function listOf (fleet: Fleet, query = '') {
  return (await node.get(`${pathOf(fleet.tenant)}/consumers?descendants=true${query}`)).body
}

t.test('refuses fields that contradict each other', async (t) => {
  const { tenant } = await Fleet.create(t, node)
  for (const [field, fields] of [
    ['/readiness/blocked', { readiness: { state: 'unready', blocked: true } }],
    ['/workload', { workload: true, job: true }],
    ['/spare', { spare: true, workload: true }],
  ] as const) {
    const { status, text } = await node.post(`${pathOf(tenant)}/consumers`, { name: 'web', revision: 0, ...fields })
    matches(t, { status, text }, { status: 400, text: containing(field) })
  }
})

t.test('forecasts a canary only for the workload with a spare', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'db'])
  await addWorkload(fleet)
  await addWorkload(fleet, 'db')
  const spare = await addSpare(fleet)
  matches(t, await forecastOf(fleet), {
    programs: [{ name: 'web', instances: 1, stages: [1], hasCanary: true, hasProbe: true, hasSpare: true }],
    untried: [{ name: 'db', instances: 1, cause: 'library', workload: true }],
    gaps: [],
  })
  spare.kill()
  await waitFor(async () => (await forecastOf(fleet)).gaps.length > 0, 'a gap')
  t.strictSame((await forecastOf(fleet)).gaps, [`The controller of web in ${fleet.tenant}/web does not report.`])
})

t.test('shows a workload as waiting while its spare tries the values', async (t) => {
  const fleet = await Fleet.create(t, node)
  await addWorkload(fleet)
  await addSpare(fleet)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  const instances = [{ state: 'waiting', workload: true }, { state: 'trying', spare: true }]
  matches(t, (await node.get(`/rollouts/${id}`)).body.programs, [{ hasSpare: true, instances }])
})

t.test('picks a spare before older instances and larger programs', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'api'])
  await fleet.add(4, 'api')
  await fleet.add(1)
  const spare = await addSpare(fleet, 'web', { onTrial: () => 'reject' })
  await fleet.event(await fleet.start(), 'aborted')
  t.strictSame(fleet.exposed, [spare])
})

t.test('gives the trial to all spares of a program, also while one is starting', async (t) => {
  const fleet = await Fleet.create(t, node)
  await addSpare(fleet)
  await add(fleet, 'web', { spare: true, readiness: { state: 'starting' } }, {})
  const id = await fleet.start(undefined, [{ ring: '5%', seconds: 1 }])
  await waitFor(() => fleet.trying.length === 2, 'both spares')
  matches(t, fleet.record(id).rollout!.stages, [{ state: 'confirming' }])
})

t.test('lists a spare only while it is busy', async (t) => {
  const fleet = await Fleet.create(t, node)
  await addWorkload(fleet)
  const spare = await addSpare(fleet)
  const idle = { consumers: [{ instance: 'all', workload: true }], counts: { current: 1, late: 0 } }
  matches(t, await listOf(fleet), idle)

  const readiness = { state: 'starting', reason: 'no quota', blocked: true }
  spare.facts = { spare: true, revision: 0, readiness }
  await spare.report()
  const busy = { instance: 'extra', spare: true, state: 'current', readiness }
  matches(t, (await listOf(fleet)).consumers, [busy, { instance: 'all' }])
  matches(t, await listOf(fleet, '&since=0'), idle, 'not for one write')

  spare.facts = { spare: true, ...ready }
  await spare.report()
  matches(t, await listOf(fleet), idle)
})

t.test('counts no spare in the verdict on a write, or as a failing program', async (t) => {
  const fleet = await Fleet.create(t, node)
  const workload = await addWorkload(fleet)
  const spare = await addSpare(fleet)
  const since = await node.revision()
  const { revision } = await fleet.write([fleet.put('MODE', 'new')])
  spare.facts = { spare: true, revision: since, rejected: { revision, reason: 'invalid' } }
  await waitFor(() => workload.revision >= revision, 'the write')
  await Promise.all([workload.report(), spare.report()])
  const { body } = await node.post('/verdicts', { tenants: [fleet.tenant], since, until: revision })
  matches(t, body, { result: 'good', summary: '1 of 1 workload runs with it' })
  t.strictSame((await node.get(`${pathOf(`${fleet.tenant}/web`)}/failing-programs`)).body.programs, [])
})
