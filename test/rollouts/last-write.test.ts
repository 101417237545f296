import t from 'tap'
import { run, start } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { refuse, startHook } from '../webhooks/hook.ts'
import { Service } from './service.ts'

t.jobs = 4

const node = await startNode(t)

/** Returns a service whose last write its consumer outside the rings has not confirmed yet. */
async function finished (before: (service: Service) => Promise<void> = (service) => service.report(service.tenant)) {
  const service = await Service.create(node)
  await before(service)
  await service.start({ seconds: 0 })
  for (const ring of ['canary', 'early'] as const) await service.confirm(ring)
  const { previous, revision } = await service.event('finished')
  for (const ring of [service.canary, service.early]) await service.report(ring)
  const reject = () => service.report(service.tenant, { revision: previous, rejected: { revision, reason: 'invalid' } })
  const wait = ['rollouts', 'wait', String(service.id), '--url', node.url]
  return { service, revision, reject, wait }
}

t.test('undoes a last write that a consumer outside the rings rejects', async (t) => {
  const { service, reject, wait } = await finished()
  const { ended, output } = start(t, wait)
  await waitFor(() => output.stderr.includes('watching the last write'), 'the watch')
  matches(t, (await node.get(`/rollouts/${service.id}`)).body, { state: 'applied', isWatched: true })
  await reject()
  matches(t, await ended, { code: 4, stdout: '', stderr: containing(`was undone: web in ${service.tenant}: rejects revision`) })
  t.strictSame(await service.values(), { parent: 'old' })
  const { revision } = await service.event('undone')
  matches(t, (await node.get(`/changes/${revision}`)).body, { undoneProposal: service.id, message: `Undo rollout ${service.id}` })
})

t.test('reports a good last write in one sentence', async (t) => {
  const { service, revision, wait } = await finished()
  await service.report(service.tenant)
  matches(t, await run(t, wait), { code: 0, stdout: containing(String(revision)), stderr: containing('3 of 3 instances run with it.') })
  matches(t, (await node.get(`/rollouts/${service.id}`)).body, { state: 'applied', verdict: { result: 'good' } })
})

t.test('exits with 5 if --timeout ends during the watch', async (t) => {
  const { wait } = await finished()
  matches(t, await run(t, [...wait, '--timeout', '1s']), { code: 5, stderr: containing('still watches the last write') })
})

t.test('does not undo a later write to the same key', async (t) => {
  const { service, reject, wait } = await finished()
  await service.put(service.tenant, 'repaired')
  await reject()
  matches(t, await run(t, wait), { code: 4, stderr: containing('the undo has failed with UNDO_CONFLICT') })
  t.strictSame(await service.values(), { parent: 'repaired' })
})

t.test('does not restore a value that the consumer has rejected too', async (t) => {
  let applied = 0
  const { service, revision, wait } = await finished(async (service) => {
    applied = await node.revision()
    const bad = await service.put(service.tenant, 'bad')
    await service.report(service.tenant, { revision: applied, rejected: { revision: bad, reason: 'invalid' } })
  })
  await service.report(service.tenant, { revision: applied, rejected: { revision, reason: 'still invalid' } })
  matches(t, await run(t, wait), { code: 4, stderr: containing('not undone, because the earlier values were bad too') })
  t.strictSame(await service.values(), { parent: 'new' })
})

t.test('says that the write remains if a hook refuses the undo', async (t) => {
  const { service, reject } = await finished()
  const hook = await startHook(t, refuse('frozen'))
  await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url, tenant: service.tenant }] })
  await reject()
  await service.event('unconfirmed', 'the undo has failed with WRITE_REJECTED')
  t.strictSame(await service.values(), { parent: 'new' })
})
