/*
 * Derives one state for each instance from the reports of its processes. Each use of `estimate`
 * marks a fact that no process reports.
 */
import type { Probe } from '../consumer.ts'
import * as estimate from './estimates.ts'
import { hasEnded, type EndedProcess, type Facts, type Process, type Rules } from './types.ts'

/** An instance that has been unready or without a process for this time has failed. */
export const failureMs = 30_000

/** An instance that was unready has recovered when it has been ready for this time. */
const recoveryMs = 60_000

export type State =
  // The instance works.
  | 'ready' // It runs with the values, and its probe passes, if it has one.
  | 'recycling' // Its process has just said goodbye in a routine restart.

  // The instance has failed.
  | 'rejecting' // A process has rejected the values, or has ended with an error that blames them.
  | 'unready' // Its start has timed out, or its probe fails for 30 seconds, or soon again.
  | 'crash-loop' // Its processes end one after another.
  | 'lost' // It has had no process for 30 seconds, and was not stopped.

  // The result of the instance is still open.
  | 'late' // It has not confirmed the values, or its controller is blocked.
  | 'starting' // It is not ready yet, or has been unready for less than 30 seconds.
  | 'reconnecting' // It has just lost its connection, and probably still runs.
  | 'absent' // It has had no process for less than 30 seconds.
  | 'unreachable' // Its node or its controller is down.
  | 'replaced' // It has the values of a later write.

  // The instance does not count.
  | 'stopped' // It has said goodbye, and no restart has followed, as in a scale-down.
  | 'unwell' // It was already failing before the write, or fails with another write.
  | 'gone' // It was lost before the write.

/** One running copy of a program, across its restarts. */
export interface Instance {
  /** Its processes, oldest first. */
  history: Process[]
  /** The newest process. Only this one can still run. */
  last: Process
  /** Before the write, it rejected its values, was stuck or unready, or seemed to crash-loop. */
  wasUnwell: boolean
  /**
   * An estimate of the newest ends in a row that the write can have caused, even requested ones.
   * An end is usual only in a rolling update, or if processes ended like this before the write.
   * A silent process counts as ended as soon as it has a successor.
   */
  unusualEnds: EndedProcess[]
  /**
   * An estimate of the time for which `last` must be ready. It is twice the longest time for which
   * one of the last three `unusualEnds` has run since the write.
   */
  probationMs: number
}

export interface Context {
  facts: Facts
  rules: Rules
  /** The program had a process at the time of the write. */
  ranAtWrite: boolean
  /** A running process of the program has confirmed the values. */
  hasConfirmation: boolean
}

export interface Status {
  state: State
  /** The last process, or the one that gives the reason. */
  process: Process
  wasUnwell: boolean
  /** It works, is not on probation, and has reported after the baking time. */
  hasBaked?: boolean
}

/** Returns null for an instance that says nothing about the write. */
export function statusOf (instance: Instance, context: Context): Status | null {
  const { history, last, wasUnwell } = instance
  const presentState = stateOf(instance, context)
  const isExcused = hasExcuse(instance, presentState, context)

  // The rejection of an unwell instance counts only until any process shows that the values work.
  const rejecting = findRejecting(instance, context.facts)
  const ignoresRejection = isExcused && context.hasConfirmation
  if (rejecting && !ignoresRejection) return { state: 'rejecting', process: rejecting, wasUnwell }

  // With `--strict`, a lost process counts even if it has a successor.
  if (context.rules.isStrict && presentState !== 'crash-loop') {
    const lost = history.find((process) => isLostSinceWrite(process, context.facts))
    if (lost !== undefined) return { state: 'lost', process: lost, wasUnwell }
  }

  const state = isExcused ? stateOfUnwell(instance, context) : presentState
  if (state === null) return null
  const process = state === 'crash-loop' ? history.findLast(hasReportedCrash) ?? last : last
  return { state, process, wasUnwell, hasBaked: hasBaked(instance, state, context) }
}

/** A job counts only if its last run with the values has failed, and it did not fail before. */
export function statusOfJob (runs: Process[], { writtenAt }: Facts): Status | null {
  const hasSucceeded = ({ end }: Process): boolean => end?.how === 'left' && end.by !== 'request'
  const results = runs.filter((run) => hasSucceeded(run) || run.rejected !== undefined)
  results.sort((a, b) => a.reportedAt - b.reportedAt)

  const lastBeforeWrite = results.findLast(({ reportedAt }) => reportedAt < writtenAt)
  if (lastBeforeWrite?.rejected !== undefined) return null
  const lastWithValues = results.findLast(({ values }) => values !== 'late')
  if (lastWithValues?.values !== 'rejected') return null
  return { state: 'rejecting', process: lastWithValues, wasUnwell: false }
}

function stateOf (instance: Instance, context: Context): State | null {
  const { last, unusualEnds } = instance
  // Two reported crashes are a loop, and so are three unusual ends of any kind.
  const hasCrashedTwice = unusualEnds.filter(hasReportedCrash).length >= 2
  const hasLooped = hasCrashedTwice || estimate.isCrashLoop(unusualEnds)
  if (hasLooped && !isStable(instance, context)) return 'crash-loop'
  return hasEnded(last) ? stateOfEnded(last, unusualEnds, context) : stateOfRunning(last, context)
}

function stateOfRunning (process: Process, { facts, rules }: Context): State {
  const { values, probe } = process
  // A `superseded` process had the values before the later write, which is enough without baking.
  if (values === 'skipped' || (values === 'superseded' && rules.bakeMs > 0)) return 'replaced'
  if (probe?.blocked === true) return 'late'

  const hasConfirmed = values === 'applied' || values === 'superseded'
  if (hasConfirmed) return probe === undefined ? 'ready' : stateOfProbe(probe, facts)
  // It has never been ready with the values, and its timeout for the start has already passed.
  if (probe?.state === 'unready') return 'unready'
  const isNew = values === 'late' && estimate.isFetchingFirstValues(process, facts.writtenAt)
  return isNew ? 'starting' : 'late'
}

function stateOfProbe ({ state, unreadyAt, recoveredAt }: Probe, { now, writtenAt }: Facts): State {
  if (state !== 'unready') return state
  const hasRelapsed = recoveredAt > writtenAt && recoveredAt > unreadyAt - recoveryMs
  return hasRelapsed || now - unreadyAt >= failureMs ? 'unready' : 'starting'
}

function stateOfEnded (
  process: EndedProcess, unusualEnds: EndedProcess[], { facts, rules, ranAtWrite }: Context
): State | null {
  const { now, writtenAt } = facts
  const { end } = process
  const saidGoodbye = end.how === 'left'
  if (process.failedLater === true && now >= end.awaitedUntil) return 'unwell'
  if (estimate.wasGoneAtWrite(process, writtenAt)) {
    return saidGoodbye || estimate.hasEndedLongAgo(process, writtenAt) ? null : 'gone'
  }
  // A program that has started after the write is not expected to keep running. Only a rejection
  // with unclear blame must keep counting.
  if (!ranAtWrite) return process.values === 'doubt' ? 'late' : null

  const isUnusual = unusualEnds.length > 0
  const hasExitedByItself = end.by === 'program' && isUnusual
  const isBackingOff = estimate.isBackingOff(unusualEnds, writtenAt)
  if (!saidGoodbye || hasExitedByItself || isBackingOff) return stateOfAbsent(process, facts)

  // Handlers for fatal errors say goodbye too, so a restart may still follow.
  const mayRestart = now - end.at < Math.min(failureMs, rules.bakeMs)
  if (!mayRestart) return 'stopped'
  return isUnusual ? 'absent' : 'recycling'
}

/** Returns the state of an instance that should have a process, but has none. */
export function stateOfAbsent (process: EndedProcess, { now, writtenAt }: Facts): State {
  const { how, quietSince, awaitedUntil } = process.end
  if (now < awaitedUntil) return 'reconnecting'
  if (how === 'missing') return 'unreachable'
  if (now - quietSince < failureMs) return 'absent'
  return estimate.hasEndedBefore(process, writtenAt) ? 'gone' : 'lost'
}

/** An instance that was already failing can count for the write, but not against it. */
function stateOfUnwell (instance: Instance, context: Context): State {
  const { facts, rules } = context
  const { last } = instance
  if (hasEnded(last)) {
    if (last.end.how === 'failed') return 'unwell'
    if (estimate.wasGoneAtWrite(last, facts.writtenAt)) return 'gone'
    return last.end.how === 'left' && last.rejected === undefined ? 'stopped' : 'unwell'
  }
  if (isStable(instance, context, rules.bakeMs)) return 'ready'
  if (last.values === 'late' && estimate.mayStillRecover(facts)) return 'late'
  return last.values === 'skipped' ? 'replaced' : 'unwell'
}

/** Returns true if an instance does not count against the write, because it was already unwell. */
function hasExcuse ({ last, wasUnwell }: Instance, state: State | null, context: Context): boolean {
  if (!wasUnwell || context.rules.isStrict) return false
  if (!context.facts.isRepeat) return true
  // A pipeline that runs again must not succeed because its first attempt has written the values.
  const stillRejects = last.rejected !== undefined && last.end === undefined
  return !stillRejects && state !== 'crash-loop' && state !== 'unready'
}

/** A rejection outlasts a restart, except for a repeated command, which has changed nothing. */
function findRejecting ({ history, last }: Instance, { isRepeat }: Facts): Process | undefined {
  if (!isRepeat) return history.findLast(({ values }) => values === 'rejected')
  const isCurrent = last.end === undefined || last.end.how === 'failed'
  return isCurrent && last.values === 'rejected' ? last : undefined
}

function hasBaked (instance: Instance, state: State, context: Context): boolean {
  const { bakeMs, watchedMs } = context.rules
  const sinceBakingMs = watchedMs - bakeMs
  if (bakeMs > 0 && instance.last.reportedAt < context.facts.now - sinceBakingMs) return false
  return state === 'recycling' || (state === 'ready' && isStable(instance, context, bakeMs))
}

/**
 * Returns true if the instance has been ready for long enough since its last restart or failure.
 *
 * @param neededMsMax shortens a longer probation
 */
export function isStable (instance: Instance, context: Context, neededMsMax = Infinity): boolean {
  const { last, probationMs } = instance
  if (last.end !== undefined || stateOfRunning(last, context) !== 'ready') return false
  const { writtenAt } = context.facts
  const { unreadyAt = -Infinity, readyAt = -Infinity } = last.probe ?? {}
  const neededMs = Math.max(probationMs, unreadyAt > writtenAt ? recoveryMs : 0)
  const readySince = Math.max(last.startedAt, writtenAt, readyAt)
  const readyMs = Math.max(0, last.reportedAt - readySince)
  return readyMs >= Math.min(neededMs, neededMsMax)
}

function isLostSinceWrite (process: Process, { now, writtenAt }: Facts): boolean {
  if (process.end?.how !== 'lost' || now < process.end.awaitedUntil) return false
  return !estimate.hasEndedBefore(process, writtenAt)
}

function hasReportedCrash ({ end }: Process): boolean {
  return end?.reason !== undefined
}

export function inState (statuses: Status[], ...states: State[]): Status[] {
  return statuses.filter(({ state }) => states.includes(state))
}

/** Returns the instances that should run with the values. */
export function counted (statuses: Status[]): Status[] {
  return statuses.filter(({ state }) => !['stopped', 'unwell', 'gone'].includes(state))
}
