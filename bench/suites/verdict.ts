import { harms } from '../../test/delivery/weather/fleet.ts'
import { runRingStage, type RingResult } from '../../test/delivery/weather/rings.ts'
import { median } from '../measure/quantile.ts'
import { publish } from '../report/publish.ts'
import type { SuiteOptions } from './setup.ts'

/** The number of processes, and of the good and the bad changes each. */
const sizes = [[1, 300], [2, 300], [3, 300], [10, 200], [40, 100], [1000, 10], [10_000, 4]] as const

/** Counts the results of the verdict in a simulation. The numbers do not depend on the machine. */
export async function verdict (options: SuiteOptions): Promise<void> {
  const rows: string[] = []
  const allBad: RingResult[] = []
  for (const [size, count] of options.quick ? [[3, 10]] as const : sizes) {
    const [good, bad]: [RingResult[], RingResult[]] = [[], []]
    for (let seed = 1; seed <= count; seed++) {
      good.push(await runRingStage(seed, size, false))
      bad.push(await runRingStage(seed, size, true))
    }
    const wrong = [...good.filter((run) => !isCompleted(run)), ...bad.filter((run) => !isTakenBack(run))]
    for (const { text } of wrong) options.print(text)
    const undecided = [...good, ...bad].filter(({ result }) => result === 'undecided').length
    rows.push(`| ${size.toLocaleString('en')} | ${share(good, isCompleted)} | ${share(bad, isTakenBack)} | ${undecided} |`)
    allBad.push(...bad)
  }
  const times = harms.flatMap((harm) => {
    const seconds = allBad.filter((run) => run.harm === harm && isTakenBack(run)).map((run) => run.seconds)
    return seconds.length === 0 ? [] : `| ${harm} | ${Math.round(median(seconds))} | ${Math.round(Math.max(...seconds))} |`
  })
  await publish('verdict', [
    '# Verdict', '',
    'Simulated with `npm run bench -- verdict`. Three nodes run the real rosters, verdict and rollout driver with a virtual clock, ' +
      'and share one real database. The processes are models (`test/delivery/weather`).', '',
    'Each change has one stage of two to ten minutes, and one to three events: a rolling update, a killed instance, a balancer ' +
      'that is away for up to ten seconds, a dead node, a rolling restart of the nodes, or a new leader. Good changes also meet scaling. ' +
      'Three of ten programs recycle their workers, and two of five share the tenant with a job or a broken program. ' +
      'A bad change harms half of the processes, or all.', '',
    '| processes | good changes completed | bad changes taken back | undecided |', '| --: | --: | --: | --: |', ...rows, '',
    'Seconds from the write until it is taken back. A later crash, a goodbye and a freeze come within the first quarter of the stage.', '',
    '| a harmed process | median | longest |', '| :-- | --: | --: |', ...times, '',
  ].join('\n'), options)
}

function isCompleted ({ result }: RingResult): boolean {
  return result === 'completed'
}

function isTakenBack ({ result }: RingResult): boolean {
  return result === 'taken back' || result === 'overdue'
}

function share (runs: RingResult[], test: (run: RingResult) => boolean): string {
  return `${runs.filter(test).length} of ${runs.length}`
}
