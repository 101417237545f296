import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runTrial, type Trial } from './trial.ts'

async function trialsOf (isBad: boolean, count: number): Promise<Trial[]> {
  const trials: Trial[] = []
  for (const size of [1, 2, 3, 10]) for (const seed of seeds(count)) trials.push(await runTrial(seed, size, isBad))
  return [...trials, await runTrial(seeds(1)[0]!, 200, isBad)]
}

test('completes 99 of 100 good changes', async (t) => {
  const trials = await trialsOf(false, 50)
  const failed = trials.filter(({ result }) => result !== 'completed')
  t.ok(failed.length <= trials.length / 100, failed.map(({ text }) => text).join('\n') || 'all have completed')
  t.strictSame(failed.filter(({ result }) => result === 'undecided'), [])
})

test('takes back each change that harms half of the processes', async (t) => {
  const trials = await trialsOf(true, 25)
  t.strictSame(trials.filter(({ result }) => result === 'completed' || result === 'undecided').map(({ text }) => text), [])
  t.equal(new Set(trials.map(({ harm }) => harm)).size, 6)
})
