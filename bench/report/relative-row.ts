import type { LoadSample } from '../measure/load-section.ts'
import { median } from '../measure/quantile.ts'
import { shown, times } from './numbers.ts'

/** Returns a row of a table: the CPU time and the rate, each also relative to the baseline of the same round. */
export function relativeRow (name: string, list: LoadSample[], baselines: LoadSample[]): string {
  const ratios = (of: (sample: LoadSample) => number): number[] => (
    list.map((one, round) => of(one) / of(baselines[round]!)))
  const middle = (of: (sample: LoadSample) => number): string => shown(median(list.map(of)))
  const micros = (sample: LoadSample): number => sample.cpuMicros
  const rate = (sample: LoadSample): number => sample.perSecond
  return `| ${name} | ${middle(micros)} | ${range(ratios(micros))} | ${middle(rate)} | ${range(ratios(rate))} |`
}

function range (ratios: number[]): string {
  return `${times(median(ratios))} (${spread(ratios)})`
}

function spread (values: number[]): string {
  return `${shown(Math.min(...values))} to ${shown(Math.max(...values))}`
}
