/* Keeps the counters of each consumer. No pass of the loop waits for a scrape. */
import type { RequestCounts } from '../../../../model/requests.ts'
import { PodCounters } from './pod-counters.ts'
import {
  marks, warning, type Consumer, type MetricsTarget, type Notice,
} from './rules/types.ts'

export interface ScraperOptions {
  publish: (notice: Notice) => void
  /** Called when `warnings` has changed. */
  onChange: () => void
  /** Returns a monotonic time in milliseconds. */
  now?: () => number
}

/** Some advice of a meter is about the host in `--metrics-url`, which the annotation lacks. */
const adviceOnHost = /(?<=\. )[^.]* the host\b[^.]*\.$/
const advice = `Check ${marks.metrics}. The pod must serve this page on its IP address, ` +
  'without a login, and each NetworkPolicy must let the controller connect.'

export class Scraper {
  readonly #options: ScraperOptions
  /** By the id of the target. */
  #targets = new Map<string, { target: MetricsTarget, counters: PodCounters }>()
  /** By the id of the consumer. */
  #counters = new Map<string, PodCounters>()

  constructor (options: ScraperOptions) {
    this.#options = options
  }

  /** At most one for each workload. */
  get warnings (): Notice[] {
    const byWorkload = new Map<string, Notice>()
    for (const { target: { id, workload }, counters: { problem } } of this.#targets.values()) {
      const { uid } = workload.metadata
      const isRepeated = id !== uid && byWorkload.has(uid)
      if (problem === undefined || isRepeated) continue
      byWorkload.set(uid, warning(workload, 'NoMetrics', problem.replace(adviceOnHost, advice)))
    }
    return [...byWorkload.values()]
  }

  update (consumers: Consumer[]): void {
    const before = this.#targets
    this.#targets = new Map()
    this.#counters = new Map()
    for (const { id, metrics: target } of consumers) {
      if (target === undefined) continue
      const known = this.#targets.get(target.id) ?? before.get(target.id)
      const counters = known?.counters ?? this.#countersOf(target)
      this.#targets.set(target.id, { target, counters })
      this.#counters.set(id, counters)
      if (counters.setPages(target.pages)) void counters.scrape()
    }
    for (const [id, { counters }] of before) if (!this.#targets.has(id)) counters.setPages([])
  }

  /** Reads no pod until the next update. */
  pause (): void {
    for (const { counters } of this.#targets.values()) counters.setPages([])
  }

  /**
   * Returns the counters for a report, and starts the scrapes for the next one. Pods are thus read
   * as often as their consumer reports.
   */
  countsFor (consumerId: string): RequestCounts | undefined {
    const counters = this.#counters.get(consumerId)
    void counters?.scrape()
    return counters?.counts
  }

  #countersOf ({ id, workload: about }: MetricsTarget): PodCounters {
    const { publish, onChange: onProblem, now = () => performance.now() } = this.#options
    const isSpare = id !== about.metadata.uid
    const onFinding = (message: string): void => {
      if (!isSpare) publish({ about, type: 'Normal', reason: 'Metrics', message })
    }
    return new PodCounters({ onFinding, onProblem, now })
  }
}
