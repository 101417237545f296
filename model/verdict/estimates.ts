/*
 * The guesses of the verdict. A process does not report which other one it replaces, whether its
 * end is normal, or that it was killed. These functions estimate such facts from the times of
 * starts and ends. docs/internals/verdict.md has an overview.
 *
 * A parameter `history` has the processes of one instance, oldest first.
 */
import { hasEnded, type Baseline, type EndedProcess, type Facts, type Process } from './types.ts'

/** The clocks of two nodes can differ by this much. An end in doubt counts as after the write. */
const skewMs = 250

/** A process that ends sooner without a goodbye has crashed. */
const shortLifeMs = 60_000

/** A crash that is this much older than the write says nothing about the values before it. */
const recentMs = 15 * 60_000

/** This time is enough for a process to get new values, and for a supervisor to restart one. */
const reactionMs = 10_000

/** A rolling update starts a new process at most this long before it stops an old one. */
export const surgeMs = 60_000

/** Two processes that started within this time before the write belong to the same deployment. */
const siblingMs = 300_000

/** Both fields are absent if the processes do not usually end. */
export type UsualEnd = Pick<Baseline, 'lifeMs' | 'saysGoodbye'>

/** The facts of a program with which an end is compared. */
export interface ProgramPast {
  ranAtWrite: boolean
  usualEnd: UsualEnd
  /** The processes from before the write that a rolling update has replaced. */
  updated: ReadonlySet<Process>
}

// When and how has a process ended?

export function hasEndedBefore ({ end }: Process, writtenAt: number): boolean {
  if (end === undefined || end.how === 'missing') return false
  return end.at <= writtenAt - (end.how === 'lost' ? skewMs : 0)
}

/** A process that has lost its connection just before the write may still have been running. */
export function wasGoneAtWrite (process: Process, writtenAt: number): boolean {
  if (!hasEnded(process) || !hasEndedBefore(process, writtenAt)) return false
  return process.end.awaitedUntil <= writtenAt
}

export function ranAtWrite (process: Process, writtenAt: number): boolean {
  return process.startedAt <= writtenAt && !wasGoneAtWrite(process, writtenAt)
}

export function hasEndedLongAgo ({ end }: EndedProcess, writtenAt: number): boolean {
  return end.at <= writtenAt - recentMs
}

export function isCrash ({ startedAt, end }: Process): boolean {
  if (end?.how !== 'lost') return false
  return end.reason !== undefined || end.at - startedAt < shortLifeMs
}

// Will a process still get the values?

/** In a large program, some process is always starting, so it must not count as late. */
export function isFetchingFirstValues ({ startedAt }: Process, writtenAt: number): boolean {
  return startedAt > writtenAt + reactionMs
}

/** An unwell process gets a moment to show whether the write repairs it. */
export function mayStillRecover ({ now, writtenAt }: Facts): boolean {
  return now < writtenAt + reactionMs
}

// Which process replaces which?

/** An additional process may be the first step of a rolling update. */
export function mayBeSurge ({ startedAt }: Process, writtenAt: number): boolean {
  return startedAt > writtenAt - surgeMs
}

export function isSurgeFor (surge: Process, ended: Process, writtenAt: number): boolean {
  if (surge.startedAt > writtenAt) return surge.startedAt > ended.startedAt
  return surge.startedAt > ended.startedAt + siblingMs
}

/**
 * A new process seemed to replace a lost one, but then another process has said goodbye. It rather
 * replaces that one. Otherwise, a rolling update would turn a lost instance into a scale-down.
 */
export function isUpdateOf (newcomer: Process, { startedAt, end }: EndedProcess): boolean {
  return end.how === 'left' && newcomer.startedAt > Math.max(startedAt, end.at - surgeMs)
}

/** An owner with one process at a time is probably a host with an identity of its own. */
export function isSingleHost (owned: Process[], writtenAt: number): boolean {
  const running = owned.filter(({ end }) => end === undefined)
  const runningAtWrite = owned.filter(({ startedAt, end }) => (
    startedAt <= writtenAt && (end === undefined || end.at > writtenAt)))
  return running.length <= 1 && runningAtWrite.length <= 1
}

/** A deployment can bring a new identity. The processes of the old one have then all left. */
export function isRetiredOwner (owned: Process[], writtenAt: number): boolean {
  return owned.every(({ end }) => end !== undefined && (end.how === 'left' || end.at <= writtenAt))
}

// How do the processes usually end?

/** Returns the median of the instances that ran at the write, or else of all earlier ones. */
export function usualEndOfProgram (histories: Process[][], writtenAt: number): UsualEnd {
  const earlier = histories.filter((history) => history[0]!.startedAt <= writtenAt)
  const running = earlier.filter((history) => history.some((each) => ranAtWrite(each, writtenAt)))
  const ends = (running.length > 0 ? running : earlier).map((each) => usualEndOf(each, writtenAt))
  const rankOf = ({ lifeMs = Number.MAX_SAFE_INTEGER }: UsualEnd): number => lifeMs
  ends.sort((a, b) => rankOf(a) - rankOf(b))
  return ends[Math.floor(ends.length / 2)] ?? {}
}

function usualEndOf (history: Process[], writtenAt: number): UsualEnd {
  const ended = history.filter(hasEnded).filter((process) => hasEndedBefore(process, writtenAt))
  if (ended.length === 0) return {}
  const meanLifeMs = ended.reduce((sum, process) => sum + lifeOf(process), 0) / ended.length
  const goodbyes = ended.filter(({ end }) => end.how === 'left').length
  return { lifeMs: Math.round(meanLifeMs), saysGoodbye: goodbyes >= ended.length / 2 }
}

// Do the ends since the write show harm?

/** Returns the processes that have ended in an unusual way, since the last usual end. */
export function unusualEndsOf (
  history: Process[], program: ProgramPast, writtenAt: number
): EndedProcess[] {
  const { lifeMs } = program.usualEnd

  function isUsual (process: EndedProcess): boolean {
    const saysGoodbye = process.end.how === 'left'
    const hasOtherCause = process.failedLater === true || process.end.how === 'missing'
    if (hasOtherCause || hasEndedBefore(process, writtenAt)) return true
    if (program.updated.has(process)) return true
    // A program that starts after the write and says goodbye is probably a job.
    if (!program.ranAtWrite && saysGoodbye) return true
    if (program.ranAtWrite && isCrash(process)) return false
    return lifeMs !== undefined && lifeOf(process) >= lifeMs / 3
  }

  // Only a successor proves that a silent process has ended.
  const isCertain = (process: EndedProcess): boolean => (
    process !== history.at(-1) || process.end.how === 'left' || process.end.reason !== undefined)
  const ended = history.filter(hasEnded).filter(isCertain)
  return ended.slice(ended.findLastIndex(isUsual) + 1)
}

/** One end without a reason can be a deployment, and a second one its rollback. */
export function isCrashLoop (unusualEnds: EndedProcess[]): boolean {
  return unusualEnds.length >= 3
}

/** After two short lives, an instance without a process is probably in a crash loop back-off. */
export function isBackingOff (unusualEnds: EndedProcess[], writtenAt: number): boolean {
  return unusualEnds.filter((each) => timeWithValues(each, writtenAt) < shortLifeMs).length >= 2
}

/** Returns the time after which the newest process is unlikely to end like those before it. */
export function probationMs (unusualEnds: EndedProcess[], writtenAt: number): number {
  const livesMs = unusualEnds.slice(-3).map((process) => timeWithValues(process, writtenAt))
  return 2 * Math.max(0, ...livesMs)
}

/**
 * Decides for a program without a running process whether it has failed. The alternatives are a
 * scale-down to zero, and a job that has not declared itself.
 *
 * @param left the last processes that have said goodbye without a request to stop
 */
export function hasVanished (
  left: Process[], histories: Process[][], { usualEnd }: ProgramPast, writtenAt: number
): boolean {
  const usuallyKeepsRunning = usualEnd.lifeMs === undefined
  if (usuallyKeepsRunning && left.length > 1) return true
  if (usuallyKeepsRunning && left.some(({ values }) => values !== 'applied')) return true
  return histories.some((history) => wasRestartedAtOnce(history, writtenAt))
}

function wasRestartedAtOnce (history: Process[], writtenAt: number): boolean {
  return history.some((process, at) => {
    const next = history[at + 1]
    if (next === undefined || !hasEnded(process)) return false
    return hasEndedBefore(process, writtenAt) && next.startedAt - process.end.at < reactionMs
  })
}

// Was an instance already failing?

/** @param current the last process that has started before the write */
export function wasInCrashLoop (history: Process[], current: Process, writtenAt: number): boolean {
  const at = history.findLastIndex((process) => hasEndedBefore(process, writtenAt))
  const crashed = history[at]
  const hasCrashedBefore = at > 0 && history[at - 1]?.end?.how !== 'left'
  if (!isLost(crashed) || !hasCrashedBefore || hasEndedLongAgo(crashed, writtenAt)) return false

  const lifeMs = lifeOf(crashed)
  const hasRecovered = current !== crashed && writtenAt - current.startedAt > 2 * lifeMs
  return lifeMs < shortLifeMs && !hasRecovered
}

function isLost (process: Process | undefined): process is EndedProcess {
  return process?.end?.how === 'lost'
}

function lifeOf ({ startedAt, end }: EndedProcess): number {
  return Math.max(0, end.at - startedAt)
}

function timeWithValues ({ startedAt, end }: EndedProcess, writtenAt: number): number {
  return end.at - Math.max(startedAt, writtenAt)
}
