import { bytesText } from '../../../../lib/amounts.ts'
import type { RequestCounts } from '../../../../model/requests.ts'
import { reasonOf } from '../probe-url.ts'
import { download } from './download.ts'
import { Ledger } from './ledger.ts'
import { Notices, type OnNotice } from './notices.ts'
import { Page, type Reading } from './page.ts'
import { PageProblem } from './page-problem.ts'
import { ProbePaths } from './probe-paths.ts'
import { TextFormatReader } from './text-format.ts'

export interface RequestMeterOptions {
  /** With http or https. */
  url: URL | string
  /** The paths of known probes. */
  ignoredPaths?: readonly string[]
  /** A text is one line. It has the address without credentials and query. */
  onNotice: OnNotice
  /** The program can need this long until it responds. The default is two minutes. */
  startMs?: number
  /** The time limit of a scrape. The default is ten seconds. */
  timeoutMs?: number
  /** Returns a monotonic time in milliseconds. */
  now?: () => number
}

const pageBytesMax = 128 * 1024 * 1024

/** After a page over this size, the meter rests for a multiple of the time that it has worked. */
const largePageBytes = 1024 * 1024
const restFactor = 25

/** Older counters would look like an instance without requests. */
const freshMs = 15_000

/** Counts the requests of a program from its page of Prometheus metrics. */
export class RequestMeter {
  readonly #url: URL
  readonly #probePaths: ProbePaths
  readonly #notices: Notices
  readonly #timeoutMs: number
  readonly #now: () => number
  readonly #ledger = new Ledger()
  #isScraping = false
  #restsUntil = -Infinity
  #freshUntil = -Infinity

  constructor (options: RequestMeterOptions) {
    const { url, ignoredPaths = [], onNotice, startMs = 120_000, timeoutMs = 10_000 } = options
    this.#url = new URL(url)
    this.#probePaths = new ProbePaths([...ignoredPaths, this.#url.pathname])
    this.#now = options.now ?? (() => performance.now())
    this.#notices = new Notices(this.#url, onNotice, startMs, this.#now)
    this.#timeoutMs = timeoutMs
  }

  /**
   * The counters only rise, also through restarts of the program. They are undefined before the
   * first good scrape, while scrapes fail, and 15 seconds after the last one.
   */
  get counts (): RequestCounts | undefined {
    return this.#now() < this.#freshUntil ? this.#ledger.counts : undefined
  }

  /** An owner that restarts the program can say so. No request is then lost to a doubt. */
  noteRestart (): void {
    this.#ledger.noteDown()
  }

  /** Never throws. Does nothing during another scrape, or during the rest after a large page. */
  async scrape (signal?: AbortSignal): Promise<void> {
    if (this.#isScraping || signal?.aborted || this.#now() < this.#restsUntil) return
    this.#isScraping = true
    // `AbortSignal.any` would leak a little memory in the long-lived signal on Node.js 20.
    const request = new AbortController()
    const abort = (): void => request.abort()
    const timer = setTimeout(abort, this.#timeoutMs).unref()
    signal?.addEventListener('abort', abort)
    try {
      const startedMs = Date.now()
      this.#accept(await this.#read(request.signal), startedMs)
    } catch (error) {
      if (!signal?.aborted) this.#fail(error, request.signal.aborted)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
      this.#isScraping = false
    }
  }

  async #read (signal: AbortSignal): Promise<Reading> {
    const page = new Page(this.#probePaths)
    const reader = new TextFormatReader(page)
    let bytes = 0
    let workMs = 0
    try {
      for await (const chunk of await download(this.#url, signal) as AsyncIterable<Buffer>) {
        bytes += chunk.length
        if (bytes > pageBytesMax) {
          const cause = `responds with more than ${bytesText(pageBytesMax)}`
          throw new PageProblem(cause, 'Remove labels with many values, such as ids in paths.')
        }
        const start = performance.now()
        reader.write(chunk)
        workMs += performance.now() - start
      }
      // An abort looks like the end of a body that has no length.
      signal.throwIfAborted()
      reader.end()
      return page.reading()
    } finally {
      if (bytes > largePageBytes) this.#restsUntil = this.#now() + workMs * restFactor
    }
  }

  #accept (page: Reading, startedMs: number): void {
    this.#ledger.add(page, startedMs)
    const isUsable = this.#notices.page(page, this.#ledger.hasSeveralWorkers)
    this.#freshUntil = isUsable ? this.#now() + freshMs : -Infinity
  }

  #fail (error: unknown, isTimeout: boolean): void {
    this.#freshUntil = -Infinity
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') this.#ledger.noteDown()
    if (error instanceof PageProblem) return this.#notices.problem(error)
    const cause = isTimeout
      ? `sends no complete page within ${this.#timeoutMs / 1000} s`
      : `cannot be read (${reasonOf(error)})`
    const fix = 'Check the scheme, the host and the port, and that the program runs.'
    this.#notices.problem(new PageProblem(cause, fix, { isUsualAtStart: true }))
  }
}
