import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runModel, type Run } from './model.ts'

async function runsOf (kind: Parameters<typeof runModel>[1], count: number): Promise<Run[]> {
  const runs: Run[] = []
  for (const seed of seeds(count)) runs.push(await runModel(seed, kind))
  return runs
}

function wrongOf (runs: Run[], result?: string): string[] {
  return runs.filter((run) => run.faults.length > 0 || run.result !== (result ?? run.result)).map(({ text }) => text)
}

test('stores a value only if each program has tried it, or the result names it', async (t) => {
  const runs = await runsOf('harsh', 40)
  t.strictSame(wrongOf(runs), [])
  const seen = new Set(runs.flatMap((run) => run.seen))
  t.strictSame(['tried', 'job', 'stopped', 'silent'].filter((each) => !seen.has(each)), [])
})

test('completes good changes without a person', async (t) => {
  // The cluster cannot tell these accidents from the work of a bad value.
  const looksBad = /undone .*(stopped reporting|ended)|aborted .*second attempt/
  const runs = await runsOf('good', 15)
  t.strictSame(wrongOf(runs), [])
  t.strictSame(wrongOf(runs, 'completed').filter((text) => !looksBad.test(text)), [])
  t.ok(wrongOf(runs, 'completed').length <= Math.ceil(runs.length / 10))
})

test('aborts bad changes, and spares the last healthy instance', async (t) => {
  t.strictSame(wrongOf(await runsOf('bad', 25), 'aborted'), [])
})

test('spares the last healthy instance if another program causes the second attempt', async (t) => {
  t.strictSame(wrongOf([await runModel(208, 'bad')], 'aborted'), [])
})
