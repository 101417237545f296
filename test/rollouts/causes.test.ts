import { test } from 'tap'
import type { NewEvent, ProposalRecord } from '../../model/proposal-record.ts'
import type { PauseCause } from '../../model/rollout-record.ts'
import { pauseCauseOf } from '../../model/rollout/causes.ts'
import { stepWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startHook } from '../webhooks/hook.ts'
import { Service } from './service.ts'

function causeOf (event: Partial<NewEvent>, rollout = {}): PauseCause | undefined {
  return pauseCauseOf({ state: 'paused', events: [{ type: 'paused', ...event }], rollout } as ProposalRecord)
}

test('finds the cause of each pause of release 0.3.0', async (t) => {
  for (const [cause, reason] of Object.entries({
    'incomplete-list': 'the list of consumers is incomplete. There is no response from n2.',
    'no-consumers': 'no ring has a consumer that would get the values, so nothing can be tested',
    'empty-ring': 'the ring canary no longer has a consumer',
    'no-confirmation': 'no confirmation from web in a/canary: still at revision 7',
    'health-unknown': 'the health check errors no longer exists',
    'write-failed': 'the next write has timed out. Check the validation hooks',
  })) {
    t.equal(causeOf({ reason }), cause)
    t.equal(causeOf({ reason }, { isHeld: true }), 'manual')
  }
  const reason = 'the cluster was restored or recovered. Check the change, then resume or abort the rollout'
  t.equal(causeOf({ reason }, { isHeld: true }), 'restored')
  t.equal(causeOf({ reason, identity: 'ann' }, { isHeld: true }), 'manual')
})

test('ignores the wording of a pause that has a cause', async (t) => {
  t.equal(causeOf({ pauseCause: 'no-confirmation', reason: 'the ring is late' }), 'no-confirmation')
})

test('continues a pause of release 0.3.0 without another event', async (t) => {
  let calls = 0
  const node = await startNode(t)
  const hook = await startHook(t, (response) => {
    calls++
    response.destroy()
  })
  const service = await Service.create(node)
  await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url, tenant: service.early }] })
  await service.start({ seconds: 0 })
  await service.confirm('canary')
  const { reason = '' } = await service.event('paused')
  const wanted = calls + 2
  await node.app.raft.propose(stepWrite(service.record, { state: 'paused', event: { type: 'paused', reason } }))
  await waitFor(() => calls >= wanted, 'two more attempts')
  const { body } = await node.get(`/rollouts/${service.id}`)
  matches(t, body, { state: 'paused', pauseCause: 'write-failed' })
  t.strictSame(body.events.slice(-2).map(({ pauseCause }: NewEvent) => pauseCause), ['write-failed', undefined])
  t.equal((await service.post(`/rollouts/${service.id}/abort`)).pauseCause, undefined)
})
