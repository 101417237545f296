import { test, type Test } from 'tap'
import { Problem } from '../../../model/problem.ts'
import type { Receipt, WriteCommand } from '../../../model/types.ts'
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

const write = { kind: 'write' as const, compare: [], then: [{ type: 'put' as const }] }
const keyed = { ...write, idempotency: { key: 'k', fingerprint: Buffer.alloc(16) } }
const rejectedAsExpired: RequestResult = {
  result: 'applied', index: 0, outcome: { ok: false, code: 'WRITE_EXPIRED', params: { deadline: '' }, revision: 0 },
}
const committed: RequestResult = {
  result: 'applied', index: 0, outcome: { ok: true, branch: 'then', written: [], revision: 1 },
}
const notLeader: RequestResult = { result: 'not-leader' }
const hourMs = 3_600_000

/**
 * Creates a follower whose leader returns these results, one for each request. If a result is null, the connection
 * breaks after the request.
 */
async function follower (
  t: Test, results: (RequestResult | null)[], leaderWaitSeconds = 60
): Promise<{ router: Router, receipts: Receipt[] }> {
  const database = await Database.open(new MemoryStore())
  const receipts: Receipt[] = []
  const clock = new ClusterClock({ database, clockJumpDaysMax: 1 })
  const router = new Router({
    database,
    clock,
    receipts: new ReceiptIssuer({ database, clock, retentionSeconds: 60 }),
    transport: {
      async request (_leader, _method, body) {
        receipts.push((decodeForwarded(body).draft as WriteCommand).receipt!)
        const result = results.shift()!
        if (result === null) throw new PeerError('the connection broke', true)
        return encodeResult(result)
      },
    },
    writesPendingMax: 10,
    writeTimeoutSeconds: 60,
    leaderWaitSeconds,
    noLeaderReason: () => 'a test',
    slowWrites: { limitMs: Infinity, add: () => {} },
  })
  t.teardown(() => router.close())
  router.attach({ isLeader: false, leader: 'another', watch: () => () => {} } as unknown as Runtime, () => null)
  return { router, receipts }
}

test('renews the receipt of a write when the clock of the leader is ahead', async (t) => {
  const now = Date.now() + hourMs
  const { router, receipts } = await follower(t, [{ result: 'expired', now }, committed, committed])
  matches(t, await router.propose(write), { ok: true })
  t.strictNotSame(receipts[1]!.id, receipts[0]!.id)
  t.ok(receipts[1]!.deadline >= now + 59_000, 'calculates the new deadline from the clock of the leader')
  await router.propose(write)
  t.ok(receipts[2]!.deadline >= now + 59_000, 'also calculates later deadlines from the clock of the leader')
})

test('reports WRITE_EXPIRED when a renewed receipt expires too', async (t) => {
  const { router } = await follower(t, [{ result: 'expired', now: 1 }, { result: 'expired', now: 2 }])
  matches(t, await router.propose(write), { ok: false, code: 'WRITE_EXPIRED' })
})

for (const [by, result] of Object.entries({
  'the leader': { result: 'expired' as const, now: 1 }, 'the state machine': rejectedAsExpired,
})) {
  test(`reports an unknown outcome when ${by} rejects an expired retry`, async (t) => {
    const { router, receipts } = await follower(t, [null, result])
    await t.rejects(router.propose(keyed), { code: 'OUTCOME_UNKNOWN', params: { receipt: /^[\w-]{80}$/ } })
    t.equal(receipts.length, 2)
    t.strictSame(receipts[1], receipts[0], 'both attempts have the same receipt')
  })
}

test('reports an unknown outcome when the second attempt of a write is refused', async (t) => {
  const problem = new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes: 1 })
  const { router, receipts } = await follower(t, [null, { result: 'refused', problem }])
  await t.rejects(router.propose(keyed), { code: 'OUTCOME_UNKNOWN', params: { receipt: /^[\w-]{80}$/ } })
  t.equal(receipts.length, 2)
  const { router: other } = await follower(t, [{ result: 'refused', problem }])
  await t.rejects(other.propose(keyed), { code: 'TOO_MUCH_UNCOMMITTED' }, 'a first attempt reports the refusal')
})

test('reports an unknown outcome when no leader is found for a repeated write', async (t) => {
  const { router } = await follower(t, [null, ...Array.from({ length: 1000 }, () => notLeader)], 0.1)
  await t.rejects(router.propose(keyed), { code: 'OUTCOME_UNKNOWN' })
  const { router: other } = await follower(t, Array.from({ length: 1000 }, () => notLeader), 0.1)
  await t.rejects(other.propose(keyed), { code: 'NO_LEADER' })
})
