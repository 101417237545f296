import { test } from 'tap'
import { transferLeadership, type LeadershipTransferOptions } from '../../../plugins/raft/membership/leadership-transfer.ts'

/** Creates a leader whose transfer succeeds at attempt `succeedsAt`, or never if the number is 0. */
function leader (
  succeedsAt: number
): { options: LeadershipTransferOptions, attempts: () => number, listeners: ReadonlySet<() => void> } {
  let attempts = 0
  const listeners = new Set<() => void>()
  const runtime = {
    leader: 'self',
    isLeader: true,
    failure: null,
    status: null as never,
    watch (listener: () => void) {
      listeners.add(listener)
      return () => { listeners.delete(listener) }
    },
    transferLeadership (to: string) {
      if (++attempts !== succeedsAt) return
      runtime.leader = to
      runtime.isLeader = false
      for (const listener of listeners) listener()
    },
  }
  const database = { nodes: null as never, settings: { electionMs: 20 } as LeadershipTransferOptions['database']['settings'] }
  return { options: { runtime, database, nodeId: 'self', to: 'transferee' }, attempts: () => attempts, listeners }
}

test('retries a transfer once if the transferee could not campaign', async (t) => {
  const { options, attempts, listeners } = leader(2)
  t.equal(await transferLeadership(options), true)
  t.equal(attempts(), 2)
  t.equal(listeners.size, 0, 'removes its listener')
})

test('retries a failed leadership transfer only once', async (t) => {
  const first = leader(1)
  t.equal(await transferLeadership(first.options), true)
  t.equal(first.attempts(), 1)
  const never = leader(0)
  t.equal(await transferLeadership(never.options), false)
  t.equal(never.attempts(), 2)
})
