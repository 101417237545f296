import { getEventListeners, once } from 'node:events'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { test } from 'tap'
import { withDeadline } from '../../lib/deadline.ts'
import { matches } from '../support/matches.ts'

const aborted = async (signal: AbortSignal): Promise<unknown> => {
  await once(signal, 'abort')
  return signal.reason as unknown
}

test('times out even if the garbage collector runs', async (t) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const { signal } = new AbortController()
  const collecting = setInterval(collect, 20)
  t.teardown(() => { clearInterval(collecting) })
  matches(t, await withDeadline(200, signal, aborted), { name: 'TimeoutError' })
  t.strictSame(getEventListeners(signal, 'abort'), [], 'removes its listener from the outer signal')
})

test('aborts the work with the reason of the outer signal', async (t) => {
  const outer = new AbortController()
  const work = withDeadline(60_000, outer.signal, aborted)
  outer.abort(new Error('shutdown'))
  matches(t, await work, { message: 'shutdown' })
  await withDeadline(60_000, outer.signal, async (signal) => { matches(t, signal.reason, { message: 'shutdown' }, 'passes an aborted signal if the outer signal is already aborted') })
})

test('returns the result or the error of the function', async (t) => {
  const { signal } = new AbortController()
  t.equal(await withDeadline(60_000, signal, async () => 'done'), 'done')
  await t.rejects(withDeadline(60_000, signal, async () => { throw new Error('no') }), { message: /^no$/ })
  t.strictSame(getEventListeners(signal, 'abort'), [])
})
