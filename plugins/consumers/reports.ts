import type { ConsumerReport } from '../../model/consumer.ts'
import { Problem } from '../../model/problem.ts'

export interface Report extends ConsumerReport {
  /** Tenant ids from the top level down to the tenant of the consumer. */
  tenants: number[]
  identity?: string
  /** The consumer has ended. The report stays, because it replaces earlier reports on other nodes. */
  stopped?: true
  /** The time until the next report. */
  intervalSeconds: number
}

/** A report as nodes exchange it. An age needs no synchronized clocks. */
export interface AgedReport extends Report {
  ageMs: number
}

/** The interval grows with the number of consumers, so that a node gets about this many periodic reports. */
const reportsPerSecond = 200
const intervalSecondsMin = 5

/** A consumer is silent after it has missed this many reports. */
const missedReportsMax = 3

/** A silent consumer is listed for this time. */
const silentMs = 15 * 60_000

/** Returns true if the consumer has stopped reporting. */
export function isSilent ({ ageMs, intervalSeconds }: AgedReport): boolean {
  return ageMs > missedReportsMax * intervalSeconds * 1000
}

/** The identity is part of the key, so that a caller cannot replace the reports of another one. */
export function keyOf ({ tenants, identity, name, instance }: Report): string {
  return JSON.stringify([tenants.at(-1), identity, name, instance])
}

/** The newest report that this node has received from each consumer. */
export class Reports {
  readonly #reports = new Map<string, { report: Report, receivedAt: number }>()
  readonly #sizeMax: number
  readonly #now: () => number
  #prunedAt = -Infinity

  /** @param now a monotonic clock, in milliseconds */
  constructor (sizeMax: number, now = () => performance.now()) {
    this.#sizeMax = sizeMax
    this.#now = now
  }

  /** The interval at which consumers should report. */
  get intervalSeconds (): number {
    return Math.max(intervalSecondsMin, Math.ceil(this.#reports.size / reportsPerSecond))
  }

  /** @throws Problem TOO_MANY_READERS */
  add (report: Report): void {
    const key = keyOf(report)
    const isFull = (): boolean => this.#reports.size >= this.#sizeMax && !this.#reports.has(key)
    this.#prune(isFull())
    if (isFull()) throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_CONSUMERS_MAX', limit: this.#sizeMax })
    this.#reports.set(key, { report, receivedAt: this.#now() })
  }

  /** @param tenant id of a tenant, which includes its descendants. 0 selects all tenants. */
  list (tenant: number): AgedReport[] {
    this.#prune(false)
    const now = this.#now()
    const found = [...this.#reports.values()].filter(({ report }) => tenant === 0 || report.tenants.includes(tenant))
    return found.map(({ report, receivedAt }) => ({ ...report, ageMs: Math.round(now - receivedAt) }))
  }

  /** Forgets silent consumers after some time, or at once if room is needed. Runs at most once a second. */
  #prune (needsRoom: boolean): void {
    const now = this.#now()
    if (now - this.#prunedAt < 1000) return
    this.#prunedAt = now
    for (const [key, { report, receivedAt }] of this.#reports) {
      const overdueMs = now - receivedAt - missedReportsMax * report.intervalSeconds * 1000
      if (needsRoom ? overdueMs > 0 || report.stopped === true : overdueMs > silentMs) this.#reports.delete(key)
    }
  }
}
