/*
 * One alarm can be an incident of a machine or a backend, so it starts an experiment: the program
 * loses the change, and then tries it again. docs/internals/requests.md has the diagram.
 */
import type { Alarm, Signal } from '../requests.ts'
import { coldMs, type Account } from './account.ts'
import { usualTimes, type Terms, type Worse } from './ledger.ts'
import { isLasting, recoveryOf, roughMsOf } from './recovery.ts'
import { alarmEvidence, secondAlarmEvidence } from './rule.ts'

/** An alarm after a longer time with the change did not start with it. */
const promptMs = 180_000

/** A program that raises this many alarms cannot show that the change is good. */
const alarmsMax = 4

/** The time for an instance to get ready. It exceeds the default ready timeout. */
const restartMs = 180_000

/** The time for which the last healthy instances wait for the recovery of the others. */
const patienceMs = 1_800_000

/** A second try takes twice as long as the first, but at most this much longer. */
const extraMsMax = 300_000

/** The facts about a program whose instances have lost the change. */
export interface Return {
  suspects: Account[]
  /** The number of its well instances that did not have the change. */
  untouched: number
  now: number
  /** The time since the last instance has lost the change. */
  returnedMs: number
}

/** The last alarm of a program. */
export interface Earlier {
  alarm: Alarm
  /** Its instances, as far as they still run. */
  suspects: Account[]
}

/** Returns the state of a program after an alarm. */
export function raise (
  { finding, afterMs, isShared }: Worse, earlier: Earlier | undefined,
  facts: Pick<Alarm, 'picks' | 'at'>
): Alarm {
  const { signal } = finding
  const last = earlier?.alarm
  const count = (last?.count ?? 0) + 1
  const isConfirmed = earlier !== undefined && confirms(earlier, signal, afterMs)
  return {
    ...facts,
    state: isConfirmed || count >= alarmsMax ? 'final' : 'returning',
    signal,
    with: finding.with,
    without: finding.without,
    afterMs: Math.round(afterMs),
    count,
    isBlamed: last?.signal === signal && last.isBlamed,
    startMs: last?.startMs ?? usualTimes.startMs,
    ...(isShared || last?.isShared) && { isShared: true },
    ...finding.worst.isStarting && { wasStarting: true },
    ...last?.movesRequests && { movesRequests: true },
  }
}

/** Returns true if a new alarm needs no further experiment. */
function confirms ({ alarm, suspects }: Earlier, signal: Signal, afterMs: number): boolean {
  // Such a program raises this alarm only if none of its instances gets a request.
  if (signal === 'idle' && alarm.movesRequests) return true
  if (signal !== alarm.signal) return false
  return (alarm.isBlamed && afterMs < promptMs) || isLasting(alarm, suspects)
}

/** Returns the state after the return of the instances, or null while it is too early to know. */
export function conclude (alarm: Alarm, facts: Return): Alarm | null {
  const { suspects, untouched, now, returnedMs } = facts
  const isRestarting = suspects.some(({ reading }) => reading.hasChange || !reading.isConfirmed)
  if (isRestarting && returnedMs < restartMs) return null
  const readyMs = Math.min(returnedMs, ...suspects.map(({ confirmedAt }) => now - confirmedAt))
  const hasRecovered = !isRestarting && recoveryOf(alarm, suspects, readyMs)
  if (hasRecovered === undefined) return null
  const startMs = Math.max(alarm.startMs, roughMsOf(alarm, suspects, now))
  if (hasRecovered) {
    if (alarm.isBlamed || hasFailedProbe(alarm, suspects)) return { ...alarm, state: 'final' }
    return { ...alarm, state: 'retrying', isBlamed: true, startMs }
  }
  // A restart can cost an instance its connections or its leadership, whatever its values are.
  if (alarm.signal === 'idle') return { ...alarm, state: 'dismissed', movesRequests: true }
  // The change may do lasting damage, so it must not reach the last healthy instance.
  const canSpare = untouched >= 2
  if (!canSpare && (isRestarting || isLasting(alarm, suspects))) {
    return returnedMs < patienceMs ? null : { ...alarm, state: 'final' }
  }
  // The problem of a late alarm has neither come nor gone with the change.
  if (alarm.afterMs >= promptMs) return { ...alarm, state: 'dismissed' }
  // On the same instances, the same incident could raise the next alarm.
  return { ...alarm, state: 'retrying', isBlamed: alarm.isBlamed || canSpare, startMs }
}

/** A canary was not ready with the change, and has got ready much sooner without it. */
function hasFailedProbe ({ wasStarting, afterMs }: Alarm, suspects: Account[]): boolean {
  return wasStarting === true && suspects.length > 0 &&
    suspects.every(({ changedAt, confirmedAt }) => 2 * (confirmedAt - changedAt) < afterMs)
}

/** Returns true if one instance should lose the change although the budget has no room. */
export function isOverdue (facts: Pick<Return, 'suspects' | 'returnedMs'>): boolean {
  const isRestarting = facts.suspects
    .some(({ reading }) => !reading.hasChange && !reading.isConfirmed)
  return facts.returnedMs >= (isRestarting ? restartMs : coldMs)
}

/**
 * @param programs the number of programs that have the change
 * @param stagesMs the time of all stages
 */
export function termsOf (
  earlier: Earlier | undefined, ignored: readonly Signal[], programs: number, stagesMs: number
): Terms {
  const usual = { ...usualTimes, evidence: alarmEvidence(programs), ignored }
  if (earlier === undefined) return usual
  const { startMs, afterMs, state, movesRequests = false } = earlier.alarm
  const terms = { ...usual, startMs, movesRequests }
  // A pause can have made the first try much longer than its stages.
  const firstMs = Math.min(afterMs, stagesMs + promptMs)
  const watchMs = startMs + firstMs + Math.min(firstMs, extraMsMax)
  if (state === 'retrying') return { ...terms, watchMs, evidence: secondAlarmEvidence }
  // An incident ends by itself. Until it has, it can be damage that the change has done.
  return isLasting(earlier.alarm, earlier.suspects) ? { ...terms, watchMs } : terms
}
