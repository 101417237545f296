/* Says how the instances of an alarm serve their requests with the earlier values. */
import type { Alarm, ShareSignal } from '../requests.ts'
import { coldMs, type Account } from './account.ts'
import { sum, type Period } from './counts.ts'
import { shareOf } from './rule.ts'

/** Instances have this long to recover once they are ready, and longer with few requests. */
const recoveryMs = { min: 60_000, max: 180_000 }

/** A recovery is clear if this many bad requests would have come without it. */
const missedMin = 8

/** A rough start has ended after two good reports. */
const smoothMs = 10_000

/**
 * Returns true if the problem has gone with the change, or undefined while that is unclear.
 *
 * @param readyMs the time for which the instances have been ready without it
 */
export function recoveryOf (
  alarm: Alarm, suspects: Account[], readyMs: number
): boolean | undefined {
  // The pod of a spare ends with its trial, so it has nothing to recover from.
  if (suspects.length === 0) return readyMs < coldMs ? undefined : true
  const { signal } = alarm
  const latest = sum(suspects.map(({ before }) => before.sum))
  const all = sum(suspects.map(({ returned }) => returned))
  if (signal === 'idle') {
    if (latest.total >= missedMin) return true
    return readyMs < recoveryMs.min ? undefined : latest.total > 0
  }

  const isClear = ({ total }: Period): boolean => total * shareOf(signal, alarm.with) >= missedMin
  const isWell = (period: Period): boolean => remainderOf(alarm, signal, period) < 0.25
  const isEarly = readyMs >= coldMs && readyMs < recoveryMs.min
  if (isEarly && isClear(latest) && isWell(latest)) return true
  const isOver = readyMs >= (isClear(all) ? recoveryMs.min : recoveryMs.max)
  return isOver ? isWell(all) : undefined
}

/** Returns true if the instances without the change still have most of the problem. */
export function isLasting (alarm: Alarm, suspects: Account[]): boolean {
  const returned = suspects.filter(({ reading }) => !reading.hasChange)
  const latest = sum(returned.map(({ before }) => before.sum))
  return alarm.signal !== 'idle' && remainderOf(alarm, alarm.signal, latest) >= 0.5
}

/** Returns for how long a start is rough with any values. A problem that lasts does not count. */
export function roughMsOf ({ signal }: Alarm, suspects: Account[], now: number): number {
  return Math.max(0, ...suspects.map(({ changedAt, confirmedAt, roughAt }) => {
    const endedAt = Math.max(confirmedAt, roughAt[signal] ?? -Infinity)
    const hasEndedSoon = endedAt <= Math.min(now - smoothMs, confirmedAt + recoveryMs.min)
    return Math.round((hasEndedSoon ? endedAt : confirmedAt) - changedAt + coldMs)
  }))
}

/** Returns the part of the problem of an alarm that remains in a period: 0 for none, 1 for all. */
function remainderOf (alarm: Alarm, signal: ShareSignal, period: Period): number {
  const worse = shareOf(signal, alarm.with)
  // The reference in the figures can be higher than that of the test.
  const usual = Math.min(shareOf(signal, alarm.without), worse / 2)
  return (shareOf(signal, period) - usual) / (worse - usual)
}
