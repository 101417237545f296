import t from 'tap'
import { Watch } from '../../model/verdict/watch.ts'

const minute = 60_000

/** Looks each second, and returns the time of the first look after the deadline. */
function overdueAt (watch: Watch, from = 0, verdict: Parameters<Watch['isOverdue']>[0] = null): number {
  let now = from
  for (watch.countWaiting(now, null); !watch.isOverdue(verdict); watch.countWaiting(now, null)) now += 1000
  return now
}

t.test('has a deadline for each use', async (t) => {
  t.equal(overdueAt(new Watch('command', { confirmMs: 30_000, bakeMs: minute })), 31_000)
  t.equal(overdueAt(new Watch('stage', { bakeMs: minute })), 10 * minute + 1000)
  t.equal(overdueAt(new Watch('stage', { bakeMs: 30 * minute })), 60 * minute + 1000)
  t.equal(overdueAt(new Watch('last-write', { bakeMs: minute })), 6 * minute + 1000)
})

t.test('starts the deadline of --bake at the confirmation, and waits for last reports', async (t) => {
  const watch = new Watch('command', { confirmMs: 30_000, bakeMs: minute })
  watch.countWaiting(0, null)
  watch.countWaiting(20_000, null)
  watch.pass(20_000)
  t.equal(overdueAt(watch, 20_000), 231_000)
  t.equal(overdueAt(watch, 231_000, { cause: 'baking' }), 291_000)
})

t.test('bakes after the confirmation, unless there is no time to bake', async (t) => {
  const watch = new Watch('last-write', { bakeMs: 5000 })
  watch.countBaking(1000)
  t.strictSame([watch.phase, watch.timing(1000)], ['confirming', { bakeMs: 0, watchedMs: 0 }])
  watch.pass(2000)
  watch.countBaking(8000)
  t.strictSame([watch.phase, watch.timing(8000)], ['baking', { bakeMs: 5000, watchedMs: 6000 }])
  watch.pass(8000)
  t.equal(watch.phase, 'done')

  const brief = new Watch('command', { confirmMs: 1000, bakeMs: 0 })
  brief.pass(0)
  t.equal(brief.phase, 'done')
})

t.test('counts no time across an interruption, and then demands new reports', async (t) => {
  const watch = new Watch('stage', { bakeMs: 10_000 })
  watch.startBaking(4000)
  watch.countBaking(0)
  watch.interruptBaking()
  watch.countBaking(5000)
  t.equal(watch.bakedMs, 4000)
  watch.countBaking(12_000)
  t.strictSame([watch.bakedMs, watch.endedAt, watch.timing(13_000).watchedMs], [10_000, 12_000, 11_000])
  watch.interruptBaking()
  t.strictSame([watch.endedAt, watch.timing(14_000).watchedMs], [null, 10_000])
})

t.test('stops only the wait for a last write while consumers start, for at most an hour', async (t) => {
  const watches = (['last-write', 'stage', 'command'] as const).map((use) => new Watch(use, { bakeMs: 0 }))
  for (let now = 0; now <= 61 * minute; now += 5000) {
    for (const watch of watches) watch.countWaiting(now, { isReturning: false, cause: 'starting' })
  }
  t.strictSame(watches.map(({ waitedMs }) => waitedMs / minute), [1, 61, 61])
})

t.test('stops the wait while consumers return, for at most ten minutes', async (t) => {
  const watch = new Watch('stage', { bakeMs: 0 })
  watch.restartWaiting(1000)
  for (let now = 0; now <= 605_000; now += 5000) watch.countWaiting(now, { isReturning: true })
  t.equal(watch.waitedMs, 6000)
  watch.countWaiting(3_600_000, { isReturning: false })
  t.equal(watch.waitedMs, 16_000, 'a stalled leader has seen nothing')
})
