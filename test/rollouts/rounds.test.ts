import { test } from 'tap'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import { Rounds } from '../../plugins/proposals/rounds.ts'

test('lets an owner rest for its work, and not for its waiting', async (t) => {
  const clock = { now: 0, busyMs: 0 }
  const rounds = new Rounds({ now: () => clock.now, busyMs: () => clock.busyMs })
  const records = [{ author: { roots: ['ann'] } } as ProposalRecord]
  const starts: number[] = []
  for (const now of [0, 10_039, 10_040]) {
    clock.now = now
    await rounds.run(records, async () => {
      starts.push(now)
      clock.now += 10_000
      clock.busyMs += 10
    })
  }
  t.strictSame(starts, [0, 10_040])
})
