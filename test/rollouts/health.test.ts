import t from 'tap'
import { callHealthCheck } from '../../plugins/features/delivery/rollouts/health-check.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'
import { Service } from './service.ts'

const node = await startNode(t)
/** By the name of a ring. The check closes the connection for other rings. */
const statuses = new Map<string, number>()
const url = await startEndpoint(t, (request, response) => {
  const status = statuses.get(decodeURIComponent(request.url!.slice(1)))
  if (status === undefined) response.destroy()
  else response.writeHead(status).end()
})
const healthChecks = [{ name: 'errors', url: `${url}/{tenant}`, timeoutMs: 60_000 }]
await waitFor(async () => (await node.put('/cluster/settings', { healthChecks })).status === 200, 'the settings')

t.test('aborts if half of the consumers stay silent', async (t) => {
  const service = await Service.baking(node)
  await service.report(service.canary, { instance: 'killed', intervalSeconds: 1 })
  t.match((await service.event('aborted', '', 90)).reason, /^web \(killed\) .*: stopped reporting/)
  t.strictSame(await service.values(), { parent: 'old' })

  await service.start({ seconds: 0 })
  await service.confirm('canary')
  t.ok(await service.event('stage-passed'), 'the next rollout ignores this consumer')
})

t.test('aborts if a program fails in a ring that has passed, even if it restarts', async (t) => {
  const service = await Service.baking(node, { seconds: 0 })
  const { revision } = await service.event('stage-started', 'early')
  await service.report(service.canary, { failed: true, rejected: { revision, reason: 'exit code 1' } })
  await service.report(service.canary)
  await service.event('aborted', 'exit code 1')
  t.strictSame(await service.values(), { parent: 'old' })
})

t.test('ignores earlier failures, and consumers that do not get the value', async (t) => {
  const service = await Service.create(node)
  const failure = async () => ({ failed: true, rejected: { revision: await node.revision(), reason: 'exit code 1' } })
  await service.report(service.canary, { name: 'earlier', ...await failure() })
  await service.start({ seconds: 0 })
  await service.event('stage-started')
  await service.report(service.canary, { name: 'proxy', collections: ['routes'], ...await failure() })
  await service.report(service.tenant, await failure())
  await service.confirm('canary')
  await service.confirm('early')
  t.ok(await service.event('finished'))
})

t.test('aborts if a consumer rejects the value together with another write', async (t) => {
  const service = await Service.create(node)
  await service.start()
  await service.event('stage-started')
  const revision = await service.put(service.tenant, 'other', 'OTHER')
  await service.report(service.canary, { revision: service.before, rejected: { revision, reason: 'invalid' } })
  await service.event('aborted', 'invalid')
  t.strictSame(await service.values(), { parent: 'old' })
})

t.test('waits while a consumer rejects a later write', async (t) => {
  const service = await Service.create(node)
  await service.start({ seconds: 0 })
  await service.event('stage-started')
  await service.post(`/rollouts/${service.id}/pause`)
  const revision = await service.put(service.tenant, 'bad', 'OTHER')
  await service.report(service.canary, { revision: revision - 1, rejected: { revision, reason: 'invalid' } })
  await service.post(`/rollouts/${service.id}/resume`)
  // This takes several rounds of the leader, which include the first rollout.
  await Service.baking(node)
  t.equal(service.record.events.at(-1)!.type, 'resumed')
  await service.put(service.tenant, 'good', 'OTHER')
  await service.confirm('canary')
})

t.test('passes a stage only if its consumers report after the end of its time', async (t) => {
  const [killed, alive] = [await Service.baking(node, { seconds: 1 }), await Service.baking(node, { seconds: 1 })]
  await waitFor(async () => {
    await alive.report(alive.canary)
    return alive.record.rollout!.stages[0]!.state === 'passed'
  }, 'the end of the stage')
  t.equal(killed.record.rollout!.stages[0]!.state, 'baking')
})

t.test('skips an empty ring', async (t) => {
  const service = await Service.create(node)
  await service.report(service.early, { stopped: true })
  await service.start({ seconds: 0 })
  await service.confirm('canary')
  await service.event('finished')
  t.strictSame(service.record.rollout!.stages.map(({ state }) => state), ['passed', 'skipped'])
})

t.test('pauses without a health result or a consumer, and names the current cause', async (t) => {
  const service = await Service.baking(node, { seconds: 0, check: 'errors' })
  t.equal((await service.event('paused', 'the health check errors has no result: the request failed (ECONNRESET)')).pauseCause, 'health-unknown')
  await service.report(service.canary, { stopped: true })
  t.equal((await service.event('paused', 'the ring canary no longer has an instance')).pauseCause, 'empty-ring')
  t.strictSame(await service.values(), { parent: 'old', canary: 'new' })
  statuses.set(service.canary, 200)
  await service.report(service.canary)
  await service.event('stage-passed')
})

t.test('aborts if the health check fails', async (t) => {
  const service = await Service.create(node)
  statuses.set(service.canary, 503)
  await service.start({ seconds: 0, check: 'errors' })
  await service.confirm('canary')
  t.equal((await service.event('aborted')).reason, `the health check errors failed for ${service.canary}: status 503`)
  t.strictSame(await service.values(), { parent: 'old' })
  const { revision } = await service.event('aborted')
  t.equal((await node.get(`/changes/${revision}`)).body.message, `Abort rollout ${service.id}`)
})

t.test('accepts only a clear result from a health check', async (t) => {
  const vector = (...values: string[]) => JSON.stringify({
    data: { resultType: 'vector', result: values.map((value) => ({ value: [0, value] })) },
  })
  const cases = [
    ['http', 204, '', 'good'], ['http', 500, '', 'failed'], ['http', 302, '', 'unknown'], ['http', 502, '', 'unknown'],
    ['prometheus', 200, vector('1', '1'), 'good'], ['prometheus', 200, vector('1', '0'), 'failed'],
    ['prometheus', 200, vector(), 'unknown'], ['prometheus', 200, vector('NaN'), 'unknown'],
    ['prometheus', 200, '<html>', 'unknown'], ['prometheus', 503, '', 'unknown'],
  ] as const
  const { signal } = new AbortController()
  const target = { ring: 'b', tenant: 'a/b', programs: new Map() }
  const check = { name: 'errors', headers: {}, timeoutMs: 60_000 }
  for (const [type, status, body, result] of cases) {
    const url = await startEndpoint(t, (_, response) => response.writeHead(status).end(body))
    t.equal((await callHealthCheck({ ...check, type, url }, target, signal)).result, result, `${type} ${status} ${body}`)
  }
  const hanging = { ...check, type: 'http', url: await startEndpoint(t, () => {}), timeoutMs: 10 } as const
  t.strictSame(await callHealthCheck(hanging, target, signal), { result: 'unknown', reason: 'no response within 10 ms' })
})

t.test('finishes and aborts after the history of a stage was trimmed', async (t) => {
  const [good, bad] = [await Service.create(node), await Service.baking(node)]
  await good.start({ seconds: 0 })
  await good.event('stage-started')
  await good.put(good.tenant, 'other', 'OTHER')
  await node.app.raft.propose({ kind: 'trim', firstRevision: await node.revision() + 1 })
  await good.confirm('canary')
  await good.confirm('early')
  await good.event('finished')
  const { revision } = await bad.event('stage-started')
  await bad.report(bad.canary, { revision: bad.before, rejected: { revision, reason: 'invalid' } })
  await bad.event('aborted', 'invalid')
  t.strictSame([await good.values(), await bad.values()], [{ parent: 'new' }, { parent: 'old' }])
})

t.test('says which values a stage does not test', async (t) => {
  const [service, other] = [await Service.create(node), await Service.create(node)]
  await service.put(service.canary, 'pinned')
  await other.report(other.canary, { collections: ['flags'] })
  for (const [{ tenant, canary }, cause] of [[service, 'has its own value for "MODE"'], [other, 'has no instance']] as const) {
    const change = { tenant, collection: 'env', key: 'MODE', data: 'new' }
    const changes = [change, { ...change, tenant: service.tenant, key: tenant }]
    service.id = (await service.post('/imports', { changes, stages: [{ ring: 'canary', seconds: 0 }] })).id
    t.equal((await service.event('stage-started')).reason, `1 value not tested: ${canary}/env ${cause}`)
  }
})
