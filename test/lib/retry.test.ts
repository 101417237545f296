import { test } from 'tap'
import { backoffMs, retry, withJitter } from '../../lib/retry.ts'

test('doubles the backoff up to a limit, and keeps at least half of it as jitter', async (t) => {
  for (const [step, delayMs] of [50, 100, 200, 400, 800, 1600, 2000, 2000, 2000].entries()) {
    t.equal(backoffMs(step, 50, 2000), delayMs)
    const next = withJitter(delayMs)
    t.ok(next >= delayMs / 2 && next <= delayMs, `${next} for ${delayMs}`)
  }
  t.equal(backoffMs(5000, 50, 2000), 2000)
})

test('retries until an attempt succeeds, and marks the new errors', async (t) => {
  const messages = ['a', 'a', 'b']
  const marks: boolean[] = []
  const result = await retry(async () => {
    if (messages.length > 0) throw new Error(messages.shift())
    return 'done'
  }, { maxMs: 1, signal: new AbortController().signal, onFailure: (_, isNew) => marks.push(isNew) })
  t.strictSame([result, marks], ['done', [true, false, true]])
})

test('ends the retries if the callback throws or the signal aborts', async (t) => {
  const closing = new AbortController()
  const options = { maxMs: 1, signal: closing.signal }
  const fail = (): Promise<never> => Promise.reject(new Error('refused'))
  await t.rejects(retry(fail, { ...options, onFailure (error) { throw error } }), { message: 'refused' })
  await t.rejects(retry(fail, { ...options, onFailure: () => closing.abort() }), { name: 'AbortError' })
})
