import { auditRecordsMax, type AuditRecord } from '../../model/access.ts'

/** A full log drops the records of a caller that has more than this many, before it drops those of others. */
const protectedRecords = auditRecordsMax / 10

/** The ids of the audit records, and the callers for which they count (docs/decisions/0148). */
export class AuditIndex {
  /** The id of the newest record, or 0. */
  lastId = 0
  /** Oldest first, like the sets of `#byOwner`. */
  readonly #owners = new Map<number, string>()
  readonly #byOwner = new Map<string, Set<number>>()

  /** @param record must be newer than all others */
  add ({ id, action, identity, root }: AuditRecord): void {
    // Callers can cause these records, so they must not count with the other records of the cluster.
    const owner = action === 'token-expire' ? action : root ?? identity ?? ''
    this.lastId = id
    this.#owners.set(id, owner)
    this.#byOwner.set(owner, (this.#byOwner.get(owner) ?? new Set<number>()).add(id))
  }

  delete (id: number): void {
    const owner = this.#owners.get(id)
    if (owner === undefined) return
    const ids = this.#byOwner.get(owner)!
    ids.delete(id)
    if (ids.size === 0) this.#byOwner.delete(owner)
    this.#owners.delete(id)
  }

  /** Returns the ids of the records that must make room for this many new ones. */
  displacedBy (count: number): number[] {
    const excess = this.#owners.size + count - auditRecordsMax
    if (excess <= 0) return []
    const displaced: number[] = []
    for (const id of this.#largestPortion() ?? this.#owners.keys()) {
      displaced.push(id)
      if (displaced.length === excess) break
    }
    return displaced
  }

  /** Returns null if no share is large. The order of the owners differs between nodes, so names decide a tie. */
  #largestPortion (): Set<number> | null {
    const large: Array<{ owner: string, ids: Set<number> }> = []
    for (const [owner, ids] of this.#byOwner) if (ids.size > protectedRecords) large.push({ owner, ids })
    large.sort((a, b) => b.ids.size - a.ids.size || (a.owner < b.owner ? -1 : 1))
    return large[0]?.ids ?? null
  }
}
