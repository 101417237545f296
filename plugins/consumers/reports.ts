import type { ConsumerReport } from '../../model/consumer.ts'
import { refusedParts } from '../../model/trial.ts'
import { Problem } from '../../model/problem.ts'

export interface Report extends ConsumerReport {
  /** Tenant ids from the top level down to the tenant of the consumer. */
  tenants: number[]
  identity?: string
  /** Absent unless the caller has a token with an id. */
  tokenId?: string
  /** See `processKey`. Absent if the consumer sends no id. */
  streamKey?: string
  /** The consumer has ended. The report stays, because it replaces earlier reports on other nodes. */
  stopped?: true
  /** The consumer has ended because of an error. `rejected` has the reason. */
  failed?: true
  /** The time until the next report. */
  intervalSeconds: number
  /** The first revision that the consumer has rejected since it applied `revision`. */
  firstRejected?: number
}

/** A report as nodes exchange it. An age needs no synchronized clocks. */
export interface AgedReport extends Report {
  ageMs: number
  /** The credentials of the report can no longer read the tenant. */
  revoked?: true
  /** The consumer has lost its stream. The time to open another one has ended this long ago. */
  lostMs?: number
}

/** A tenant that lacks a report, and the time until its consumer has reported again. */
export interface Gap {
  tenant: number
  remainingMs: number
}

interface Entry {
  report: Report
  receivedAt: number
  places: number
  /** Returns true while the credentials of the report can read the tenant. */
  isAuthorized: () => boolean
}

/** The reports of one owner, or the anonymous reports of one tenant. The oldest report comes first. */
interface Portion {
  entries: Map<string, Entry>
  places: number
}

/** The interval grows with the number of consumers, so that a node gets about this many periodic reports. */
const reportsPerSecond = 200
const intervalSecondsMin = 5

/** Anyone can wait for a handshake, so a rush raises the interval only to this time. */
const rushSecondsMax = 90
const arrivalsPerSecond = 50

/** A consumer is silent after it has missed this many reports. */
export const missedReportsMax = 3

/** A silent consumer is listed for this time. */
const silentMs = 15 * 60_000

/** A consumer that has failed or lost its access is listed for this time. */
const brokenMs = 60 * 60_000

/** While there is room and no caller asks for a list, old reports are removed at this interval. */
const pruneMs = 60_000

/** A report needs one place for each started block of this size. */
const placeBytes = 2048

/** The client libraries repeat a refused report within half of this time. */
const refusedMs = 65_000

/** Returns the time since the consumer has missed too many reports or has lost its stream, or else 0. */
export function silenceMsOf ({ ageMs, intervalSeconds, lostMs = 0 }: AgedReport): number {
  return Math.max(lostMs, ageMs - missedReportsMax * intervalSeconds * 1000)
}

export function placesOf (report: Report): number {
  return Math.ceil(Buffer.byteLength(JSON.stringify(report)) / placeBytes)
}

export function isSilent (report: AgedReport): boolean {
  return report.revoked === true || silenceMsOf(report) > 0
}

/** The identity and the token are part of the key, so that a caller cannot replace the reports of another one. */
export function keyOf ({ tenants, identity, tokenId, name, instance }: Report): string {
  return JSON.stringify([tenants.at(-1), identity, tokenId, name, instance])
}

/**
 * The newest report that this node has received from each consumer. If the table is full, a new report displaces
 * reports of the largest portion, so no caller can keep another one out.
 */
export class Reports {
  readonly #portions = new Map<string | number, Portion>()
  /** By the id of each tenant that lacks a report: its path, and the time until which this matters. */
  readonly #incomplete = new Map<number, { tenants: number[], until: number }>()
  readonly #placesMax: number
  readonly #now: () => number
  #places = 0
  #prunedAt = -Infinity

  /** @param now a monotonic clock, in milliseconds */
  constructor (placesMax: number, now = () => performance.now()) {
    this.#placesMax = placesMax
    this.#now = now
  }

  /** The interval at which consumers should report. */
  get intervalSeconds (): number {
    return this.intervalSecondsWith(0)
  }

  /**
   * The second report of a replica costs a handshake, so it should follow the rush in which the replica has arrived.
   *
   * @param arriving the number of replicas that wait for a handshake, or catch up
   */
  intervalSecondsWith (arriving: number): number {
    const inRush = Math.min(rushSecondsMax, arriving / arrivalsPerSecond)
    return Math.ceil(Math.max(intervalSecondsMin, this.#places / reportsPerSecond, inRush))
  }

  /**
   * @param isAuthorized returns true while the credentials of the report can read the tenant
   * @param root the identity for whose portion the report counts
   * @throws Problem TOO_MANY_READERS
   */
  add (report: Report, isAuthorized: () => boolean, root = report.identity): void {
    const key = keyOf(report)
    const owner = root ?? report.tenants.at(-1)!
    const places = placesOf(report)
    const growth = (): number => places - (this.#portions.get(owner)?.entries.get(key)?.places ?? 0)
    const isFull = (): boolean => this.#places + growth() > this.#placesMax
    if (isFull() || this.#now() - this.#prunedAt > pruneMs) this.#prune(isFull())
    while (isFull()) {
      if (!this.#displace((this.#portions.get(owner)?.places ?? 0) + growth())) this.refuse(report)
    }
    const portion = this.#portions.get(owner) ?? { entries: new Map(), places: 0 }
    const previous = portion.entries.get(key)
    const entry = { report: withFirstRejected(report, previous?.report), receivedAt: this.#now(), places, isAuthorized }
    this.#remove(portion, key)
    portion.entries.set(key, entry)
    portion.places += places
    this.#places += places
    this.#portions.set(owner, portion)
  }

  /** @throws Problem TOO_MANY_READERS, and makes the lists of the tenant incomplete */
  refuse (report: Report): never {
    this.markIncomplete(report)
    throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_CONSUMERS_MAX', limit: this.#placesMax })
  }

  /** Notes that a running consumer is unknown until its next report. */
  markIncomplete ({ tenants }: Report): void {
    const until = this.#now() + Math.max(refusedMs, 2 * this.intervalSeconds * 1000)
    this.#incomplete.set(tenants.at(-1)!, { tenants, until })
  }

  /** @param tenant id of a tenant, which includes its descendants. 0 selects all tenants. */
  list (tenant: number): AgedReport[] {
    this.#prune(false)
    const now = this.#now()
    const found: AgedReport[] = []
    for (const { entries } of this.#portions.values()) {
      for (const { report, receivedAt, isAuthorized } of entries.values()) {
        if (tenant !== 0 && !report.tenants.includes(tenant)) continue
        // With the spread first, V8 would create a hidden class for each copy.
        const aged: AgedReport = { ageMs: Math.round(now - receivedAt), ...report }
        if (!isAuthorized()) aged.revoked = true
        found.push(aged)
      }
    }
    return found
  }

  /**
   * Returns the tenants for which `list` can lack a report that found no room.
   *
   * @param tenant id of a tenant, which includes its descendants. 0 selects all tenants.
   */
  gaps (tenant: number): Gap[] {
    const now = this.#now()
    return [...this.#incomplete]
      .filter(([, { tenants, until }]) => until > now && (tenant === 0 || tenants.includes(tenant)))
      .map(([id, { until }]) => ({ tenant: id, remainingMs: until - now }))
  }

  /** Removes the oldest report of the largest portion, if that portion has more than the given number of places. */
  #displace (places: number): boolean {
    let largest: Portion | undefined
    for (const portion of this.#portions.values()) {
      if (portion.places > (largest?.places ?? places)) largest = portion
    }
    if (largest === undefined) return false
    const [key, { report }] = largest.entries.entries().next().value!
    this.markIncomplete(report)
    this.#remove(largest, key)
    return true
  }

  #remove (portion: Portion, key: string): void {
    const places = portion.entries.get(key)?.places ?? 0
    portion.entries.delete(key)
    portion.places -= places
    this.#places -= places
  }

  /** Forgets consumers that no longer report after some time, or at once if room is needed. At most once a second. */
  #prune (needsRoom: boolean): void {
    const now = this.#now()
    if (now - this.#prunedAt < 1000) return
    this.#prunedAt = now
    for (const [owner, portion] of this.#portions) {
      for (const [key, entry] of portion.entries) {
        if (isObsolete(entry, now, needsRoom)) this.#remove(portion, key)
      }
      if (portion.entries.size === 0) this.#portions.delete(owner)
    }
    for (const [id, { until }] of this.#incomplete) {
      if (until <= now) this.#incomplete.delete(id)
    }
  }
}

function isObsolete ({ report, receivedAt, isAuthorized }: Entry, now: number, needsRoom: boolean): boolean {
  const ageMs = now - receivedAt
  const overdueMs = ageMs - missedReportsMax * report.intervalSeconds * 1000
  if (report.failed) return ageMs > brokenMs
  if (report.stopped) return needsRoom || overdueMs > silentMs
  if (!isAuthorized()) return needsRoom || ageMs > brokenMs
  return overdueMs > (needsRoom ? 0 : silentMs)
}

/** A consumer rejects each state that contains a bad value. Only the first rejection points to the cause. */
export function withFirstRejected (report: Report, previous: Report | undefined): Report {
  if (report.rejected === undefined || refusedParts(report).length > 0) return report
  const continues = previous?.revision === report.revision
  return { ...report, firstRejected: (continues ? previous.firstRejected : undefined) ?? report.rejected.revision }
}

/** The rejection of a trial says nothing about committed values. */
export function withoutRefusal<Given extends Report> (report: Given): Given {
  if (refusedParts(report).length === 0) return report
  const { rejected, ...rest } = report
  return rest as Given
}
