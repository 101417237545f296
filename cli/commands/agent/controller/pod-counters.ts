/* Adds up the requests of some pods, as counters that only rise. */
import { shareSignals, type RequestCounts } from '../../../../model/requests.ts'
import { RequestMeter } from '../requests/meter.ts'
import type { MetricsPage } from './rules/types.ts'

export interface PodCountersOptions {
  /** Gets what one of the pods has on its page. */
  onFinding: (text: string) => void
  /** Called when `problem` has a new value. */
  onProblem: () => void
  /** Returns a monotonic time in milliseconds. */
  now?: () => number
  timeoutMs?: number
}

interface Reader {
  meter: RequestMeter
  /** The counters of the last good scrape. */
  last?: RequestCounts
  hasFailed: boolean
  warning?: string
  dueAt: number
}

/** Reports can follow each other faster than the usual five seconds. */
const gapMs = 3000
const restMsMax = 60_000
/** A quiet consumer reports every 30 seconds. */
const staleMs = 45_000
/** The pods are ready, so they need no time for their start. */
const patienceMs = 10_000

export class PodCounters {
  /** Says why no pod gives counters. It stays the same until one does. */
  problem: string | undefined
  readonly #options: Required<PodCountersOptions>
  readonly #sum: RequestCounts = { total: 0, failed: 0, refused: 0, slow: 0 }
  /** By pod and address. */
  #readers = new Map<string, Reader>()
  #round: Promise<void> | undefined
  #readAt = -Infinity
  /** All pods would say the same, so only this one passes on its findings. */
  #announcer: string | undefined

  constructor (options: PodCountersOptions) {
    this.#options = { now: () => performance.now(), timeoutMs: 4000, ...options }
  }

  /** Undefined while no pod can be read. Counters that stand still would mean "no requests". */
  get counts (): RequestCounts | undefined {
    const isFresh = this.#options.now() - this.#readAt < staleMs
    return isFresh && this.#hasReadablePod ? { ...this.#sum } : undefined
  }

  /** The sum keeps the requests of the pods that have gone. Returns true if a page is new. */
  setPages (pages: MetricsPage[]): boolean {
    const before = this.#readers
    this.#readers = new Map(pages.map((page) => {
      const key = `${page.podUid} ${page.url}`
      return [key, before.get(key) ?? this.#readerOf(page)]
    }))
    if (pages.length === 0) this.problem = undefined
    return [...this.#readers.keys()].some((key) => !before.has(key))
  }

  /** Reads the pods that are due, one at a time. Never throws. */
  scrape (): Promise<void> {
    this.#round ??= this.#readAll().finally(() => { this.#round = undefined })
    return this.#round
  }

  get #hasReadablePod (): boolean {
    return [...this.#readers.values()].some(({ last, hasFailed }) => last && !hasFailed)
  }

  async #readAll (): Promise<void> {
    for (const [key, reader] of this.#readers) {
      const isDue = reader.dueAt <= this.#options.now()
      // The address of a pod that has gone can belong to another one by now.
      if (isDue && this.#readers.get(key) === reader) await this.#read(reader)
    }
    const { warning } = [...this.#readers.values()].find((each) => each.warning) ?? {}
    const problem = this.#hasReadablePod ? undefined : this.problem ?? warning
    if (problem === this.problem) return
    this.problem = problem
    this.#options.onProblem()
  }

  async #read (reader: Reader): Promise<void> {
    const { now } = this.#options
    const start = now()
    await reader.meter.scrape()
    // Each pod gets an equal share of half of the time, so a hanging page is read rarely.
    const restMs = 2 * this.#readers.size * (now() - start)
    reader.dueAt = start + Math.max(gapMs, Math.min(restMs, restMsMax))

    const { counts } = reader.meter
    reader.hasFailed = counts === undefined
    if (counts === undefined) return
    // The first page has the whole past of the pod.
    this.#add(counts, reader.last ?? counts)
    reader.last = counts
    delete reader.warning
    this.#readAt = now()
  }

  #add (counts: RequestCounts, before: RequestCounts): void {
    for (const name of ['total', ...shareSignals] as const) {
      const sum = this.#sum[name] + (counts[name] - before[name])
      this.#sum[name] = Math.min(sum, Number.MAX_SAFE_INTEGER)
    }
  }

  #readerOf ({ podUid, url, ignoredPaths }: MetricsPage): Reader {
    const { now, timeoutMs, onFinding } = this.#options
    const onNotice = (level: 'info' | 'warn', text: string): void => {
      if (level === 'warn') reader.warning = text
      else if ((this.#announcer ??= podUid) === podUid) onFinding(text)
    }
    const options = { url, ignoredPaths, onNotice, startMs: patienceMs, timeoutMs, now }
    const reader: Reader = { meter: new RequestMeter(options), hasFailed: false, dueAt: -Infinity }
    return reader
  }
}
