import { test } from 'tap'
import { Backoff, pauseLimitMs } from '../src/backoff.ts'

test('limits a pause to a quarter of the outage, and at least a second', async (t) => {
  t.strictSame([0, 10_000, 60_000].map(pauseLimitMs), [1000, 2500, 15_000])
})

test('sets no negative timeout when it shortens an old pause', async (t) => {
  const backoff = new Backoff(new Set())
  void backoff.pause(60_000)
  const later = performance.now() + 30_000
  const clock = t.capture(performance, 'now', () => later)
  const timers = t.capture(globalThis, 'setTimeout', setTimeout)
  backoff.succeeded()
  for (const captured of [clock, timers]) captured.restore()
  t.equal(timers()[0]!.args[1], 0)
})
