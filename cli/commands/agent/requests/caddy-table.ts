/*
 * Caddy counts a request once for each handler that it passes. See its file
 * modules/caddyhttp/metrics.go.
 */
import { ownText } from '../../../../lib/own-memory.ts'
import type { Outcome } from './families.ts'
import { SeriesTable, type Part, type Series } from './series-table.ts'
import type { Sample } from './text-format.ts'

export const caddyCounters = ['caddy_http_requests_total', 'caddy_http_request_errors_total']

/** A request ends in at most one of these handlers, so their counts can be added. */
const finalHandlers = ['reverse_proxy', 'file_server', 'static_response', 'error']

/** The errors of these handlers are nearly always 401 or 404. */
const refusingHandlers = ['file_server', 'authentication']

const handlersMax = 32
const nameLengthMax = 100

interface Totals {
  requests: number
  errors: number
  withStatus: number
}

/** Takes, for each status, the handler that has seen the most requests. */
export class CaddyTable {
  readonly #tables = new Map<string, SeriesTable>()
  readonly #totals = new Map<string, Totals>()

  get limitSeconds (): number {
    return Math.min(...[...this.#tables.values()].map((table) => table.limitSeconds))
  }

  add (part: Part, labels: Map<string, string>, value: number, outcome: Outcome): void {
    const handler = handlerOf(labels)
    const totals = this.#totalsOf(handler)
    if (totals === undefined) return
    if (part === '_count') totals.withStatus += value
    const group = finalHandlers.includes(handler) ? 'final' : handler
    if (!this.#tables.has(group)) this.#tables.set(group, new SeriesTable())
    labels.delete('handler')
    this.#tables.get(group)!.add(part, labels, value, outcome)
  }

  /** Takes a sample of `caddyCounters`. */
  addCounter ({ name, labels, value }: Sample): void {
    const totals = this.#totalsOf(handlerOf(labels))
    if (totals !== undefined) totals[name.includes('errors') ? 'errors' : 'requests'] += value
  }

  series (): Map<number, Series> {
    const largest = this.#errorsWithoutStatus()
    for (const table of this.#tables.values()) {
      for (const [key, series] of table.series()) {
        if (series.count > (largest.get(key)?.count ?? 0)) largest.set(key, series)
      }
    }
    return largest
  }

  /** Old versions leave the errors of handlers, such as 502, out of the histogram. */
  #errorsWithoutStatus (): Map<number, Series> {
    let all = 0
    let final = 0
    let refused = 0
    for (const [handler, { requests, errors, withStatus }] of this.#totals) {
      // The three counters are not read at the same moment, so they can differ a little.
      if (requests - withStatus <= errors / 2) continue
      all = Math.max(all, errors)
      if (finalHandlers.includes(handler)) final += errors
      if (refusingHandlers.includes(handler)) refused += errors
    }
    const counts = [['refused', refused], ['failed', Math.max(all, final) - refused]] as const
    const series = new Map<number, Series>()
    for (const [i, [outcome, count]] of counts.entries()) {
      const durations = { slow: 0, seconds: 0, longestSeconds: 0 }
      if (count >= 1) series.set(-1 - i, { outcome, count: Math.floor(count), ...durations })
    }
    return series
  }

  #totalsOf (handler: string): Totals | undefined {
    if (handler === 'metrics') return undefined
    if (!this.#totals.has(handler) && this.#totals.size < handlersMax) {
      this.#totals.set(ownText(handler), { requests: 0, errors: 0, withStatus: 0 })
    }
    return this.#totals.get(handler)
  }
}

function handlerOf (labels: Map<string, string>): string {
  return (labels.get('handler') ?? '').slice(0, nameLengthMax)
}
