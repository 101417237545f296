import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runProbedRollout, type ProbedResult } from './probes.ts'
import { crashHarms, probeHarms, type ServiceHarm } from './service.ts'

async function wrongRuns (
  harms: readonly ServiceHarm[], count: number, results: Array<ProbedResult['result']>
): Promise<string[]> {
  const runs: ProbedResult[] = []
  for (const size of [2, 8]) for (const seed of seeds(count)) runs.push(await runProbedRollout(seed, size, harms))
  return runs.filter(({ result, isSplit, hasServed }) => !results.includes(result) || isSplit || !hasServed)
    .map(({ text }) => text)
}

test('completes good changes, while three quarters of each program serve', async (t) => {
  t.strictSame(await wrongRuns([], 4, ['completed']), [])
})

test('takes back changes that break a probe, while three quarters serve', async (t) => {
  t.strictSame(await wrongRuns(probeHarms, 4, ['aborted', 'undone']), [])
})

test('takes back changes that crash a program, while three quarters serve', async (t) => {
  t.strictSame(await wrongRuns(crashHarms, 2, ['aborted', 'undone']), [])
})
