/* The order in which the processes get a trial. */
import { watchSecondsOf, type StageRequest } from '../rollout-record.ts'

/** One program. */
export interface Size {
  /** The number of its processes that can get the trial, including those that have it. */
  size: number
  /** The number of its processes that have the trial. */
  picked: number
}

/** The percentage of a stage, or the rest after all stages. */
export type Goal = number | 'rest'

export interface Wave {
  /** The number of further processes in each program, in the order of the programs. */
  counts: number[]
  /** Programs get their first canary. */
  isFirst: boolean
}

const holdSecondsMax = 10

/**
 * Returns the next wave, or null if the goal is reached. One process comes first, then one of each
 * program, and then at most a quarter of each program at a time. The last write is the last
 * quarter.
 */
export function nextWave (programs: readonly Size[], goal: Goal): Wave | null {
  const counts = countsTowards(programs, goal)
  if (isEmpty(counts)) return null

  const untried = programs.filter(({ picked }, at) => picked === 0 && counts[at]! > 0)
  if (untried.length === 0) return { counts, isFirst: false }

  // The very first canary is in the largest program, which can spare it best.
  const hasStarted = programs.some(({ picked }) => picked > 0)
  const chosen = new Set(hasStarted ? untried : [largestOf(untried)])
  return { counts: programs.map((program) => chosen.has(program) ? 1 : 0), isFirst: true }
}

/** Returns the time for which a wave must be healthy before the next one, or the last write. */
export function holdSecondsOf (
  stages: readonly StageRequest[], goal: Goal, { isFirst }: Pick<Wave, 'isFirst'>
): number {
  const watchSeconds = watchSecondsOf(stages)
  // No stage follows in which these canaries could fail.
  if (goal === 'rest' && isFirst) return watchSeconds
  return Math.min(holdSecondsMax, watchSeconds / 4)
}

/** Returns the number of processes that each program can add in one wave. */
function countsTowards (programs: readonly Size[], goal: Goal): number[] {
  const hasSingles = programs.some(({ size }) => size === 1)
  const hasCanaries = programs.some(({ size }) => size > 1)
  if (!hasSingles || !hasCanaries) return programs.map((program) => countOf(program, goal))

  // A program with a single process has no canary, so it follows all processes of all others.
  const othersGoal = goal === 'rest' ? 100 : goal
  const counts = programs.map((program) => program.size === 1 ? 0 : countOf(program, othersGoal))
  const areSinglesDue = goal === 'rest' && isEmpty(counts)
  return areSinglesDue ? programs.map((program) => countOf(program, goal)) : counts
}

function countOf ({ size, picked }: Size, goal: Goal): number {
  const quarter = Math.max(1, Math.floor(size / 4))
  // 7 % of 100 is not 7 in binary fractions.
  const share = goal === 'rest' ? size - quarter : Math.ceil(size * goal / 100 - 1e-9)
  // Each program that has a process tries the values.
  const wanted = Math.min(size, Math.max(1, share))
  const lacking = Math.max(0, wanted - picked)
  return Math.min(quarter, lacking)
}

function isEmpty (counts: number[]): boolean {
  return counts.every((count) => count === 0)
}

/** Returns the first of the largest programs. */
function largestOf (programs: Size[]): Size {
  return programs.reduce((largest, program) => program.size > largest.size ? program : largest)
}
