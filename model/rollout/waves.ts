/* The order in which the processes get a trial. */
import { watchSecondsOf, type StageRequest } from '../rollout-record.ts'

/** One program. */
export interface Size {
  /** The number of its processes that can get the trial, including those that have it. */
  size: number
  /** The number of its processes that have the trial. */
  picked: number
  /** The number of its processes that are spares. They get the trial first. The default is 0. */
  spares?: number
  /** No protection demands stages for its tenant. */
  isCheap: boolean
  /** Its probes can show a fault that the verdict would tolerate, or it counts its requests. */
  canHaveOutlier?: boolean
}

/**
 * The percentage of a stage, or the `rest` after all stages. After the rest, new processes can keep
 * coming. The goal `newcomers` leaves up to a quarter of a program to the last write, so it ends.
 */
export type Goal = number | 'rest' | 'newcomers'

export interface Wave {
  /** The number of further processes in each program, in the order of the programs. */
  counts: number[]
  /** Its processes are canaries for other programs, or no stage follows in which they can fail. */
  isLong: boolean
  /** It is the last one, and a program can have an outlier, so probes and requests need time. */
  awaitsProbes?: boolean
}

type Counts = Map<Size, number>

const holdSecondsMax = 10

/** Enough for three failures of a probe that responds. */
const probeSecondsMin = 10

/**
 * Returns the next wave, or null if the goal is reached. One process comes first, then one of each
 * program, and then at most a quarter of each program at a time. Cheap programs reach the goal
 * before the others start. All spares of a program get the trial, even beyond the goal.
 *
 * @param hasPassed true after the stages, if one of them has passed
 */
export function nextWave (programs: readonly Size[], goal: Goal, hasPassed = false): Wave | null {
  const wave = planWave(programs, goal, hasPassed)
  if (wave === null || goal !== 'rest' || !programs.some((each) => each.canHaveOutlier)) return wave
  const isLast = programs.every(({ size, picked }, at) => picked + wave.counts[at]! >= size)
  return isLast ? { ...wave, awaitsProbes: true } : wave
}

function planWave (programs: readonly Size[], goal: Goal, hasPassed: boolean): Wave | null {
  const running = programs.filter(({ size }) => size > 0)
  const hasProtected = running.some(({ isCheap }) => !isCheap)
  const cheap = hasProtected ? running.filter(({ isCheap }) => isCheap) : []
  const others = hasProtected ? running.filter(({ isCheap }) => !isCheap) : running
  // Each cheap program tries the values, even if it has only one process.
  const ofCheap = new Map([...countsOfLarger(cheap, goal), ...countsOfSingles(cheap, 100)])
  const counts = ofCheap.size > 0 ? ofCheap : countsOf(others, goal)
  if (counts.size === 0) return null

  const untried = [...counts.keys()].filter(isUntried)
  if (untried.length === 0) {
    return { counts: programs.map((program) => counts.get(program) ?? 0), isLong: false }
  }

  const isFirst = running.every(isUntried)
  const chosen = new Set(isFirst ? [leaderOf(untried)] : untried)
  const completesCheap = ofCheap.size > 0 && chosen.size === cheap.filter(isUntried).length
  const leads = isFirst && running.length > 1 && !hasPassed
  // The programs with a single process share one long time, after their last quarter.
  const hasNextQuarter = [...chosen].every(isSingle) &&
    running.some((program) => isUntried(program) && !chosen.has(program))
  const isLong = leads || completesCheap || (typeof goal !== 'number' && !hasNextQuarter)
  const canariesOf = ({ spares = 0 }: Size): number => isFirst ? 1 : Math.max(1, spares)
  const firstCounts = programs.map((program) => chosen.has(program) ? canariesOf(program) : 0)
  return { counts: firstCounts, isLong }
}

/** Returns the time for which a wave must be healthy before the next one, or the last write. */
export function holdSecondsOf (
  stages: readonly StageRequest[], { isLong, awaitsProbes }: Omit<Wave, 'counts'>
): number {
  const watchSeconds = watchSecondsOf(stages)
  if (awaitsProbes) return Math.max(watchSeconds, probeSecondsMin)
  return isLong ? watchSeconds : Math.min(holdSecondsMax, watchSeconds / 4)
}

/** Returns the number of processes of a program that may restart together. */
export function quarterOf (size: number): number {
  return Math.max(1, Math.floor(size / 4))
}

/** A program with a single process has no canary, so it follows all processes of all others. */
function countsOf (programs: Size[], goal: Goal): Counts {
  const ofLarger = countsOfLarger(programs, goal)
  if (ofLarger.size > 0) return ofLarger
  if (typeof goal !== 'number') return countsOfSingles(programs, 100)
  return programs.every(isSingle) ? countsOfSingles(programs, goal) : ofLarger
}

function countsOfLarger (programs: Size[], goal: Goal): Counts {
  const larger = programs.filter((program) => !isSingle(program))
  const counts = larger.map((program) => [program, countOf(program, goal)] as const)
  return new Map(counts.filter(([, count]) => count > 0))
}

/** The programs with a single process count as one program. */
function countsOfSingles (programs: Size[], percent: number): Counts {
  const singles = programs.filter(isSingle)
  const untried = singles.filter(isUntried)
  const count = countOf({ size: singles.length, picked: singles.length - untried.length }, percent)
  return new Map(untried.slice(0, count).map((program) => [program, 1]))
}

function countOf ({ size, picked, spares = 0 }: Omit<Size, 'isCheap'>, goal: Goal): number {
  // Each program that has a process tries the values.
  const wanted = Math.min(size, Math.max(1, shareOf(size, goal)))
  const lacking = Math.max(0, wanted - picked)
  return Math.max(spares - picked, Math.min(quarterOf(size), lacking))
}

function shareOf (size: number, goal: Goal): number {
  if (goal === 'rest') return size
  if (goal === 'newcomers') return size - quarterOf(size)
  // 7 % of 100 is not 7 in binary fractions.
  return Math.ceil(size * goal / 100 - 1e-9)
}

function hasSpare ({ spares = 0 }: Size): boolean {
  return spares > 0
}

/** A spare runs beside instances that keep the committed values. */
function isSingle (program: Size): boolean {
  return program.size === 1 && !hasSpare(program)
}

function isUntried ({ picked }: Size): boolean {
  return picked === 0
}

/** Returns the program that can best afford the very first canary. */
function leaderOf (programs: Size[]): Size {
  return programs.find(hasSpare) ??
    programs.reduce((largest, program) => program.size > largest.size ? program : largest)
}
