import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runRingStage, type RingResult } from './rings.ts'

async function resultsOf (isBad: boolean, count: number): Promise<RingResult[]> {
  const results: RingResult[] = []
  for (const size of [1, 2, 3, 10]) for (const seed of seeds(count)) results.push(await runRingStage(seed, size, isBad))
  return [...results, await runRingStage(seeds(1)[0]!, 200, isBad)]
}

test('completes 99 of 100 good changes', async (t) => {
  const results = await resultsOf(false, 50)
  const failed = results.filter(({ result }) => result !== 'completed')
  t.ok(failed.length <= results.length / 100, failed.map(({ text }) => text).join('\n') || 'all have completed')
  t.strictSame(failed.filter(({ result }) => result === 'undecided'), [])
})

test('takes back each change that harms half of the processes', async (t) => {
  const results = await resultsOf(true, 25)
  t.strictSame(results.filter(({ result }) => result === 'completed' || result === 'undecided').map(({ text }) => text), [])
  t.equal(new Set(results.map(({ harm }) => harm)).size, 6)
})
