/* Trials in the company of other callers, other writes, an older cluster version and a restore. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'
import { Fleet, Instance } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const stages = [{ ring: '5%', seconds: 3600 }]

t.test('picks a canary of each identity, so invented consumers cannot pass a value', async (t) => {
  const team = await startTeam(t)
  const start = async (name: string, size: number, options = {}) => {
    const token = (await team.create(name, { read: [production] })).authorization.slice('Bearer '.length)
    const started = await Promise.all(Array.from({ length: size }, () => (
      Instance.start(team.node, { tenant: production, token, ...options }))))
    t.teardown(() => { for (const instance of started) instance.kill() })
    return started
  }
  await start('inventor', 20)
  const real = await start('service', 3, { onTrial: () => 'reject' })
  const changes = [put('MODE', 'bad')]
  const { id } = (await team.node.post('/imports', { changes, stages: [{ ring: '5%', seconds: 0 }] }, team.admin)).body
  t.match((await team.until(id, 'aborted')).reason, /rejects the trial: invalid$/)
  t.equal(real.filter(({ trials }) => trials.length > 0).length, 1)
})

t.test('plans a rollout for a caller who can only read, but does not start it', async (t) => {
  const team = await startTeam(t)
  const reader = await team.create('reader', { read: [production] })
  const body = { changes: [put('MODE', 1)], stages }
  matches(t, (await team.node.post('/imports', { ...body, dryRun: true }, reader)).body, {
    staging: { stages: [{ percent: 5 }], forecast: { programs: [] } },
    skippedChecks: ['validation hooks', 'quotas', 'schemas of ancestors that the caller cannot read'],
  })
  t.equal((await team.node.post('/imports', body, reader)).status, 403)
  const hidden = { changes: [put('MODE', 1, 'acme/staging')], stages, dryRun: true }
  t.equal((await team.node.post('/imports', hidden, reader)).status, 403)
})

t.test('refuses a percentage in cluster version 3', async (t) => {
  const team = await startTeam(t, { clusterVersionMax: 3 })
  const { body } = await team.node.post('/imports', { changes: [put('MODE', 1)], stages }, team.admin)
  matches(t, body, { code: 'CLUSTER_VERSION_TOO_LOW', required: 4 })
})

t.test('ignores the rejection of a process that is not picked, and of an earlier trial', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary, other] = await fleet.add(3)
  const id = await fleet.start(undefined, [{ ring: '5%', seconds: 2 }])
  await fleet.event(id, 'stage-confirmed')
  const rejected = { revision: 1, reason: 'invalid' }
  await other!.report({ rejected: { ...rejected, trial: canary.trial!.id } })
  await canary.report({ rejected: { ...rejected, trial: `${id}.1` } })
  await fleet.event(id, 'finished')
  t.equal(fleet.record(id).state, 'applied')
})

t.test('does not blame a direct write for the failure of a trial', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary] = await fleet.add(2, 'web', { onTrial: () => 'reject' })
  const { previous, revision } = await fleet.write([fleet.put('OTHER', 1)])
  await fleet.event(await fleet.start(), 'aborted')
  await waitFor(() => canary.trial === null, 'the end of the trial')
  canary.kill()
  await canary.report({ failed: true, rejected: { revision, reason: 'crashed', trial: canary.trials[0]!.id } })
  const { body } = await node.post('/verdicts', { tenants: [fleet.tenant], since: previous, until: revision })
  matches(t, body, { result: 'good', running: 1 })
})

t.test('gives the largest proposal to one canary', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const id = await fleet.start([...'ABCDEFGHIJ'].map((key) => fleet.put(key, 'x'.repeat(400_000))))
  await fleet.event(id, 'stage-confirmed')
  t.strictSame(fleet.exposed.map(({ trial }) => trial!.changes.length), [10])
})

t.test('pauses if a new sharing is too large for a trial', async (t) => {
  const fleet = await Fleet.create(t, node)
  const lists = { tenant: fleet.tenant, collection: 'lists' }
  await fleet.write([{ type: 'collection-create', ...lists }])
  for (let key = 0; key < 22; key++) await fleet.write([{ ...lists, key: `k${key}`, data: 'x'.repeat(400_000) }])
  await fleet.add(2)
  const { id, forecast } = await fleet.write([{ type: 'collection-update', ...lists, shared: true }], { stages })
  matches(t, forecast, { programs: [], untried: [{ name: 'web', instances: 2, cause: 'too-large' }] })
  matches(t, forecast.results.programs, [{ name: 'web', result: 'blocked', cause: 'too-large' }])
  matches(t, await fleet.event(id, 'paused'), { pauseCause: 'untried' })
})

t.test('refuses an invalid announcement, and sends no trial on a filtered stream', async (t) => {
  const fleet = await Fleet.create(t, node)
  const id = 'a'.repeat(16)
  const read = (query: string, announcement: string) => node.get(`/changes?tenant=${fleet.tenant}${query}`, {
    accept: 'application/x-ndjson', prefer: 'until-end', 'changewell-consumer': id, 'changewell-trials': announcement,
  })
  for (const announcement of ['name=web', `id=${id}`, `id=${id}&name=a%0Ab`, `id=${id}&name=${'x'.repeat(129)}`]) {
    matches(t, (await read('', announcement)).body, { code: 'INVALID_FIELD', field: 'changewell-trials' })
  }
  t.equal((await read('&collection=env', 'invalid')).status, 200)
})

t.test('withdraws the trial in a restored cluster', async (t) => {
  const source = await startNode(t)
  const fleet = await Fleet.create(t, source)
  await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  const dataDir = join(tempDir(t), 'restored')
  for (const args of [['backup', `${dataDir}.backup`], ['restore', `${dataDir}.backup`, '--data-dir', dataDir]]) {
    const { code, stderr } = await run(t, args, { CHANGEWELL_URL: source.url })
    assert.equal(code, 0, stderr)
  }
  fleet.node = await startNode(t, { dataDir })
  t.equal((await fleet.event(id, 'paused')).pauseCause, 'restored')
  t.equal(fleet.record(id).rollout!.trial, undefined)
  matches(t, fleet.record(id).rollout, { stages: [{ state: 'pending' }] })
})

t.test('calls the health check for a program that gets its trial after the stages', async (t) => {
  const fleet = await Fleet.create(t, await startNode(t), ['web', 'billing'])
  const url = await startEndpoint(t, (request, response) => response.writeHead(request.url === '/billing' ? 503 : 200).end())
  await fleet.node.put('/cluster/settings', { healthChecks: [{ name: 'errors', url: `${url}/{name}` }] })
  await Promise.all([fleet.add(2), fleet.add(1, 'billing')])
  const id = await fleet.start(undefined, [{ ring: '5%', seconds: 0, check: 'errors' }])
  t.match((await fleet.event(id, 'aborted')).reason, /^the health check errors failed for company-\d+\/billing/)
  t.ok(await fleet.event(id, 'stage-passed'))
})

t.test('picks again if an override takes the values from all canaries', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'billing'])
  await fleet.add(2)
  const [billing] = await fleet.add(1, 'billing')
  const id = await fleet.start(undefined, [{ ring: '5%', seconds: 10 }])
  await fleet.event(id, 'stage-confirmed')
  await fleet.write([fleet.put('MODE', 'own', 'web')])
  await waitFor(() => billing.trial !== null, 'the second canary')
  t.equal(fleet.record(id).state, 'running')
})

t.test('waits for a process that has the trials of 20 rollouts', async (t) => {
  const fleet = await Fleet.create(t, await startNode(t))
  const [only] = await fleet.add(1, 'web', { onTrial: (changes) => changes.some(({ data }) => data === 'bad') ? 'reject' : undefined })
  const ids = await Promise.all(Array.from({ length: 20 }, (_, at) => fleet.start([fleet.put(`KEY_${at}`, 1)])))
  await waitFor(() => only.trial?.changes.length === 20, '20 trials', 90)
  const last = await fleet.start([fleet.put('MODE', 'bad')])
  await fleet.event(last, 'stage-started')
  await fleet.node.post(`/rollouts/${ids[0]}/abort`, {})
  t.match((await fleet.event(last, 'aborted')).reason, /rejects the trial/)
})

t.test('delivers other changes while constant writes outdate a trial', async (t) => {
  const fleet = await Fleet.create(t, await startNode(t))
  const { tenant } = fleet
  const entry = (key: string, data: number) => ({ tenant, collection: 'later', key, data })
  const entries = Array.from({ length: 2000 }, (_, at) => entry(`key-${at}`, 0))
  await fleet.write([{ type: 'collection-create', tenant, collection: 'later' }, ...entries])
  const [canary] = await fleet.add(2)
  await fleet.event(await fleet.start([{ type: 'collection-update', tenant, collection: 'later', shared: true }]), 'stage-confirmed')
  let count = 0
  const revision = await fleet.node.revision() + 20
  while (canary.revision <= revision && count < 20_000) await fleet.write([entry('key-0', ++count)])
  t.ok(canary.revision > revision)
  await waitFor(() => canary.trial!.changes[0].data === count, 'the last value')
  t.equal(canary.trial!.changes.length, 2000)
})

t.test('does not take a later write for a replacement of sharing', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  const sharing = (shared: boolean) => ({ type: 'collection-update', tenant, collection: 'later', shared })
  await fleet.write([{ type: 'collection-create', tenant, collection: 'later' }, { tenant, collection: 'later', key: 'A', data: 1 }])
  const { previous: since, revision: until } = await fleet.write([sharing(true)])
  async function verdictAfter (change: object) {
    const { revision } = await fleet.write([change])
    await node.post(`/tenants/${encodeURIComponent(`${tenant}/web`)}/consumers`, { name: 'web', inherit: true, revision })
    return (await node.post('/verdicts', { tenants: [tenant], since, until })).body
  }
  matches(t, await verdictAfter(fleet.put('OTHER', 1)), { result: 'good', running: 1 })
  matches(t, await verdictAfter(sharing(false)), { result: 'unknown', cause: 'replaced' })
})
