import { shareSignals, type Signal } from '../requests.ts'
import { Differences, nothing, plus, Window, type Period, type Served } from './counts.ts'
import { isAboveUsual, type Sample } from './rule.ts'

/** One process, in one look of the leader. */
export interface Reading {
  key: string
  reportedAt: number
  /** Undefined after its end, and if it does not count its requests. */
  served: Served | undefined
  /** It has been given the change. */
  hasChange: boolean
  /** It has confirmed the values that it has been given. */
  isConfirmed: boolean
  /** The last time at which it has become ready. */
  readyAt: number
  /** Since when it has had a trial. */
  trialAt: number | undefined
  /** It also has the trial of another rollout. */
  isShared: boolean
  /** It had the change at an alarm. */
  isSuspect: boolean
}

/** Caches and pools are cold for this time after a start or a change. */
export const coldMs = 15_000

/** The counters in a report can be this old. */
export const scrapeMs = 3000

/** Earlier requests would hide a fault that starts late, so recent ones also count alone. */
const recentMs = 45_000

/** The time that shows how an instance is doing without the change. */
const beforeMs = 20_000

/** Sorts the requests of one process into those with a change and those without it. */
export class Account {
  reading: Reading
  /** Since when it has been given its present values, and since when it has confirmed them. */
  changedAt: number
  confirmedAt: number
  /** Stands still while it has the change. */
  past = nothing
  /** Its last requests without the change, and all since it has lost it. */
  before = new Window(beforeMs)
  returned = nothing
  /** For each signal, its last report without the change that was worse than its past. */
  readonly roughAt: Partial<Record<Signal, number>> = {}
  /** Since it got the change, it has also had that of another rollout. */
  wasShared = false
  #whole = { own: nothing, others: nothing }
  #recent = { own: new Window(recentMs), others: new Window(recentMs) }
  /** The requests of the others since its last counted report. */
  #pending = nothing
  readonly #differences = new Differences()
  /** The time of the last report that it has read. */
  #readAt: number | undefined

  constructor (reading: Reading, now: number) {
    this.reading = reading
    this.changedAt = reading.hasChange ? reading.trialAt ?? now : now
    this.confirmedAt = now
    this.past = reading.served?.past ?? nothing
  }

  /** Returns the requests since the last reading. */
  read (reading: Reading, now: number): Period {
    this.#follow(reading, now)
    const { served, reportedAt, hasChange } = reading
    const lastAt = this.#readAt
    // A node that the process has left can still have an older report.
    if (served === undefined || reportedAt <= (lastAt ?? -Infinity)) return nothing
    this.#readAt = reportedAt
    if (!hasChange) this.past = served.past
    const ms = reportedAt - (lastAt ?? reportedAt)
    // A change can break the counters too. That must not look like success.
    const { counters } = served
    const period = counters ? this.#differences.next(counters, ms) : { ...nothing, ms }
    const isStale = reportedAt - ms < this.confirmedAt + scrapeMs
    if (hasChange || !reading.isConfirmed || isStale) return period
    this.before.add(period)
    this.returned = plus(this.returned, period)
    for (const signal of shareSignals) {
      if (isAboveUsual(signal, period, this.past)) this.roughAt[signal] = reportedAt
    }
    return period
  }

  /**
   * Counts the result of `read` for the change. Returns false while the process is cold.
   *
   * @param others the requests of the instances without the change, in the same look
   * @param startMs the time after the change that never counts
   */
  count (own: Period, others: Period, startMs: number): boolean {
    const { reportedAt, isConfirmed, readyAt, served } = this.reading
    const warmAt = isConfirmed ? Math.max(this.confirmedAt, readyAt) + coldMs : -Infinity
    const isWarm = reportedAt - own.ms >= Math.max(this.changedAt + startMs, warmAt)
    if (!isWarm || served === undefined) {
      this.#pending = nothing
      return false
    }
    this.#pending = plus(this.#pending, others)
    if (own.ms === 0) return true
    const beside = { ...this.#pending, ms: own.ms }
    this.#pending = nothing
    this.#whole = { own: plus(this.#whole.own, own), others: plus(this.#whole.others, beside) }
    this.#recent.own.add(own)
    this.#recent.others.add(beside)
    return true
  }

  /** @param usualPart see `Sample` */
  samples (usualPart: number | null): { whole: Sample, recent: Sample } {
    const isStarting = !this.reading.isConfirmed
    const facts = { past: this.past, before: this.before.sum, usualPart, isStarting }
    const recent = { own: this.#recent.own.sum, others: this.#recent.others.sum }
    return { whole: { ...facts, ...this.#whole }, recent: { ...facts, ...recent } }
  }

  /** It runs, but its last report has had no counters. */
  get lacksCounters (): boolean {
    const { served } = this.reading
    return served !== undefined && served.counters === undefined
  }

  get usualRate (): number {
    return this.past.total / Math.max(1, this.past.ms)
  }

  #follow (reading: Reading, now: number): void {
    const { hasChange, isConfirmed } = this.reading
    this.reading = reading
    this.wasShared = reading.hasChange && (this.wasShared || reading.isShared)
    if (reading.hasChange === hasChange && reading.isConfirmed === isConfirmed) return
    // The failures of a start say nothing once it has succeeded.
    this.#whole = { own: nothing, others: nothing }
    this.#recent = { own: new Window(recentMs), others: new Window(recentMs) }
    this.confirmedAt = now
    if (reading.hasChange === hasChange) return
    this.changedAt = now
    if (reading.hasChange) return
    this.before = new Window(beforeMs)
    this.returned = nothing
  }
}
