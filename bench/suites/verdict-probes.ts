import { runProbedRollout, type ProbedResult } from '../../test/delivery/weather/probes.ts'
import { crashHarms, probeHarms, type ServiceHarm } from '../../test/delivery/weather/service.ts'
import { publish } from '../report/publish.ts'
import type { SuiteOptions } from './setup.ts'

/** The number of instances of the largest program, and of the changes of each kind. */
const sizes = [[2, 100], [10, 100], [100, 100]] as const

/** No rule was corrected with these seeds. After such a correction, choose new ones. */
const firstSeed = 7001

/** Counts the results of rollouts to programs with readiness probes in a simulation. */
export async function probes (options: SuiteOptions): Promise<void> {
  const rows: string[] = []
  for (const [size, count] of options.quick ? [[2, 2]] as const : sizes) {
    const runAll = async (harms: readonly ServiceHarm[]): Promise<ProbedResult[]> => {
      const runs: ProbedResult[] = []
      for (let seed = firstSeed; seed < firstSeed + count; seed++) runs.push(await runProbedRollout(seed, size, harms))
      return runs
    }
    const share = (runs: ProbedResult[], isRight: (run: ProbedResult) => boolean): string => {
      for (const { text } of runs.filter((run) => !isRight(run))) options.print(text)
      return `${runs.filter(isRight).length} of ${runs.length}`
    }
    const [good, unready, crashing] = [await runAll([]), await runAll(probeHarms), await runAll(crashHarms)]
    const cells = [
      share(good, ({ result, isSplit }) => result === 'completed' && !isSplit),
      share(unready, isTakenBack),
      share(crashing, isTakenBack),
      share(good, ({ hasServed }) => hasServed),
      share([...unready, ...crashing], ({ hasServed }) => hasServed),
    ]
    rows.push(`| ${size} | ${cells.join(' | ')} |`)
  }
  await publish('verdict-probes', [
    '# Rollouts with probes', '',
    'Simulated with `npm run bench -- verdict-probes`, like [Verdict](verdict.md). Each change reaches three programs with probes: the ' +
      'largest one, one with four instances, and one with a single instance. Six of ten run under `run`, and the others use a ' +
      'library. A start takes 1 to 104 seconds, and each instance crashes about once a week.', '',
    'The stages are 5%, or 5% and 25%, with two to ten minutes each. One to three events happen: those of the other simulations, ' +
      'a crashed canary, a database that is away for up to 20 seconds, and workers that scale to zero. ' +
      'A bad change harms one program, at once or within 30 seconds after it is ready. No rule was corrected with these seeds.', '',
    '| instances | good: completed | breaks a probe: taken back | crashes: taken back | good: kept serving | bad: kept serving |',
    '| --: | --: | --: | --: | --: | --: |', ...rows, '',
    'A run has kept serving if the change, and the restarts for it, have never taken more than a quarter of a program, or one instance. ' +
      'The quarter refers to the planned size. The cluster knows only the running instances, so it can take more during a rolling update.', '',
  ].join('\n'), options)
}

function isTakenBack ({ result, isSplit }: ProbedResult): boolean {
  return (result === 'aborted' || result === 'undone') && !isSplit
}
