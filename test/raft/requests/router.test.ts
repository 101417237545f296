import t, { type Test } from 'tap'
import { Problem } from '../../../model/problem.ts'
import type { Outcome, CommandDraft } from '../../../model/types.ts'
import { decodeForwarded, encodeResult } from '../../../plugins/raft/requests/forwarding.ts'
import type { RequestResult } from '../../../plugins/raft/runtime/request-result.ts'
import { ClusterClock } from '../../../plugins/raft/cluster-clock.ts'
import { ReceiptIssuer } from '../../../plugins/raft/requests/receipts.ts'
import { Router } from '../../../plugins/raft/requests/router.ts'
import type { Runtime } from '../../../plugins/raft/runtime/runtime.ts'
import { PeerError } from '../../../plugins/raft/transport/index.ts'
import { Database } from '../../../storage/database/database.ts'
import { matches } from '../../support/matches.ts'
import { MemoryStore } from '../../support/store/memory-store.ts'
import { waitFor } from '../../support/wait-for.ts'

const outcome: Outcome = { ok: true, branch: 'then', written: [], revision: 7 }
const expired: Outcome = { ok: false, code: 'WRITE_EXPIRED', params: { deadline: '' }, revision: 0 }

const plain: CommandDraft = { kind: 'write', compare: [], then: [{ type: 'put', data: Buffer.from('1') }] }
/** A write with an idempotency key. The state machine applies the write only once. */
const keyed: CommandDraft = { ...plain, idempotency: { key: 'k', fingerprint: Buffer.alloc(16) } }

interface ForwardedCall {
  to: string
  draft: CommandDraft
  respond: (result: RequestResult) => void
  fail: (error: Error) => void
}

/** A router on a follower of node `a`. The test responds to forwarded and local proposals. */
async function build (t: Test, leaderWaitSeconds = 30, isOpen = true): Promise<{
  router: Router
  calls: ForwardedCall[]
  local: ((result: RequestResult) => void)[]
  setLeader: (leader: string | null) => void
}> {
  const database = await Database.open(new MemoryStore())
  const calls: ForwardedCall[] = []
  const local: ((result: RequestResult) => void)[] = []
  let notify = (): void => {}
  const runtime = {
    leader: 'a' as string | null,
    isLeader: false,
    watch: (listener: () => void) => {
      notify = listener
      return () => {}
    },
    propose: (_draft: CommandDraft, _waitFor: string, _timer: unknown, onResult: (result: RequestResult) => void) => {
      local.push(onResult)
    },
  }
  const clock = new ClusterClock({ database, clockJumpDaysMax: 1 })
  const router = new Router({
    database,
    clock,
    receipts: new ReceiptIssuer({ database, clock, retentionSeconds: 60 }),
    transport: {
      request: (to, _method, body) => new Promise((resolve, reject) => {
        const respond = (result: RequestResult): void => resolve(encodeResult(result))
        calls.push({ to, draft: decodeForwarded(body).draft, respond, fail: reject })
      }),
    },
    writesPendingMax: 10,
    writeTimeoutSeconds: 30,
    leaderWaitSeconds,
    noLeaderReason: () => 'a test',
    slowWrites: { limitMs: Infinity, add: () => {} },
  })
  router.attach(runtime as unknown as Runtime, () => null)
  if (isOpen) router.pipeline.open()
  t.teardown(() => router.close())
  const setLeader = (leader: string | null): void => {
    runtime.leader = leader
    runtime.isLeader = leader === 'self'
    notify()
  }
  return { router, calls, local, setLeader }
}

t.test('does not repeat a write without an idempotency key if the response is lost', async (t) => {
  const { router, calls, setLeader } = await build(t)
  const written = router.propose(plain)
  t.equal(calls.length, 1)
  setLeader('b')
  t.equal(calls.length, 1, 'sends nothing to the new leader while the first request is pending')
  calls[0]!.fail(new PeerError('the connection broke', true))
  await t.rejects(written, { code: 'OUTCOME_UNKNOWN' })
  t.equal(calls.length, 1)
})

t.test('retries a write that was not sent or did not reach the leader', async (t) => {
  const { router, calls } = await build(t)
  const written = router.propose(plain)
  calls[0]!.fail(new PeerError('not connected', false))
  await waitFor(() => calls.length === 2, 'the second attempt')
  calls[1]!.respond({ result: 'not-leader' })
  await waitFor(() => calls.length === 3, 'the third attempt')
  calls[2]!.respond({ result: 'applied', index: 0, outcome })
  matches(t, await written, { revision: 7 })
})

t.test('immediately sends a pending write with an idempotency key to a new leader', async (t) => {
  const { router, calls, setLeader } = await build(t)
  const written = router.propose(keyed)
  t.equal(calls[0]!.to, 'a')
  setLeader(null)
  t.equal(calls.length, 1, 'waits while there is no leader')
  setLeader('b')
  t.equal(calls.length, 2)
  t.equal(calls[1]!.to, 'b')
  matches(t, calls[1]!.draft, { idempotency: { key: 'k' } })
  calls[0]!.respond({ result: 'not-leader' })
  await new Promise(setImmediate)
  t.equal(calls.length, 2, 'ignores a late response without an outcome')
  calls[1]!.respond({ result: 'applied', index: 0, outcome })
  matches(t, await written, { revision: 7 })
})

t.test('accepts a late outcome from the previous leader', async (t) => {
  const { router, calls, setLeader } = await build(t)
  const written = router.propose(keyed)
  setLeader('b')
  calls[0]!.respond({ result: 'applied', index: 0, outcome })
  matches(t, await written, { revision: 7 })
  calls[1]!.fail(new PeerError('the connection broke', true))
  await new Promise(setImmediate)
  t.equal(calls.length, 2, 'does not retry a finished write')
})

t.test('ignores the outcome WRITE_EXPIRED from the previous leader', async (t) => {
  const { router, calls, setLeader } = await build(t)
  const written = router.propose(keyed)
  setLeader('b')
  calls[0]!.respond({ result: 'applied', index: 0, outcome: expired })
  await new Promise(setImmediate)
  calls[1]!.respond({ result: 'applied', index: 0, outcome })
  matches(t, await written, { revision: 7 })
})

t.test('proposes pending writes locally when the node becomes the leader', async (t) => {
  const { router, calls, local, setLeader } = await build(t)
  const written = router.propose(keyed)
  setLeader('self')
  t.equal(calls.length, 1)
  t.equal(local.length, 1)
  local[0]!({ result: 'applied', outcome, index: 0 })
  matches(t, await written, { revision: 7 })
})

t.test('reports an unknown outcome when a retry fails after a lost response', async (t) => {
  const { router, calls, setLeader } = await build(t)
  const refused = router.propose(keyed)
  setLeader('b')
  calls[1]!.respond({ result: 'refused', problem: new Problem('TOO_MANY_WRITES', { limit: 1 }) })
  await t.rejects(refused, { code: 'OUTCOME_UNKNOWN' })

  const noWait = await build(t, 0)
  const sent = noWait.router.propose(keyed)
  noWait.calls[0]!.fail(new PeerError('the connection broke', true))
  await t.rejects(sent, { code: 'OUTCOME_UNKNOWN' })
  const notSent = noWait.router.propose(keyed)
  noWait.calls[1]!.fail(new PeerError('not connected', false))
  await t.rejects(notSent, { code: 'NO_LEADER' }, 'a write that was not sent was not applied')
})

t.test('proposes nothing on the leader until the pipeline is open', async (t) => {
  const { router, local, setLeader } = await build(t, 30, false)
  setLeader('self')
  const own = [router.propose(plain), router.propose({ kind: 'forget' })]
  const forwarded = router.answer({ draft: plain, waitFor: 'applied', origin: undefined })
  t.equal(local.length, 0)
  t.equal((await forwarded).result, 'not-leader')
  router.pipeline.open()
  await waitFor(() => local.length === 2, 'the drafts of this node')
  for (const respond of local) respond({ result: 'applied', index: 0, outcome })
  t.strictSame(await Promise.all(own), [outcome, outcome])
})

t.test('calls hooks before locks, whichever stage is added first', async (t) => {
  const { router, local, setLeader } = await build(t)
  const passed: string[] = []
  for (const phase of ['locks', 'hooks'] as const) {
    router.pipeline.add({ phase, admit: (write) => { passed.push(phase); write.pass() }, abandon: () => {} })
  }
  setLeader('self')
  const written = router.propose(plain)
  t.strictSame(passed, ['hooks', 'locks'])
  local[0]!({ result: 'applied', index: 0, outcome })
  await written
})
