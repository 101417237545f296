import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runRollout, type RolloutResult } from './percentages.ts'

async function resultsOf (isBad: boolean): Promise<RolloutResult[]> {
  const results: RolloutResult[] = []
  for (const [size, count] of [[1, 8], [2, 10], [3, 10], [40, 2], [200, 1]] as const) {
    for (const seed of seeds(count)) results.push(await runRollout(seed, size, isBad))
  }
  return results
}

function textsOf (results: RolloutResult[], isWrong: (result: RolloutResult) => boolean): string[] {
  return results.filter(isWrong).map(({ text }) => text)
}

test('completes good changes', async (t) => {
  t.strictSame(textsOf(await resultsOf(false), ({ result, isSplit }) => result !== 'completed' || isSplit), [])
})

test('aborts each change that harms all processes, and spares the last healthy one', async (t) => {
  const results = await resultsOf(true)
  const harmful = results.filter(({ harmsAll }) => harmsAll)
  t.strictSame(textsOf(harmful, ({ result, hasLostLast }) => result !== 'aborted' || hasLostLast), [])
  t.strictSame(textsOf(harmful, ({ harm, exposed }) => harm === 'rejects' && exposed !== 1), [], 'a rejected value reaches one process')
  t.strictSame(textsOf(results, ({ result, isSplit }) => result === 'undecided' || isSplit), [], 'all end with the same values')
  t.equal(new Set(results.map(({ harm }) => harm)).size, 6)
})

test('completes a change to recycled workers after a scale-up', async (t) => {
  t.equal((await runRollout(9, 1, false)).result, 'completed')
})

test('gives a place to the surge of an update without goodbyes, beside a crash loop', async (t) => {
  const { result, text } = await runRollout(27, 1, false)
  t.equal(result, 'completed')
  t.notMatch(text, /broken program in acme are reconnecting/)
})

test('spares the last healthy process if it reconnects during the withdrawal', async (t) => {
  const { result, hasLostLast } = await runRollout(44, 2, true)
  t.strictSame([result, hasLostLast], ['aborted', false])
})

test('does not give the place of a frozen process to the only other worker', async (t) => {
  const { result, hasLostLast } = await runRollout(47, 2, true)
  t.strictSame([result, hasLostLast], ['aborted', false])
})

test('gives a stage to an old single process before a job that has not declared itself', async (t) => {
  const { result, text } = await runRollout(2012, 1, true)
  t.match(text, '"side":"job"')
  t.equal(result, 'aborted', text)
})
