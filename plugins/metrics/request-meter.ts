import { performance } from 'node:perf_hooks'
import type { Metric, Registry } from 'prom-client'

/**
 * Upper bounds of the histogram buckets, in seconds. A read from memory takes 0.25 ms, a write with fsync a few
 * milliseconds.
 */
const bounds = [0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

interface Value {
  labels: Record<string, string | number>
  value: number
  metricName?: string
}

/** Counts the requests of one route. It runs for every request, so it only updates numbers. */
export class RouteMeter {
  readonly method: string
  readonly route: string
  readonly #labels: { method: string, route: string }
  readonly #statuses = new Map<number, number>()
  readonly #buckets = new Float64Array(bounds.length + 1)
  #seconds = 0

  constructor (method: string, route: string) {
    this.method = method
    this.route = route
    this.#labels = { method, route }
  }

  /** Counts and times a response. `start` is a `performance.now()` time. */
  add (status: number, start: number): void {
    this.count(status)
    this.time((performance.now() - start) / 1000)
  }

  count (status: number): void {
    this.#statuses.set(status, (this.#statuses.get(status) ?? 0) + 1)
  }

  time (seconds: number): void {
    let bucket = 0
    while (bucket < bounds.length && seconds > bounds[bucket]!) bucket++
    this.#buckets[bucket]! += 1
    this.#seconds += seconds
  }

  counts (): Value[] {
    return [...this.#statuses].map(([status, value]) => ({ labels: { ...this.#labels, status }, value }))
  }

  durations (name: string): Value[] {
    let below = 0
    const buckets = Array.from(this.#buckets, (value, index) => {
      below += value
      return { labels: { ...this.#labels, le: bounds[index] ?? '+Inf' }, value: below, metricName: `${name}_bucket` }
    })
    if (below === 0) return []
    return [
      ...buckets,
      { labels: this.#labels, value: this.#seconds, metricName: `${name}_sum` },
      { labels: this.#labels, value: below, metricName: `${name}_count` },
    ]
  }
}

/**
 * Registers the meters of all routes as metrics. This is faster than the counters and histograms of prom-client, which
 * look up their labels for each observation (1 µs per request).
 */
export function registerMeters (registry: Registry, meters: Iterable<RouteMeter>): void {
  const duration = 'changewell_http_request_duration_seconds'
  const metric = (name: string, type: string, help: string, values: (meter: RouteMeter) => Value[]) =>
    registry.registerMetric({
      name,
      get: async () => ({ name, help, type, values: [...meters].flatMap(values) }),
      reset: () => {},
    } as unknown as Metric)
  metric('changewell_http_requests_total', 'counter', 'HTTP requests by route and status', (meter) => meter.counts())
  metric(duration, 'histogram', 'Duration of HTTP requests, except long polls and streams',
    (meter) => meter.durations(duration))
}
