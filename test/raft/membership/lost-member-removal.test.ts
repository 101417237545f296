import { test } from 'tap'
import { LostMemberRemoval } from '../../../plugins/raft/membership/lost-member-removal.ts'
import type { MemberView } from '../../../plugins/raft/node-options.ts'
import type { CommandDraft } from '../../../model/types.ts'
import { matches } from '../../support/matches.ts'

type Options = ConstructorParameters<typeof LostMemberRemoval>[0]

function member (id: string, connected: boolean | null, state = 'voter'): MemberView {
  return { id, state, peer: connected === null ? null : { connected } } as unknown as MemberView
}

/**
 * Creates a `LostMemberRemoval` for a leader with three members. Member `c` is disconnected, and its pod no longer
 * exists.
 */
function leader (options: Partial<Options> = {}) {
  const removed: CommandDraft[] = []
  const warnings: object[] = []
  const removal = new LostMemberRemoval({
    seconds: 1000,
    isGone: async (id) => id === 'c',
    isLeader: () => true,
    members: () => [member('a', null), member('b', true), member('c', false)],
    propose: async (draft) => {
      removed.push(draft)
      return { ok: true } as Awaited<ReturnType<Options['propose']>>
    },
    log: { warn: (facts: object, message: string) => { warnings.push({ ...facts, message }) } } as Options['log'],
    ...options,
  })
  return { removal, removed, warnings }
}

test('removes a member that is gone during the whole grace period', async (t) => {
  const { removal, removed, warnings } = leader()
  await removal.check(0)
  await removal.check(999_999)
  t.strictSame(removed, [])
  await removal.check(1_000_000)
  t.strictSame(removed, [{ kind: 'node-remove', id: 'c' }])
  matches(t, warnings, [{ id: 'c', seconds: 1000, message: 'removed member, its pod no longer exists' }])
  await removal.close()
})

test('restarts the grace period when a check does not confirm that the member is gone', async (t) => {
  const third = { connected: false, isGone: true, isAnswered: true }
  const { removal, removed, warnings } = leader({
    members: () => [member('a', null), member('b', true), member('c', third.connected)],
    isGone: async () => {
      if (!third.isAnswered) throw new Error('status 500')
      return third.isGone
    },
  })
  let now = 0
  for (const change of [{ connected: true }, { isGone: false }, { isAnswered: false }]) {
    await removal.check(now)
    Object.assign(third, change)
    await removal.check(now += 999_999)
    Object.assign(third, { connected: false, isGone: true, isAnswered: true })
    await removal.check(now += 1)
    t.strictSame(removed, [], `keeps the member after a check with ${JSON.stringify(change)}`)
    now += 1
  }
  matches(t, warnings, [{ id: 'c', err: { message: 'status 500' }, message: /^failed to remove unreachable member/ }])
  await removal.check(now + 1_000_000)
  t.equal(removed.length, 1)
  await removal.close()
})

test('keeps a member that reconnects during the check', async (t) => {
  let connected = false
  const { removal, removed } = leader({
    members: () => [member('c', connected)],
    isGone: async () => {
      connected = true
      return true
    },
  })
  await removal.check(0)
  connected = false
  await removal.check(1_000_000)
  t.strictSame(removed, [])
  await removal.close()
})

test('a follower removes nothing, and a new leader restarts the grace period', async (t) => {
  let isLeader = true
  let calls = 0
  const { removal, removed } = leader({
    isLeader: () => isLeader,
    isGone: async () => {
      calls++
      return true
    },
    members: () => [member('c', false), member('d', false, 'leaving')],
  })
  await removal.check(0)
  t.equal(calls, 1)
  isLeader = false
  await removal.check(1_000_000)
  t.equal(calls, 1, 'a follower does not check whether the pod exists')
  isLeader = true
  await removal.check(1_000_001)
  t.strictSame(removed, [])
  await removal.close()
})

test('logs a failed removal once and retries it', async (t) => {
  let attempts = 0
  const { removal, warnings } = leader({
    propose: async () => {
      attempts++
      throw new Error('no leader')
    },
  })
  await removal.check(0)
  for (const now of [1_000_000, 1_000_001, 2_000_001]) await removal.check(now)
  t.equal(attempts, 2)
  matches(t, warnings, [{ err: { message: 'no leader' }, message: /^failed to remove unreachable member/ }])
  await removal.close()
})
