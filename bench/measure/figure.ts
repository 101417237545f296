import { median } from './quantile.ts'

/**
 * One row of a report, which compares one server (the subject) with other servers (the baselines). Each list contains
 * one value per round.
 */
export interface Figure {
  title: string
  unit: string
  better: 'higher' | 'lower'
  subject: number[]
  baselines: Array<{ name: string, values: number[] }>
}

export interface Section {
  title: string
  /** Describes the measurement in a few sentences. */
  about: string
  /** Column heading for the subject. Default: Changewell. */
  subject?: string
  figures: Figure[]
}

export interface Ratio {
  median: number
  min: number
  max: number
}

/**
 * Returns how many times better the subject is than a baseline. Compares values of the same round, because they were
 * measured within seconds of each other. A ratio of medians would be less accurate.
 */
export function ratioOf ({ better, subject }: Pick<Figure, 'better' | 'subject'>, baseline: number[]): Ratio {
  const ratios = subject.map((value, round) => better === 'higher' ? value / baseline[round]! : baseline[round]! / value)
  return { median: median(ratios), min: Math.min(...ratios), max: Math.max(...ratios) }
}
