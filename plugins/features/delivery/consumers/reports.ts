import type { ConsumerReport, EndCause } from '../../../../model/consumer.ts'
import { refusedParts } from '../../../../model/trial.ts'
import { Problem } from '../../../../model/problem.ts'
import { GroupSizes } from './group-sizes.ts'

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
  /** Only with `stopped`. */
  endedBy?: EndCause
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

/** An identity, or the id of a tenant for its anonymous reports. */
type Owner = string | number

/** The reports of one owner. The oldest report comes first. */
interface Portion {
  owner: Owner
  entries: Map<string, Entry>
  /** The places by the id of the tenant. */
  tenants: GroupSizes<number>
}

/** The interval grows with the number of consumers. Groups of equal size together send this many periodic reports. */
const reportsPerSecond = 200
const intervalSecondsMin = 5

/** Anyone can wait for a handshake, so a rush raises the interval only to this time. */
const rushSecondsMax = 90
const arrivalsPerSecond = 50

/** A few consumers cannot prolong a rush, so they need not wait for its end. */
const arrivalsPerPlaceMax = 10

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
  readonly #portions = new Map<Owner, Portion>()
  /** The places of each portion. */
  readonly #owners = new GroupSizes<Owner>()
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

  /**
   * Returns the interval at which a consumer should report. Another tenant of its owner counts at most as much as its
   * own tenant, and another owner at most as much as its own owner. See docs/internals/consumers.md.
   *
   * @param root the identity for whose portion its reports count
   * @param arriving the size of the rush in which the consumer arrives. Its next report costs a handshake, so that
   * report should follow the rush.
   */
  intervalSecondsOf (tenant: number, root: string | undefined, arriving = 0): number {
    const tenants = this.#portions.get(root ?? tenant)?.tenants
    const inOwner = tenants?.cappedTotal(tenants.sizeOf(tenant) || 1) || 1
    const places = this.#owners.cappedTotal(inOwner)
    const rushSeconds = Math.min(arriving, places * arrivalsPerPlaceMax) / arrivalsPerSecond
    return Math.ceil(Math.max(intervalSecondsMin, places / reportsPerSecond, Math.min(rushSecondsMax, rushSeconds)))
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
      if (!this.#displace(this.#owners.sizeOf(owner) + growth())) this.refuse(report)
    }
    const portion = this.#portions.get(owner) ?? { owner, entries: new Map(), tenants: new GroupSizes() }
    const previous = portion.entries.get(key)
    const entry = { report: withFirstRejected(report, previous?.report), receivedAt: this.#now(), places, isAuthorized }
    this.#remove(portion, key)
    portion.entries.set(key, entry)
    this.#count(portion, report, places)
    this.#portions.set(owner, portion)
  }

  /** @throws Problem TOO_MANY_READERS, and makes the lists of the tenant incomplete */
  refuse (report: Report): never {
    this.markIncomplete(report)
    throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_CONSUMERS_MAX', limit: this.#placesMax })
  }

  /** Notes that a running consumer is unknown until its next report. */
  markIncomplete ({ tenants }: Report): void {
    const longestIntervalSeconds = Math.ceil(this.#places / reportsPerSecond)
    const until = this.#now() + Math.max(refusedMs, 2 * longestIntervalSeconds * 1000)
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
    let largestPlaces = places
    for (const portion of this.#portions.values()) {
      const size = this.#owners.sizeOf(portion.owner)
      if (size <= largestPlaces) continue
      largest = portion
      largestPlaces = size
    }
    if (largest === undefined) return false
    const [key, { report }] = largest.entries.entries().next().value!
    this.markIncomplete(report)
    this.#remove(largest, key)
    return true
  }

  #remove (portion: Portion, key: string): void {
    const entry = portion.entries.get(key)
    if (entry === undefined) return
    portion.entries.delete(key)
    this.#count(portion, entry.report, -entry.places)
  }

  #count (portion: Portion, { tenants }: Report, places: number): void {
    portion.tenants.add(tenants.at(-1)!, places)
    this.#owners.add(portion.owner, places)
    this.#places += places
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
