/* Arithmetic on request counters. */
import type { RequestCounts } from '../requests.ts'

/** The requests of some time. */
export interface Period extends RequestCounts {
  ms: number
}

/** The requests of one process, as its node knows them. */
export interface Served {
  /** As in its last report. */
  counters: RequestCounts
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

/** Returns the requests between two reports, or `nothing` if the counters have started again. */
export function between (earlier: RequestCounts, later: RequestCounts, ms: number): Period {
  const total = later.total - earlier.total
  const failed = later.failed - earlier.failed
  const refused = later.refused - earlier.refused
  const slow = later.slow - earlier.slow
  if (Math.min(total, failed, refused, slow) < 0) return nothing
  // A program can read its counters one after the other, while requests end.
  return { total: Math.max(total, failed + refused, slow), failed, refused, slow, ms }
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
