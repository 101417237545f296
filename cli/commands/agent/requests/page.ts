import { caddyCounters, CaddyTable } from './caddy-table.ts'
import { caddyFamily, families, outcomeOf, pathLabels, type Family } from './families.ts'
import type { ProbePaths } from './probe-paths.ts'
import { isNearer, parts, SeriesTable, type Part, type Series } from './series-table.ts'
import type { Sample, SampleSink } from './text-format.ts'

/** The request counters of one page. */
export interface Reading {
  /** Undefined if the page has no known metric with a status. */
  family: Family | undefined
  /** Without probes and scrapes. */
  series: Map<number, Series>
  /** The time at which the counters have started, in seconds since 1970. */
  startTime: number | undefined
  hasPaths: boolean
  /** Longer requests are slow. Infinity without buckets. */
  limitSeconds: number
  /** A known metric that has no samples yet. */
  declared: string | undefined
  /** A known metric whose samples have no status. */
  withoutStatus: string | undefined
}

interface Metric {
  table: SeriesTable | CaddyTable
  hasStatus: boolean
  hasPaths: boolean
}

/** Caddy starts new counters with each configuration. */
const startTimes = [
  'process_start_time_seconds', 'caddy_config_last_reload_success_timestamp_seconds',
]

const bucketLimit = /[{,]le="([^"]*)"/

/** Separates the keys of a family's second metric from those of its first. */
const durationKeys = 2 ** 20

const samples = new Map<string, { metric: string, part: Part, unitSeconds: number | undefined }>()
for (const { name, durations = name, unitSeconds } of families) {
  for (const metric of [name, durations]) {
    const isCounter = metric.endsWith('_total')
    for (const part of parts.filter((part) => isCounter === (part === ''))) {
      samples.set(metric + part, { metric, part, unitSeconds })
    }
  }
}

/** Collects the samples about requests from one page. */
export class Page implements SampleSink {
  readonly #probePaths: ProbePaths
  readonly #metrics = new Map<string, Metric>()
  readonly #caddy = new CaddyTable()
  #startTime: number | undefined
  #declared: string | undefined

  constructor (probePaths: ProbePaths) {
    this.#probePaths = probePaths
  }

  wants (name: string, line: string): boolean {
    const known = samples.get(name)
    if (known === undefined) return startTimes.includes(name) || caddyCounters.includes(name)
    if (known.part !== '_bucket') return true
    // Most lines of a large page are buckets that are not needed.
    const seconds = Number(bucketLimit.exec(line)?.[1]) * (known.unitSeconds ?? 1)
    const nearest = this.#metrics.get(known.metric)?.table.limitSeconds ?? Infinity
    return !Number.isFinite(seconds) || !isNearer(nearest, seconds)
  }

  declare (name: string): void {
    // OpenMetrics declares a counter without its suffix.
    const names = [name, `${name}_total`]
    this.#declared ??= families.find((family) => names.includes(family.name))?.name
  }

  add (sample: Sample): void {
    const { name, labels, value } = sample
    if (!(value >= 0 && value <= Number.MAX_SAFE_INTEGER)) return
    const known = samples.get(name)
    if (known !== undefined) {
      const metric = this.#metricOf(known.metric, known.unitSeconds)
      const outcome = outcomeOf(labels)
      metric.hasStatus ||= outcome !== undefined
      if (this.#isProbe(metric, labels)) return
      metric.table.add(known.part, labels, value, outcome ?? 'served')
    } else if (startTimes.includes(name)) {
      this.#startTime = Math.max(this.#startTime ?? 0, value)
    } else {
      this.#metricOf(caddyFamily.name).hasStatus = true
      this.#caddy.addCounter(sample)
    }
  }

  reading (): Reading {
    const family = families.find(({ name }) => this.#metrics.get(name)?.hasStatus)
    const counter = this.#metrics.get(family?.name ?? '')
    const durations = this.#metrics.get(family?.durations ?? '')
    const series = counter?.table.series() ?? new Map<number, Series>()
    for (const [key, one] of durations?.table.series() ?? []) {
      series.set(durationKeys + key, { ...one, outcome: undefined })
    }
    return {
      family,
      series,
      startTime: this.#startTime,
      hasPaths: counter?.hasPaths === true,
      limitSeconds: (durations ?? counter)?.table.limitSeconds ?? Infinity,
      declared: this.#declared,
      withoutStatus: family === undefined ? [...this.#metrics.keys()][0] : undefined,
    }
  }

  #isProbe (metric: Metric, labels: Map<string, string>): boolean {
    if (metric.table === this.#caddy) return false
    return pathLabels.some((name) => {
      const path = labels.get(name)
      metric.hasPaths ||= path !== undefined
      return path !== undefined && this.#probePaths.has(path)
    })
  }

  #metricOf (name: string, unitSeconds?: number): Metric {
    let metric = this.#metrics.get(name)
    if (metric === undefined) {
      const table = name === caddyFamily.name ? this.#caddy : new SeriesTable(unitSeconds)
      this.#metrics.set(name, metric = { table, hasStatus: false, hasPaths: false })
    }
    return metric
  }
}
