/* The order in which the processes get a trial. */
import { watchSecondsOf, type StageRequest } from '../../model/rollout.ts'

/** One program. */
export interface Size {
  /** The number of its processes that can get the trial, including those that have it. */
  size: number
  picked: number
}

/** The percentage of a stage, or the rest after all stages. */
export type Goal = number | 'rest'

export interface Wave {
  /** The number of further processes in each program. */
  counts: number[]
  /** Programs get their first canary. */
  isFirst: boolean
}

const holdSecondsMax = 10

/**
 * Returns the next wave, or null if the goal is reached. One process comes first, then one of each program, and then at
 * most a quarter of each program at a time. The last write is the last quarter.
 */
export function nextWave (programs: readonly Size[], goal: Goal): Wave | null {
  const hasCanaries = programs.some(({ size }) => size > 1)
  const isDeferred = ({ size }: Size): boolean => size === 1 && hasCanaries
  // Programs without a canary follow all others.
  const target = goal === 'rest' && programs.some(isDeferred) ? 100 : goal
  let counts = programs.map((program) => isDeferred(program) ? 0 : lackOf(program, target))
  if (goal === 'rest' && !counts.some(Boolean)) counts = programs.map((program) => lackOf(program, goal))
  if (!counts.some(Boolean)) return null
  const untried = programs.filter(({ picked }, at) => picked === 0 && counts[at]! > 0)
  if (untried.length === 0) return { counts, isFirst: false }
  const largest = untried.reduce((found, program) => program.size > found.size ? program : found)
  const chosen = new Set(programs.some(({ picked }) => picked > 0) ? untried : [largest])
  return { counts: programs.map((program) => Number(chosen.has(program))), isFirst: true }
}

function lackOf ({ size, picked }: Size, goal: Goal): number {
  const quarter = Math.max(1, Math.floor(size / 4))
  // 7 % of 100 is not 7 in binary fractions.
  const wanted = goal === 'rest' ? Math.max(1, size - quarter) : Math.ceil(size * goal / 100 - 1e-9)
  return Math.max(0, Math.min(quarter, size - picked, Math.max(1, wanted) - picked))
}

/** Returns the time for which a wave must be healthy before the next one, or before the last write. */
export function holdSecondsOf (stages: readonly StageRequest[], goal: Goal, { isFirst }: Pick<Wave, 'isFirst'>): number {
  const watchSeconds = watchSecondsOf(stages)
  // No stage follows in which these canaries could fail.
  return goal === 'rest' && isFirst ? watchSeconds : Math.min(holdSecondsMax, watchSeconds / 4)
}
