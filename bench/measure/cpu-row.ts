import { shown, times } from '../report/numbers.ts'
import type { LoadSample } from './load-section.ts'
import { median } from './quantile.ts'

/** Returns a table row with the CPU time of a request, and its ratio to the baseline of the same round. */
export function cpuRow (name: string, list: LoadSample[], baselines: LoadSample[]): string {
  const ratios = list.map(({ cpuMicros }, round) => cpuMicros / baselines[round]!.cpuMicros)
  const range = `${shown(Math.min(...ratios))} to ${shown(Math.max(...ratios))}`
  return `| ${name} | ${shown(median(list.map(({ cpuMicros }) => cpuMicros)))} | ${times(median(ratios))} (${range}) |`
}
