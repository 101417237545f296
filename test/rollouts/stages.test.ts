import t from 'tap'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, ann, bob, write, propose, valueOf, until } = await startTeam(t)
const [canary, early] = [`${production}/canary`, `${production}/early`]
await write(...[canary, early].map((tenant) => ({ type: 'tenant-create', tenant, ring: true })))

const stages = (seconds = 0) => [{ ring: 'canary', seconds }, { ring: 'early', seconds }]
const valuesOf = (key: string) => Promise.all([canary, early, production].map((tenant) => valueOf(tenant, key)))
const inStage = (at: number, state: string) => (proposal: any) => proposal.stages[at].state === state

async function report (ring: string, fields = {}) {
  const body = { name: 'web', inherit: true, intervalSeconds: 3600, revision: await node.revision(), ...fields }
  t.equal((await node.post(`/tenants/${encodeURIComponent(ring)}/consumers`, body, admin)).status, 200)
}

async function start (key: string, seconds = 0) {
  const before = await write(put(key, 'old'))
  await Promise.all([report(canary), report(early)])
  const { id } = (await node.post('/imports', { changes: [put(key, 'new')], stages: stages(seconds) }, admin)).body
  await until(id, inStage(0, 'confirming'))
  return { id, before }
}

t.test('takes an approved value through the rings, and undoes it as one write', async (t) => {
  await write(put('A', 'old'))
  await Promise.all([report(canary), report(early)])
  const id = await propose([put('A', 'new')], { stages: stages() })
  t.equal((await node.post(`/proposals/${id}/approve`, {}, bob)).body.state, 'running')
  await until(id, inStage(0, 'confirming'))
  t.strictSame(await valuesOf('A'), ['new', 'old', 'old'])
  await report(canary)
  await until(id, inStage(1, 'confirming'))
  t.strictSame(await valuesOf('A'), ['new', 'new', 'old'])
  await report(early)
  const { revision } = await until(id, 'applied')
  t.strictSame(await valuesOf('A'), ['new', 'new', 'new'])
  t.equal((await node.post(`/changes/${revision}/undo`, {}, ann)).status, 200)
  t.strictSame(await valuesOf('A'), ['old', 'old', 'old'])
  t.equal(node.app.database.leases.byId.size, 0)
})

t.test('aborts at the first rejection', async (t) => {
  const { id, before } = await start('B')
  await report(canary, { revision: before, rejected: { revision: await node.revision(), reason: 'bad\nvalue' } })
  t.match((await until(id, 'aborted')).reason, /^web in acme.production.canary: rejects revision \d+: bad\\nvalue$/)
  t.strictSame(await valuesOf('B'), ['old', 'old', 'old'])
})

t.test('aborts if a key is written directly', async (t) => {
  const { id } = await start('C', 3600)
  await write(put('C', 'emergency'))
  await until(id, 'aborted')
  t.strictSame(await valuesOf('C'), ['emergency', 'emergency', 'emergency'])
})

t.test('keeps the override of another caller', async (t) => {
  const { id } = await start('D', 3600)
  await write(put('D', 'mine', canary))
  await until(id, 'aborted')
  t.strictSame(await valuesOf('D'), ['mine', 'old', 'old'])
})

t.test('pauses, resumes and finishes on request', async (t) => {
  const { id } = await start('E', 3600)
  await report(canary)
  await until(id, inStage(0, 'baking'))
  const act = async (action: string) => (await node.post(`/rollouts/${id}/${action}`, {}, bob)).body
  matches(t, await act('pause'), { state: 'paused', pauseCause: 'manual', actions: ['resume', 'abort', 'finish'] })
  matches(t, (await node.get(`/rollouts/${id}`, bob)).body.stages[0], { ring: 'canary', consumers: { current: 1 } })
  t.equal((await act('resume')).state, 'running')
  t.equal((await act('finish')).state, 'applied')
  t.strictSame(await valuesOf('E'), ['new', 'new', 'new'])
})

t.test('pauses while no ring has a consumer', async (t) => {
  await Promise.all([report(canary, { stopped: true }), report(early, { stopped: true })])
  const { id } = (await node.post('/imports', { changes: [put('F', 'new')], stages: stages() }, admin)).body
  matches(t, await until(id, 'paused'), { reason: /no ring has an instance/, pauseCause: 'no-consumers' })
  t.strictSame(await valuesOf('F'), [undefined, undefined, undefined])
  await report(early)
  matches(t, (await until(id, inStage(1, 'confirming'))).stages, [{ state: 'skipped' }, { state: 'confirming' }])
})

t.test('gives the default stages to proposals that put a key and name no stages', async (t) => {
  const defaultStages = [{ tenant: production, stages: stages(60) }]
  t.equal((await node.put('/cluster/settings', { defaultStages }, admin)).status, 200)
  const stagesOf = async (change: object, fields = {}) => (await until(await propose([change], fields), 'open')).stages
  matches(t, await stagesOf(put('G', 'new')), stages(60))
  matches(t, await stagesOf(put('G', 'new'), { stages: stages(1) }), stages(1))
  t.equal(await stagesOf(put('G', 'new'), { stages: [] }), undefined)
  t.equal(await stagesOf(put('G', 'new', 'acme/staging')), undefined)
  await write(put('G', 'direct'))
  t.equal(await valueOf(production, 'G'), 'direct')
  t.equal(await stagesOf({ ...put('G', undefined), type: 'delete' }), undefined)
})
