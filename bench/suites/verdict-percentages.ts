import { runRollout, type RolloutResult } from '../../test/delivery/weather/percentages.ts'
import { publish } from '../report/publish.ts'
import type { SuiteOptions } from './setup.ts'

/** The number of processes, and of the good and the bad changes each. */
const sizes = [[1, 50], [2, 50], [3, 50], [40, 10], [300, 2]] as const

/** The random runs of the tests use lower seeds. */
const firstSeed = 3001

/** Counts the results of whole rollouts with percentages in a simulation. */
export async function percentages (options: SuiteOptions): Promise<void> {
  const rows: string[] = []
  for (const [size, count] of options.quick ? [[3, 3]] as const : sizes) {
    const [good, bad]: [RolloutResult[], RolloutResult[]] = [[], []]
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      good.push(await runRollout(seed, size, false))
      bad.push(await runRollout(seed, size, true))
    }
    const all = bad.filter(({ harmsAll }) => harmsAll)
    const shares = [
      [good, ({ result }) => result === 'completed'],
      [all, ({ result }) => result === 'aborted'],
      [bad.filter(({ harmsAll }) => !harmsAll), ({ result }) => result === 'aborted' || result === 'undone'],
      [all.filter(({ harm }) => harm === 'rejects'), ({ exposed }) => exposed === 1],
      [bad, ({ hasLostLast }) => !hasLostLast],
      [[...good, ...bad], ({ result, isSplit }) => result !== 'undecided' && !isSplit],
    ] satisfies Array<[RolloutResult[], (run: RolloutResult) => boolean]>
    const cells = shares.map(([runs, isRight], column) => {
      const wrong = runs.filter((run) => !isRight(run))
      for (const { result, text } of wrong) options.print(`column ${column + 2}, ${result}: ${text}`)
      return `${runs.length - wrong.length} of ${runs.length}`
    })
    rows.push(`| ${size} | ${cells.join(' | ')} |`)
  }
  await publish('verdict-percentages', [
    '# Rollouts with percentages', '',
    'Simulated with `npm run bench -- verdict-percentages`, with the programs and events of [Verdict](verdict.md). The trials are real too. ' +
      'Each rollout has the stages 5%, or 5% and 25%, or 10% and 50%.', '',
    '| processes | good: completed | harms all: aborted | harms half: aborted or undone | all reject: one process got it | ' +
      'last healthy process spared | ended with equal values |',
    '| --: | --: | --: | --: | --: | --: | --: |', ...rows, '',
    'A change that harms only half of the processes can miss the canaries. It then stays if the harm comes after the watch of the last ' +
      'write, or if these processes only fail to confirm it.', '',
  ].join('\n'), options)
}
