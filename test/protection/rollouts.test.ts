import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { Fleet } from '../rollouts/fleet.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

t.jobs = 8

const node = await startNode(t)
await waitFor(() => node.app.database.clusterVersion >= 5, 'cluster version 5')
const long = [{ ring: '5%', seconds: 3600 }]
const pathOf = (tenant: string) => `/tenants/${encodeURIComponent(tenant)}`
const protect = (tenant: string, stages: object[]) => node.put(`${pathOf(tenant)}/protection`, { stages })
const start = async (fleet: Fleet, changes: object[] = [fleet.put('MODE', 'new')]): Promise<number> => (
  await fleet.write(changes, { rollout: true })).id
const emergency = { 'changewell-emergency': 'overload' }

t.test('gives each tenant its own stages, and writes when all have passed', async (t) => {
  const fleet = await Fleet.create(t, node, ['api', 'web'])
  const [api, web] = [await fleet.add(4, 'api'), await fleet.add(4, 'web')]
  await protect(fleet.tenant, [{ ring: '25%', seconds: 1 }])
  await protect(`${fleet.tenant}/web`, [{ ring: '50%', seconds: 3600 }])
  const { id, stages, forecast } = await fleet.write([fleet.put('MODE', 'new')], { rollout: true })
  matches(t, stages, [{ ring: `25% of ${fleet.tenant}` }, { ring: `50% of ${fleet.tenant}/web` }])
  matches(t, forecast.programs, [{ name: 'api', stages: [1, 1] }, { name: 'web', stages: [0, 2] }])
  await waitFor(() => fleet.record(id).rollout!.stages[1]!.state === 'baking', 'the second stage', 90)
  t.strictSame([api, web].map((own) => own.filter(({ trial }) => trial !== null).length), [1, 2])
  const { body } = await node.post(`/rollouts/${id}/finish`, {})
  matches(t, (await node.get(`/changes/${body.revision}`)).body, { data: 'new', skippedBy: 'anonymous' })
})

t.test('completes a deletion although the stage names a ring', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  await protect(fleet.tenant, [{ ring: 'canary', seconds: 1 }])
  const id = await start(fleet, [{ type: 'delete', tenant: fleet.tenant, collection: 'env', key: 'MODE' }])
  await fleet.event(id, 'finished')
  t.equal(fleet.exposed.length, 2)
  t.equal(fleet.record(id).rollout!.stages[0]!.state, 'passed')
})

t.test('tries the deletion of a service that still runs', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'stopped'])
  const [canary] = await fleet.add(2, 'web', { onTrial: () => 'reject' })
  await protect(fleet.tenant, long)
  const remove = (name: string) => start(fleet, [{ type: 'tenant-delete', tenant: `${fleet.tenant}/${name}` }])
  await fleet.event(await remove('web'), 'aborted')
  matches(t, canary.trials[0]!.changes, [{ type: 'collection-delete', collection: 'env' }])
  await fleet.event(await remove('stopped'), 'finished')
  t.equal((await node.get(pathOf(`${fleet.tenant}/stopped`))).status, 404)
})

t.test('picks a process if the ring of a protection has no consumer, and needs none', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'idle'])
  await fleet.write(['web', 'idle'].map((name) => ({ type: 'tenant-create', tenant: `${fleet.tenant}/${name}/canary`, ring: true })))
  await fleet.add(2)
  await protect(fleet.tenant, [{ ring: 'canary', seconds: 1 }])
  const ids = [await start(fleet, [fleet.put('A', 1, 'web')]), await start(fleet, [fleet.put('B', 1, 'idle')])]
  for (const id of ids) await fleet.event(id, 'finished')
  t.strictSame(ids.map((id) => fleet.record(id).rollout!.stages[0]!.state), ['passed', 'skipped'])
  t.equal(fleet.exposed.length, 2)
  const { stdout, stderr } = await run(t, ['audit', fleet.tenant], { CHANGEWELL_URL: node.url })
  const mark = `rollout ${ids[1]}, STAGES SKIPPED for lack of instances`
  t.strictSame(stdout.match(/rollout \d+, STAGES SKIPPED[^)]*/g), [mark, mark], 'the new collection and its key')
  t.match(stderr, '2 changes with skipped stages.')
})

t.test('picks a process if the author names the empty ring of a protection', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.write([{ type: 'tenant-create', tenant: `${fleet.tenant}/web/canary`, ring: true }])
  await fleet.add(3)
  await protect(fleet.tenant, [{ ring: 'canary', seconds: 3600 }])
  const id = await fleet.start(undefined, [{ ring: 'canary', seconds: 3600 }, { ring: '100%', seconds: 0 }])
  t.equal((await fleet.event(id, 'stage-confirmed')).ring, 'canary')
  t.equal(fleet.exposed.length, 1)
})

t.test('aborts a rollout whose value an emergency has hidden for a while', async (t) => {
  const fleet = await Fleet.create(t, node, ['api', 'web'])
  await fleet.add(2, 'api')
  await protect(fleet.tenant, [{ ring: '5%', seconds: 1 }])
  await node.post('/imports', { changes: [fleet.put('OTHER', 1, 'web')] }, emergency)
  const id = await start(fleet)
  await node.post(`/rollouts/${id}/pause`, {})
  await node.post('/imports', { changes: [{ ...fleet.put('MODE', 'old', 'web'), ttlSeconds: 3600 }] }, emergency)
  await node.post(`/rollouts/${id}/resume`, {})
  t.match((await fleet.event(id, 'aborted')).reason, /"MODE" has a temporary value/)
})

t.test('pauses the rollouts that reach a frozen tenant until the freeze ends', async (t) => {
  const fleet = await Fleet.create(t, node, ['api', 'web'])
  await fleet.add(2)
  await fleet.add(2, 'api')
  await fleet.write([fleet.put('OWN', 1, 'web')])
  const id = await fleet.start(undefined, [{ ring: '5%', seconds: 4 }])
  const hidden = await fleet.start([fleet.put('OWN', 2)], [{ ring: '5%', seconds: 4 }])
  const path = `${pathOf(`${fleet.tenant}/web`)}/freeze`
  t.strictSame((await node.put(path, { reason: 'Incident 212' })).body.pausedRollouts, [id])
  const { trial } = fleet.record(id).rollout!
  t.equal((await node.post(`/rollouts/${id}/finish`, {})).body.code, 'TENANT_FROZEN')
  await fleet.event(hidden, 'finished')
  matches(t, (await node.get(`/rollouts/${id}`)).body, {
    state: 'paused', pauseCause: 'frozen', reason: `an anonymous caller has frozen ${fleet.tenant}/web: Incident 212`,
  })
  t.equal(fleet.record(id).rollout!.trial?.waves, trial?.waves)
  await node.put(`${pathOf(fleet.tenant)}/freeze`, { reason: 'Holidays' })
  await node.delete(path)
  await waitFor(() => fleet.record(id).events.at(-1)!.reason!.endsWith('Holidays'), 'the reason of the other freeze')
  await node.delete(`${pathOf(fleet.tenant)}/freeze`)
  await fleet.event(id, 'finished')
})

t.test('aborts a rollout in a freeze if an instance rejects its values', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  await node.put(`${pathOf(fleet.tenant)}/freeze`, { reason: 'r' })
  const [canary] = fleet.trying
  await canary!.report({ trial: undefined, rejected: { revision: canary!.revision, reason: 'invalid', trial: canary!.trial!.id } })
  t.match((await fleet.event(id, 'aborted')).reason, /invalid/)
})

t.test('ends the overlapping rollouts together with an emergency write', async (t) => {
  const fleet = await Fleet.create(t, node)
  const ring = `${fleet.tenant}/web/canary`
  await fleet.write([{ type: 'tenant-create', tenant: ring, ring: true }])
  await fleet.add(1, 'web/canary', { name: 'web' })
  await fleet.add(2)
  const [same, other] = [await fleet.start([fleet.put('A', 1)]), await fleet.start([fleet.put('B', 1)])]
  const hiding = await fleet.start([fleet.put('C', 1)], [{ ring: 'canary', seconds: 3600 }])
  await fleet.event(hiding, 'stage-started')
  const { revision } = (await node.post('/imports', { changes: [fleet.put('A', 2), fleet.put('C', 2, 'web')] }, emergency)).body
  t.strictSame([same, other, hiding].map((id) => fleet.record(id).state), ['aborted', 'running', 'aborted'])
  t.equal(fleet.record(same).events.at(-1)!.reason, `an emergency write has changed its keys at revision ${revision}`)
  t.equal((await node.get(`${pathOf(ring)}/collections/env/keys/C?inherit=true`)).body.data, 2)
  matches(t, (await node.get(`/changes/${revision}`)).body, { key: 'C', emergency: 'overload' })
})

t.test('aborts a rollout whose stages a new protection does not accept', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const id = await fleet.start(undefined, [{ ring: '50%', seconds: 1 }])
  await node.post(`/rollouts/${id}/pause`, {})
  await protect(fleet.tenant, long)
  await node.post(`/rollouts/${id}/resume`, {})
  t.match((await fleet.event(id, 'aborted')).reason, /is protected, so this change needs the stages 5%:1h/)
})

t.test('undoes a bad last write in a protected and frozen tenant', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [, last] = await fleet.add(2)
  await protect(fleet.tenant, long)
  const id = await start(fleet)
  const { revision } = (await node.post(`/rollouts/${id}/finish`, {})).body
  await node.put(`${pathOf(fleet.tenant)}/freeze`, { reason: 'r' })
  await waitFor(() => last!.revision >= revision, 'the last write')
  last!.kill()
  await last!.report({ revision: revision - 1, rejected: { revision, reason: 'invalid' } })
  await fleet.event(id, 'undone')
  t.equal((await node.get(`${pathOf(fleet.tenant)}/collections/env/keys/MODE`)).body.data, 'old')
})

/** Stores a default for `dev` and the frozen `prod`, which have one protection. The instance in `dev` rejects it. */
async function rejectInDev (t: Test, seconds: number) {
  const fleet = await Fleet.create(t, node, ['dev', 'prod'])
  const [[dev], [prod]] = [await fleet.add(1, 'dev'), await fleet.add(1, 'prod')]
  // The watch cannot end before the next report of this instance.
  const report = (state: object) => node.post(`${pathOf(`${fleet.tenant}/prod`)}/consumers`, {
    name: 'late', instance: 'late-1', inherit: true, intervalSeconds: 600, ...state,
  })
  await report({ revision: node.app.database.revision })
  const id = await fleet.start(undefined, [{ ring: '5%', seconds }])
  const { revision } = (await node.post(`/rollouts/${id}/finish`, {})).body
  await protect(fleet.tenant, long)
  await node.put(`${pathOf(`${fleet.tenant}/prod`)}/freeze`, { reason: 'r' })
  await waitFor(() => dev!.revision >= revision && prod!.revision >= revision, 'the last write')
  dev!.kill()
  await dev!.report({ revision: revision - 1, rejected: { revision, reason: 'invented' } })
  const mode = async () => (await node.get(`${pathOf(fleet.tenant)}/collections/env/keys/MODE`)).body.data
  return { fleet, id, revision, report, mode }
}

t.test('keeps a last write in a frozen tenant if only a consumer elsewhere rejects it', async (t) => {
  const { fleet, id, revision, report, mode } = await rejectInDev(t, 0)
  await report({ revision })
  t.match((await fleet.event(id, 'unconfirmed')).reason, /^not undone, because this failure is outside the protection or the freeze: .*invented/)
  t.equal(fleet.record(id).rollout!.outcome!.result, 'bad')
  t.equal(await mode(), 'new')
})

t.test('still watches the frozen tenant after a rejection elsewhere', async (t) => {
  const { fleet, id, revision, report, mode } = await rejectInDev(t, 3600)
  await report({ revision: revision - 1, rejected: { revision, reason: 'real' } })
  t.match((await fleet.event(id, 'undone')).reason, /real/)
  t.equal(await mode(), 'old')
})

t.test('undoes a last write that reaches no protected value for any consumer', async (t) => {
  const fleet = await Fleet.create(t, node, ['dev', 'prod'])
  await fleet.write([fleet.put('MODE', 'own', 'prod')])
  await protect(`${fleet.tenant}/prod`, long)
  const [dev] = await fleet.add(1, 'dev')
  const id = await fleet.start(undefined, long)
  const { revision } = (await node.post(`/rollouts/${id}/finish`, {})).body
  await waitFor(() => dev!.revision >= revision, 'the last write')
  dev!.kill()
  await dev!.report({ revision: revision - 1, rejected: { revision, reason: 'invalid' } })
  t.match((await fleet.event(id, 'undone')).reason, /invalid/)
})
