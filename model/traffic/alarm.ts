/*
 * One alarm can be an incident of a machine or a backend, so it starts an experiment: the program
 * loses the change, and then tries it again. docs/internals/requests.md has the diagram.
 */
import type { Alarm, Signal } from '../requests.ts'
import { coldMs, type Account } from './account.ts'
import { sum } from './counts.ts'
import { usualTimes, type Assessment, type Terms } from './ledger.ts'
import { alarmEvidence, secondAlarmEvidence, shareOf } from './rule.ts'

/** An alarm after a longer time with the change did not start with it. */
const promptMs = 180_000

/** A program that raises this many alarms cannot show that the change is good. */
const alarmsMax = 4

/** The time in which instances should recover, once they are ready with the earlier values. */
const recoveryMs = 60_000

/** The time for an instance to get ready. It exceeds the default ready timeout. */
const restartMs = 180_000

/** The time for which the last healthy instances wait for the recovery of the others. */
const patienceMs = 1_200_000

/** A recovery is clear if this many bad requests would have come without it. */
const missedMin = 8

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

/**
 * Returns the state of a program after an alarm.
 *
 * @param earlier its state before
 */
export function raise (
  { finding, afterMs }: Assessment & { result: 'worse' }, earlier: Alarm | undefined,
  facts: Pick<Alarm, 'picks' | 'at' | 'isShared'>
): Alarm {
  const count = (earlier?.count ?? 0) + 1
  const isBlamed = earlier?.isBlamed === true && earlier.signal === finding.signal
  const isFinal = count >= alarmsMax || (isBlamed && afterMs < promptMs)
  return {
    ...facts,
    state: isFinal ? 'final' : 'returning',
    signal: finding.signal,
    with: finding.with,
    without: finding.without,
    afterMs: Math.round(afterMs),
    count,
    isBlamed,
    startMs: earlier?.startMs ?? usualTimes.startMs,
    ...earlier?.ignoresIdle && { ignoresIdle: true },
  }
}

/** Returns the state after the return of the instances, or null while it is too early to tell. */
export function conclude (alarm: Alarm, facts: Return): Alarm | null {
  const { suspects, untouched, now, returnedMs } = facts
  const isRestarting = suspects.some(({ reading }) => reading.hasChange || !reading.isConfirmed)
  if (isRestarting && returnedMs < restartMs) return null
  const readyAt = Math.max(now - returnedMs, ...suspects.map(({ confirmedAt }) => confirmedAt))
  const isOver = isRestarting || now >= readyAt + recoveryMs
  // The pod of a spare ends with its trial, so it has nothing to recover from.
  const { isWell, isClear } = suspects.length === 0
    ? { isWell: true, isClear: returnedMs >= coldMs }
    : recoveryOf(alarm, suspects)
  if (!isOver && !(isWell && isClear)) return null

  if (isWell) {
    if (alarm.isBlamed) return { ...alarm, state: 'final' }
    // A recovery after a long wait says nothing about a start.
    const startMs = now > readyAt + 2 * recoveryMs ? alarm.startMs : startMsOf(alarm, suspects)
    return { ...alarm, state: 'retrying', isBlamed: true, startMs }
  }
  // A restart can cost an instance its connections or its leadership, whatever its values are.
  if (alarm.signal === 'idle') return { ...alarm, state: 'dismissed', ignoresIdle: true }
  // The problem has neither come nor gone with the change.
  if (alarm.afterMs >= promptMs) return { ...alarm, state: 'dismissed' }
  // The change may do lasting damage, so it must not reach the last healthy instance.
  if (untouched >= 2) return { ...alarm, state: 'retrying', isBlamed: true }
  return returnedMs < patienceMs ? null : { ...alarm, state: 'final' }
}

/**
 * @param programs the number of programs that have the change
 * @param stagesMs the time of all stages
 */
export function termsOf (
  alarm: Alarm | undefined, expected: readonly Signal[], programs: number, stagesMs: number
): Terms {
  const ignored = alarm?.ignoresIdle ? [...expected, 'idle' as const] : expected
  const terms = { ...usualTimes, evidence: alarmEvidence(programs), ignored }
  if (alarm === undefined) return terms
  const { startMs, afterMs, state } = alarm
  if (state !== 'retrying') return { ...terms, startMs }
  // A pause can have made the first try much longer than its stages.
  const firstMs = Math.min(afterMs, stagesMs + promptMs)
  const watchMs = startMs + firstMs + Math.min(firstMs, extraMsMax)
  return { evidence: secondAlarmEvidence, ignored, startMs, watchMs }
}

/** The instances are well again if they have less than half the problem of the alarm. */
function recoveryOf (alarm: Alarm, suspects: Account[]): { isWell: boolean, isClear: boolean } {
  const latest = sum(suspects.map(({ before }) => before.sum))
  const hasTime = latest.ms >= coldMs * suspects.length
  if (alarm.signal === 'idle') {
    return { isWell: latest.total > 0, isClear: hasTime && latest.total >= missedMin }
  }
  const alarmShare = shareOf(alarm.signal, alarm.with)
  const middle = (alarmShare + shareOf(alarm.signal, alarm.without)) / 2
  const isWell = shareOf(alarm.signal, latest) < middle
  return { isWell, isClear: hasTime && latest.total * alarmShare >= missedMin }
}

/** A start with the earlier values shows for how long a start is rough with any values. */
function startMsOf ({ signal }: Alarm, suspects: Account[]): number {
  const roughMs = suspects.map(({ changedAt, confirmedAt, roughAt }) => (
    Math.max(confirmedAt, roughAt[signal] ?? -Infinity) - changedAt + coldMs))
  return Math.round(Math.max(usualTimes.startMs, ...roughMs))
}
