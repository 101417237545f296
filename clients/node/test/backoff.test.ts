import { test } from 'tap'
import { pauseLimitMs } from '../src/backoff.ts'

test('limits a pause to a quarter of the outage, and at least a second', async (t) => {
  t.strictSame([0, 10_000, 60_000].map(pauseLimitMs), [1000, 2500, 15_000])
})
