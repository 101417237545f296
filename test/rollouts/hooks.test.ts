import { test, type Test } from 'tap'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { hang, refuse, startHook, type Hook } from '../webhooks/hook.ts'
import { Service } from './service.ts'

/** Starts a rollout whose second stage calls a hook. */
async function startWithHook (t: Test, answer: Hook['answer'], writeTimeoutSeconds: number) {
  const [node, hook] = [await startNode(t, { writeTimeoutSeconds }), await startHook(t, answer)]
  const service = await Service.create(node)
  await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url, tenant: service.early, timeoutMs: 60_000 }] })
  await service.start({ seconds: 0 })
  await service.confirm('canary')
  return { node, hook, service }
}

test('continues other rollouts of the author while a paused one waits for a hook', async (t) => {
  const { node, hook, service } = await startWithHook(t, (response) => response.destroy(), 600)
  t.equal((await service.event('paused', 'Validation hook "check" failed')).pauseCause, 'write-failed')
  let held: Parameters<Hook['answer']> | undefined
  hook.answer = (...call) => { held ??= call }
  await waitFor(() => held !== undefined, 'the next attempt')
  const other = await Service.baking(node, { seconds: 0 })
  await other.confirm('early')
  await other.event('finished')
  refuse('frozen')(...held!)
  await service.event('aborted', 'frozen')
  t.strictSame([await service.values(), await other.values()], [{ parent: 'old' }, { parent: 'new' }])
})

test('pauses if a hook takes longer than a write may', async (t) => {
  const { node, service } = await startWithHook(t, hang, 4)
  t.match((await service.event('paused')).reason, 'the next write has timed out')
  await node.put('/cluster/settings', { webhooks: [] })
  await service.event('stage-started', 'early')
})
