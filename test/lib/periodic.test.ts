import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { test } from 'tap'
import { repeat } from '../../lib/periodic.ts'
import { waitFor } from '../support/wait-for.ts'

test('waits for a running task, unless it can overlap', async (t) => {
  const events: string[] = []
  const stop = repeat(1, async (signal) => {
    events.push('start')
    await once(signal, 'abort')
    await setImmediate()
    events.push('end')
    signal.throwIfAborted()
  }, { onError: () => events.push('error') })
  let overlapping = 0
  const stopOverlapping = repeat(1, () => new Promise(() => { overlapping++ }), { canOverlap: true })
  await waitFor(() => overlapping > 3, 'several intervals')
  await Promise.all([stop(), stopOverlapping()])
  t.strictSame(events, ['start', 'end'])
})

test('reports an error again only after a success', async (t) => {
  const results = ['harmless', 'full', 'full', undefined, 'full']
  const reported: string[] = []
  t.teardown(repeat(1, async () => {
    const message = results.shift()
    if (message !== undefined) throw new Error(message)
  }, { isHarmless: ({ message }) => message === 'harmless', onError: ({ message }) => reported.push(message) }))
  await waitFor(() => results.length === 0, 'all runs')
  t.strictSame(reported, ['full', 'full'])
})
