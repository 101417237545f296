import { outcomes, type Outcome } from './families.ts'
import { numberOf } from './text-format.ts'

/** The samples of a counter, a histogram or a summary, by the end of their name. */
export const parts = ['', '_count', '_sum', '_max', '_bucket'] as const

export type Part = typeof parts[number]

/** The counters of one set of labels. */
export interface Series {
  /** Undefined if the series only has the durations of requests that another one counts. */
  outcome: Outcome | undefined
  count: number
  /** Undefined without buckets. */
  slow: number | undefined
  /** The sum of the durations. */
  seconds: number
  /** The longest duration of the last minutes, or 0 if it is unknown. */
  longestSeconds: number
}

interface Row extends Omit<Series, 'slow'> {
  /** The limit of the bucket that is nearest to a second. */
  limitSeconds: number
  withinLimit: number
  /** The value of the bucket `+Inf`. */
  withinAny: number
  /** The numbers of lines in the last two fields. They differ if a page lacks some buckets. */
  limitLines: number
  anyLines: number
}

/** Series with the same outcome and hash are added up, which bounds the memory for any page. */
const hashes = 32_768

/** Collects the samples of one metric on one page. */
export class SeriesTable {
  /** The limit of the bucket that is nearest to a second, or Infinity without buckets. */
  limitSeconds = Infinity
  readonly #unitSeconds: number
  readonly #rows = new Map<number, Row>()

  constructor (unitSeconds = 1) {
    this.#unitSeconds = unitSeconds
  }

  add (part: Part, labels: Map<string, string>, value: number, outcome: Outcome): void {
    const row = this.#rowOf(labels, outcome)
    const seconds = value * this.#unitSeconds
    if (part === '_bucket') this.#addBucket(row, numberOf(labels.get('le') ?? ''), value)
    else if (part === '_sum') row.seconds += seconds
    else if (part === '_max') row.longestSeconds = Math.max(row.longestSeconds, seconds)
    else row.count += Math.floor(value)
  }

  /** Returns the series that have requests. A set of labels has the same key on each page. */
  series (): Map<number, Series> {
    const series = new Map<number, Series>()
    for (const [key, row] of this.#rows) {
      const { outcome, count, seconds, longestSeconds } = row
      const hasBuckets = row.anyLines > 0 && row.anyLines === row.limitLines
      const slow = hasBuckets ? Math.max(0, Math.floor(row.withinAny - row.withinLimit)) : undefined
      if (count > 0) series.set(key, { outcome, count, slow, seconds, longestSeconds })
    }
    return series
  }

  #addBucket (row: Row, limit: number, value: number): void {
    const seconds = limit * this.#unitSeconds
    if (seconds === Infinity) {
      row.withinAny += value
      row.anyLines++
    } else if (seconds === row.limitSeconds) {
      row.withinLimit += value
      row.limitLines++
    } else if (isNearer(seconds, row.limitSeconds)) {
      row.limitSeconds = seconds
      row.withinLimit = value
      row.limitLines = 1
      if (isNearer(seconds, this.limitSeconds)) this.limitSeconds = seconds
    }
  }

  #rowOf (labels: Map<string, string>, outcome: Outcome): Row {
    const key = outcomes.indexOf(outcome) * hashes + hashOf(labels) % hashes
    let row = this.#rows.get(key)
    if (row === undefined) this.#rows.set(key, row = emptyRow(outcome))
    return row
  }
}

function emptyRow (outcome: Outcome): Row {
  return {
    outcome,
    count: 0,
    seconds: 0,
    longestSeconds: 0,
    limitSeconds: Infinity,
    withinLimit: 0,
    withinAny: 0,
    limitLines: 0,
    anyLines: 0,
  }
}

/** Compares the ratios to a second. Of 0.5 and 2, the higher limit wins. */
export function isNearer (seconds: number, other: number): boolean {
  if (!(seconds > 0)) return false
  const ratio = Math.max(seconds, 1 / seconds)
  const otherRatio = Math.max(other, 1 / other)
  return ratio < otherRatio || (ratio === otherRatio && seconds > other)
}

/** The sum of FNV-1a over each label, so their order does not matter. */
function hashOf (labels: Map<string, string>): number {
  let sum = 0
  for (const [name, value] of labels) {
    if (name === 'le') continue
    const hash = fnv(value, fnv(name, 0x811c9dc5))
    sum += (hash ^ (hash >>> 15)) >>> 0
  }
  return sum
}

function fnv (text: string, start: number): number {
  let hash = start
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}
