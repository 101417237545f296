/* Arithmetic on request counters. */
import { shareSignals, type RequestCounts } from '../requests.ts'

/** The requests of some time. */
export interface Period extends RequestCounts {
  ms: number
}

/** The requests of one process, as its node knows them. */
export interface Served {
  /** Undefined if its last report has had none. */
  counters: RequestCounts | undefined
  /** Its recent requests without any trial. */
  past: Period
}

export const nothing: Period = { total: 0, failed: 0, refused: 0, slow: 0, ms: 0 }

export function plus (a: Period, b: Period): Period {
  return {
    total: a.total + b.total,
    failed: a.failed + b.failed,
    refused: a.refused + b.refused,
    slow: a.slow + b.slow,
    ms: a.ms + b.ms,
  }
}

export function sum (periods: Period[]): Period {
  return periods.reduce(plus, nothing)
}

/** Turns the counters of one process into the requests between its reports. */
export class Differences {
  #last: RequestCounts | undefined
  /** The counters before a fall. If they return, their old requests must not count again. */
  #peak: RequestCounts | undefined

  /** Returns `nothing` for the first counters, and after a fall. */
  next (counters: RequestCounts, ms: number): Period {
    const last = this.#last
    this.#last = counters
    if (last === undefined) return nothing
    if (!hasRisen(last, counters)) {
      if (last.total > (this.#peak?.total ?? 0)) this.#peak = last
      return nothing
    }
    const peak = this.#peak
    if (peak === undefined || !hasRisen(peak, counters)) return between(last, counters, ms)
    this.#peak = undefined
    return between(peak, counters, ms)
  }
}

function hasRisen (earlier: RequestCounts, later: RequestCounts): boolean {
  return later.total >= earlier.total && shareSignals.every((each) => later[each] >= earlier[each])
}

function between (earlier: RequestCounts, later: RequestCounts, ms: number): Period {
  const failed = later.failed - earlier.failed
  const refused = later.refused - earlier.refused
  const slow = later.slow - earlier.slow
  // A program can read its counters one after the other, while requests end.
  const total = Math.max(later.total - earlier.total, failed + refused, slow)
  return { total, failed, refused, slow, ms }
}

export function countsOf ({ total, failed, refused, slow }: Period): RequestCounts {
  return { total, failed, refused, slow }
}

/** Adds up the newest periods. Once it is full, it has between one and two times its length. */
export class Window {
  readonly #lengthMs: number
  #older = nothing
  #newer = nothing

  constructor (lengthMs: number) {
    this.#lengthMs = lengthMs
  }

  get sum (): Period {
    return plus(this.#older, this.#newer)
  }

  add (period: Period): void {
    if (this.#newer.ms >= this.#lengthMs) {
      this.#older = this.#newer
      this.#newer = nothing
    }
    this.#newer = plus(this.#newer, period)
  }
}
