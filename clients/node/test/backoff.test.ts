import { test } from 'tap'
import { Backoff } from '../src/backoff.ts'

test('ends one pause within a second after the last chance, in each outage', async (t) => {
  let now = 0
  const { setTimeout } = globalThis
  t.capture(performance, 'now', () => now)
  t.capture(globalThis, 'setTimeout', (end, delayMs) => {
    now += delayMs
    setImmediate(end)
    return setTimeout(() => {})
  })
  const backoff = new Backoff(new Set(), 1000)
  const attempts: number[] = []
  while (attempts.length < 100) {
    const start = now
    do await backoff.pause(0, { randomMsMax: 30_000, lastChanceMs: 6000 })
    while (performance.now() - start < 6000)
    attempts.push(now - start)
    backoff.succeeded()
  }
  t.strictSame(attempts.filter((at) => at > 7000), [])
})
