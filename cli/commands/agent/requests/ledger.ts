import type { RequestCounts } from '../../../../model/requests.ts'
import { Falls } from './falls.ts'
import type { Family } from './families.ts'
import type { Reading } from './page.ts'
import type { Series } from './series-table.ts'

/** After an unexplained fall, requests are held back for this many pages. */
const doubtPages = 3

/** Some clients round their start time to seconds. */
const startTimeSlackSeconds = 2

/**
 * Turns the pages of one address into counters that only rise.
 *
 * Counters fall after a restart, and also if another worker answers. Prometheus assumes a restart,
 * which would count the old failures of a worker again. In doubt, this class counts too few.
 */
export class Ledger {
  #counts = noRequests()
  /** The requests that wait for the end of a doubt. */
  #held = noRequests()
  /** The last values of each series, also of one that has vanished. */
  readonly #last = new Map<number, Series>()
  /** The highest values before an unexplained fall. Their worker can answer again. */
  readonly #peaks = new Map<number, Series>()
  readonly #falls = new Falls()
  #lastPage: Reading | undefined
  #lastPageMs = 0
  #family: Family | undefined
  #wasDown = false

  get counts (): RequestCounts {
    return { ...this.#counts }
  }

  get hasSeveralWorkers (): boolean {
    return this.#falls.showSeveralWorkers
  }

  /** Call this when no process listens at the address. It explains a fall on the next page. */
  noteDown (): void {
    this.#wasDown = true
  }

  /** @param nowMs the time since 1970 */
  add (page: Reading, nowMs: number): void {
    const isOtherFamily = (page.family ?? this.#family) !== (this.#family ?? page.family)
    if (this.#isRestart(page)) {
      this.#forget()
      this.#count(page)
    } else if (isOtherFamily) {
      // The last family has counted the same requests.
      this.#forget()
    } else if (this.#hasFallen(page)) {
      this.#falls.addFall(totalOf(this.#lastPage), totalOf(page))
      this.#held = noRequests()
    } else {
      this.#count(page)
    }
    for (const [key, series] of page.series) this.#remember(key, series)
    this.#family = page.family ?? this.#family
    this.#lastPage = page
    this.#lastPageMs = nowMs
    this.#wasDown = false
  }

  #isRestart (page: Reading): boolean {
    const { startTime = 0, series } = page
    const shift = startTime - (this.#lastPage?.startTime ?? Infinity)
    const isYoung = startTime >= this.#lastPageMs / 1000 - startTimeSlackSeconds
    const hasLost = [...this.#lastPage?.series ?? []]
      .some(([key, { count }]) => (series.get(key)?.count ?? 0) < count)
    // Old versions of Caddy keep their counters when they load a configuration.
    return hasLost && (this.#wasDown || (shift > 0 && isYoung))
  }

  #hasFallen ({ series, startTime }: Reading): boolean {
    const last = this.#lastPage
    if (last === undefined) return false
    if ((startTime ?? Infinity) < (last.startTime ?? 0)) return true
    return [...series].some(([key, { count }]) => count < (last.series.get(key)?.count ?? 0))
  }

  #remember (key: number, series: Series): void {
    const last = this.#last.get(key)
    const peakCount = this.#peaks.get(key)?.count ?? 0
    const isNewPeak = last !== undefined && last.count > Math.max(series.count, peakCount)
    if (isNewPeak) this.#peaks.set(key, last)
    this.#last.set(key, series)
  }

  #forget (): void {
    this.#last.clear()
    this.#peaks.clear()
  }

  #count (page: Reading): void {
    const held = this.#held
    for (const [key, series] of page.series) {
      const before = this.#baseOf(key, series)
      const count = series.count - (before?.count ?? 0)
      if (count <= 0) continue
      const { outcome } = series
      if (outcome !== undefined) held.total += count
      if (outcome === 'failed' || outcome === 'refused') held[outcome] += count
      held.slow += Math.max(0, Math.min(count, slowSince(before, series)))
    }
    this.#falls.addRise(totalOf(this.#lastPage), totalOf(page))
    if (this.#falls.pagesSince < doubtPages) return
    if (!this.hasSeveralWorkers) this.#counts = sumOf(this.#counts, held)
    this.#held = noRequests()
  }

  /** Returns the highest earlier values that the series can continue. */
  #baseOf (key: number, { count }: Series): Series | undefined {
    const last = this.#last.get(key)
    const peak = this.#peaks.get(key)
    if (last === undefined || peak === undefined) return last
    return last.count < peak.count && peak.count <= count ? peak : last
  }
}

function totalOf (page: Reading | undefined): number {
  let total = 0
  for (const { count } of page?.series.values() ?? []) total += count
  return total
}

function noRequests (): RequestCounts {
  return { total: 0, failed: 0, refused: 0, slow: 0 }
}

/** Keeps the result valid for a report. */
function sumOf (a: RequestCounts, b: RequestCounts): RequestCounts {
  const total = Math.min(a.total + b.total, Number.MAX_SAFE_INTEGER)
  const failed = Math.min(a.failed + b.failed, total)
  const refused = Math.min(a.refused + b.refused, total - failed)
  return { total, failed, refused, slow: Math.min(a.slow + b.slow, total) }
}

/** Without buckets, returns the smallest number of slow requests that explains the total time. */
function slowSince (before: Series | undefined, now: Series): number {
  if (now.slow !== undefined) return now.slow - (before === undefined ? 0 : before.slow ?? now.slow)
  const count = now.count - (before?.count ?? 0)
  const seconds = now.seconds - (before?.seconds ?? 0)
  const rounding = 1e-6
  if (seconds <= count + rounding || (before !== undefined && before.seconds === 0)) return 0
  const isLongestKnown = now.longestSeconds + rounding >= seconds / count
  if (!isLongestKnown) return 1
  // A fast request takes at most a second, and a slow one at most the longest time.
  return Math.ceil((seconds - count) / (now.longestSeconds - 1) - rounding)
}
