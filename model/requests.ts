/* The counters of the requests that an instance serves. See docs/concepts/requests.md. */
import { countText, numberText } from '../lib/amounts.ts'

export interface RequestCounts {
  total: number
  /** With a status from 500. */
  failed: number
  /** With a status from 400 to 499. */
  refused: number
  slow: number
}

/** The kinds of requests whose share a rollout compares. */
export const shareSignals = ['failed', 'refused', 'slow'] as const

export type ShareSignal = typeof shareSignals[number]

/** With `idle`, the instances with the change get no requests any more. */
export const signals = [...shareSignals, 'idle'] as const

export type Signal = typeof signals[number]

/** The requests of the instances with a change, and those that they are compared with. */
export interface Comparison {
  with: RequestCounts
  without: RequestCounts
}

/** The figures of one program in a rollout. */
export interface ProgramRequests extends Comparison {
  tenant: string
  /** A reader has chosen it. */
  name: string
  /** Set if the instances with the change are worse. The figures are then those of the alarm. */
  alarm?: Signal
}

/** The last alarm of one program in a trial. Its rules are in model/traffic/alarm.ts. */
export interface Alarm extends Comparison {
  signal: Signal
  /**
   * - `returning`: the instances lose the change, and show whether they recover
   * - `retrying`: the program tries the change again, for long enough to repeat the fault
   * - `dismissed`: it has the change again, because the problem had another cause
   * - `final`: the rollout aborts
   */
  state: 'returning' | 'retrying' | 'dismissed' | 'final'
  /** The number of its alarms so far. */
  count: number
  /** One with this signal has come or gone with the change, so the next such alarm is final. */
  isBlamed: boolean
  /** The processes that had the change at these alarms. */
  picks: string[]
  /** In `returning`: the time of the cluster at the alarm, or when the last one lost the change. */
  at: number
  /** The time for which the worst instance had had the change. */
  afterMs: number
  /** The time after a change in which the requests of an instance do not count. */
  startMs: number
  /** The worst instance had not been ready with the change. */
  wasStarting?: true
  /** The instances also had the values of another rollout. */
  isShared?: true
  /** Its instances have not got their requests back with the earlier values. */
  movesRequests?: true
}

/** The number of programs whose figures a rollout shows and stores. */
export const requestsListedMax = 100

const verbs: Record<ShareSignal, [own: string, others: string]> = {
  failed: ['failed', 'did'],
  refused: ['were refused', 'were'],
  slow: ['were slow', 'were'],
}

/** Returns two sentences, without a full stop at the end. */
export function alarmText (signal: Signal, { with: own, without }: Comparison): string {
  const all = countText(own.total, 'request')
  if (signal === 'idle') {
    return `With the change, instances reported ${all}. Without it, they reported ${numberText(without.total)}`
  }
  const [verb, otherVerb] = verbs[signal]
  const percent = percentText(own[signal], own.total)
  return `With the change, ${numberText(own[signal])} of ${all} ${verb} (${percent}). ` +
    `Without it, ${numberText(without[signal])} of ${numberText(without.total)} ${otherVerb}`
}

/** Has a decimal below 10 %, and never rounds a share to none or to all. */
export function percentText (part: number, total: number): string {
  if (part === 0) return '0 %'
  const percent = 100 * part / total
  if (percent < 0.1) return 'under 0.1 %'
  if (percent < 10) return `${Number(percent.toFixed(1))} %`
  return `${part < total ? Math.min(99, Math.round(percent)) : 100} %`
}
