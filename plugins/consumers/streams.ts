/*
 * A stream that closes and does not return shows that a consumer has died. An open stream confirms nothing, because a
 * frozen process or a proxy can keep it open (docs/decisions/0175).
 */
import { FairLimit } from '../fairness/fair-limit.ts'
import type { AgedReport } from './reports.ts'

/** The streams of some consumers on one node, by their `streamKey`. */
export interface StreamList {
  open: string[]
  /** With `isLost`, the client has closed its last stream, and has not returned to this node in time. */
  ended: Array<{ key: string, ageMs: number, isLost: boolean }>
}

interface Ending {
  tenants: number[]
  owner: string
  endedAt: number
  isCut: boolean
}

/** The time for a consumer to return. The client libraries make an attempt between six and seven seconds. */
const graceMs = 8000

/** A proxy can cut thousands of streams at once. The node needs up to this time to take one consumer back. */
const reconnectMs = 15

/** A report that a process has sent just before its end can arrive this much later. */
const lastReportMs = 2000

/** Longer than the time for which a silent consumer is listed. */
const keepMs = 30 * 60_000

/** The id is never listed, and counts only for one identity. So a caller cannot speak for another one's consumer. */
export function streamKey (tenant: number, identity: string | null, consumerId: string): string {
  return `${tenant} ${consumerId} ${identity ?? ''}`
}

/** The open and the recently ended streams of the consumers of this node. */
export class Streams {
  /** The limit for streams bounds this map. */
  readonly #open = new Map<string, { tenants: number[], count: number }>()
  /** The oldest comes first. */
  readonly #ended = new Map<string, Ending>()
  readonly #places: FairLimit
  readonly #now: () => number
  /** The last period in which consumers whose streams were cut can be waiting for each other. */
  readonly #rush = { from: 0, until: 0 }

  /** @param now a monotonic clock, in milliseconds */
  constructor (endedMax: number, now = () => performance.now()) {
    this.#places = new FairLimit(endedMax)
    this.#now = now
  }

  /**
   * @param tenants ids from the top level down to the tenant of the consumer
   * @returns the function to call at the end. `isCut` is false if a healthy consumer can need long to return.
   */
  add (key: string, tenants: number[], owner: string): (isCut: boolean) => void {
    const open = this.#open.get(key) ?? { tenants, count: 0 }
    open.count++
    this.#open.set(key, open)
    this.#forget(key)
    return (isCut) => {
      open.count--
      if (open.count === 0) this.#end(key, { tenants, owner, endedAt: this.#now(), isCut })
    }
  }

  /** @param tenant id of a tenant, which includes its descendants. 0 selects all tenants. */
  list (tenant: number): StreamList {
    this.#prune()
    const now = this.#now()
    const isSelected = ({ tenants }: Pick<Ending, 'tenants'>): boolean => tenant === 0 || tenants.includes(tenant)
    // No time to return runs out during a rush.
    const lostBefore = (now < this.#rush.until ? this.#rush.from : now) - graceMs
    const list: StreamList = { open: [], ended: [] }
    for (const [key, open] of this.#open) {
      if (isSelected(open)) list.open.push(key)
    }
    for (const [key, ending] of this.#ended) {
      const isLost = ending.isCut && ending.endedAt < lostBefore
      if (isSelected(ending)) list.ended.push({ key, ageMs: Math.round(now - ending.endedAt), isLost })
    }
    return list
  }

  #end (key: string, ending: Ending): void {
    this.#open.delete(key)
    if (ending.isCut) this.#extendRush(ending.endedAt)
    this.#prune()
    if (!this.#places.hasRoom(ending.owner)) return
    this.#places.add(ending.owner)
    this.#ended.set(key, ending)
  }

  #extendRush (now: number): void {
    const rush = this.#rush
    if (now > rush.until) rush.from = rush.until = now
    rush.until = Math.min(rush.until + reconnectMs, now + this.#places.max * reconnectMs)
  }

  #prune (): void {
    for (const [key, { endedAt }] of this.#ended) {
      if (endedAt > this.#now() - keepMs) return
      this.#forget(key)
    }
  }

  #forget (key: string): void {
    const ending = this.#ended.get(key)
    if (ending !== undefined) this.#places.remove(ending.owner)
    this.#ended.delete(key)
  }
}

/**
 * Sets `lostMs` in the reports of consumers that have lost their last stream, and have not reported since.
 *
 * @param lists of all nodes. A consumer may have moved to any of them.
 */
export function markLost (reports: AgedReport[], lists: StreamList[]): void {
  const oldestFirst = lists.flatMap(({ ended }) => ended).sort((a, b) => b.ageMs - a.ageMs)
  const newest = new Map(oldestFirst.map((ending) => [ending.key, ending]))
  for (const { open } of lists) {
    for (const key of open) newest.delete(key)
  }
  for (const report of reports) {
    const ending = newest.get(report.streamKey ?? '')
    if (ending?.isLost !== true || report.stopped) continue
    if (report.ageMs > ending.ageMs - lastReportMs) report.lostMs = ending.ageMs - graceMs
  }
}
