import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runProbedRollout, type ProbedResult } from './probes.ts'
import { crashHarms, probeHarms, type ServiceHarm } from './service.ts'

async function wrongRuns (
  harms: readonly ServiceHarm[], count: number, isRight: (run: ProbedResult) => boolean
): Promise<string[]> {
  const runs: ProbedResult[] = []
  for (const size of [2, 8]) for (const seed of seeds(count)) runs.push(await runProbedRollout(seed, size, harms))
  return runs.filter((run) => !isRight(run) || run.isSplit || !run.hasServed).map(({ text }) => text)
}

const isTakenBack = ({ result }: ProbedResult): boolean => result === 'aborted' || result === 'undone'

test('completes good changes, unless the goodbyes of a whole program are lost', async (t) => {
  const isRight = (run: ProbedResult): boolean => run.result === 'completed' || (run.hasLeftSilently && isTakenBack(run))
  t.strictSame(await wrongRuns([], 4, isRight), [])
})

test('takes back changes that break a probe, while three quarters serve', async (t) => {
  t.strictSame(await wrongRuns(probeHarms, 4, isTakenBack), [])
})

test('takes back changes that crash a program, while three quarters serve', async (t) => {
  t.strictSame(await wrongRuns(crashHarms, 2, isTakenBack), [])
})

test('aborts if the only instance of a program starts slowly, and crashes soon after', async (t) => {
  const { result, text } = await runProbedRollout(5091, 2, crashHarms)
  t.match(text, '"harmed":"scheduler","harm":{"kind":"crashes later"')
  t.equal(result, 'aborted', text)
})
