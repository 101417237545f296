import type { Reading } from './page.ts'
import type { PageProblem } from './page-problem.ts'

export type OnNotice = (level: 'info' | 'warn', text: string) => void

/** Some servers answer with 404 or a placeholder for a moment, until they have their routes. */
const wrongPageMs = 10_000

/** Most libraries add their metric with the first request. */
const firstRequestMs = 60_000

const workersFix = 'Let the page add up all workers, as with PROMETHEUS_MULTIPROC_DIR in Python ' +
  'or the AggregatorRegistry of prom-client.'

const manual = 'docs/reference/request-metrics.md'

/** Says once what a meter has found, and warns once of a problem that lasts. */
export class Notices {
  readonly #address: string
  readonly #onNotice: OnNotice
  readonly #startMs: number
  readonly #now: () => number
  #said: 'nothing' | 'waiting' | 'found' | 'warning' = 'nothing'
  #hasFound = false
  /** The start of the current problem, and of the time with only empty pages. */
  #problem: { since: number, isUsualAtStart: boolean } | undefined
  #emptySince: number | undefined

  constructor (url: URL, onNotice: OnNotice, startMs: number, now: () => number) {
    this.#address = url.origin + url.pathname
    this.#onNotice = onNotice
    this.#startMs = startMs
    this.#now = now
  }

  problem ({ message, fix, isUsualAtStart }: PageProblem): void {
    const now = this.#now()
    const isNew = this.#problem === undefined || (this.#problem.isUsualAtStart && !isUsualAtStart)
    if (isNew) this.#problem = { since: now, isUsualAtStart }
    const patienceMs = isUsualAtStart ? this.#startMs : wrongPageMs
    if (now - this.#problem!.since >= patienceMs) this.#warn(message, fix)
  }

  /** Returns false if the counters of the page must not be reported. */
  page (page: Reading, hasSeveralWorkers: boolean): boolean {
    this.#problem = undefined
    if (hasSeveralWorkers) {
      this.#warn('has counters that fall often, as if several workers answer in turn', workersFix)
      return false
    }
    if (page.family === undefined) return this.#emptyPage(page)
    if (this.#said !== 'found') this.#onNotice('info', this.#finding(page))
    this.#said = 'found'
    this.#hasFound = true
    return true
  }

  #emptyPage ({ declared, withoutStatus }: Reading): boolean {
    if (this.#hasFound) return true
    if (withoutStatus !== undefined) {
      this.#warn(`has ${withoutStatus} without a status`, 'Add the label "code" or "status".')
      return false
    }
    this.#emptySince ??= this.#now()
    if (declared === undefined && this.#now() - this.#emptySince >= firstRequestMs) {
      const fix = `If the program has served requests, add one of the metrics in ${manual}.`
      this.#warn('still has no known metric of requests', fix)
      return false
    }
    if (this.#said === 'nothing') {
      this.#said = 'waiting'
      this.#onNotice('info', `${this.#address} has counted no requests yet`)
    }
    return true
  }

  #finding ({ family, limitSeconds, hasPaths }: Reading): string {
    const sentences = [`counting requests with ${family!.name} from ${this.#address}.`]
    if (limitSeconds === Infinity) {
      sentences.push('Without histogram buckets, most slow requests are unknown.')
    } else {
      sentences.push(`Slow means over ${Number(limitSeconds.toPrecision(3))} s.`)
    }
    if (!hasPaths) sentences.push('Without a path label, probes and scrapes can count too.')
    return sentences.join(' ')
  }

  #warn (cause: string, fix: string): void {
    if (this.#said === 'warning') return
    this.#said = 'warning'
    this.#onNotice('warn', `requests are not counted, because ${this.#address} ${cause}. ${fix}`)
  }
}
