import type { Database } from '../../storage/database/database.ts'
import { readU64 } from '../../lib/binary.ts'
import type { TenantLimits } from '../../model/types.ts'
import { decodeChange, timestampOf } from '../../storage/rows/change.ts'
import { changeRange } from '../../storage/rows/keys.ts'
import { dayMs } from './history-limits.ts'

/** Number of changes to read in one step. */
const changesPerStep = 1000

/** How much of the history of a tenant exceeds its limits. */
interface Excess {
  changes: number
  bytes: number
  /** Changes before this time exceed the age limit. Milliseconds since 1970. */
  oldest: number
}

/**
 * Finds changes that exceed the history limits of their tenant. Reads the changes of all tenants in order, and keeps
 * its position between calls.
 */
export class TenantHistoryLimits {
  readonly #database: Database
  /**
   * For each tenant with limits, by tenant id: its oldest remaining change. The timestamp is -Infinity if it is
   * unknown.
   */
  readonly #remaining = new Map<number, { revision: number, timestamp: number }>()

  constructor (database: Database) {
    this.#database = database
  }

  /** Starts again at the beginning of the history. Call this method if the deletion of the found changes failed. */
  reset (): void {
    this.#remaining.clear()
  }

  /**
   * Reads the next part of the history and returns the revisions to delete. Returns null if all tenants are within
   * their limits.
   *
   * @param now milliseconds since 1970
   */
  async next (now: number): Promise<number[] | null> {
    const { store, firstRevision, revision: last } = this.#database
    const exceeded = this.#findExceeded(now)
    if (exceeded.size === 0) return null
    const startOf = (id: number): number => Math.max(firstRevision, this.#remaining.get(id)?.revision ?? 0)
    const start = Math.min(...[...exceeded.keys()].map(startOf))
    if (start > last) return null
    const found: number[] = []
    const kept = new Map<number, { revision: number, timestamp: number }>()
    let [count, end] = [0, last]
    for await (const { key, value } of store.scan('changes', changeRange(start, last + 1), { limit: changesPerStep })) {
      const change = decodeChange(readU64(key, 0), value)
      const timestamp = timestampOf(change)
      const limited = change.scope.tenants.filter((id) => exceeded.has(id))
      const isExcess = limited.some((id) => {
        const { changes, bytes, oldest } = exceeded.get(id)!
        return changes > 0 || bytes > 0 || timestamp < oldest
      })
      for (const id of limited) {
        const excess = exceeded.get(id)!
        if (isExcess) {
          excess.changes--
          excess.bytes -= value.length
        } else if (!kept.has(id)) kept.set(id, { revision: change.revision, timestamp })
      }
      if (isExcess) found.push(change.revision)
      if (++count === changesPerStep) end = change.revision
    }
    for (const id of exceeded.keys()) {
      if (startOf(id) <= end) this.#remaining.set(id, kept.get(id) ?? { revision: end + 1, timestamp: -Infinity })
    }
    return found
  }

  #findExceeded (now: number): Map<number, Excess> {
    const { settings, usage } = this.#database
    const exceeded = new Map<number, Excess>()
    for (const limits of settings.tenants) {
      const { historyDays, historyChanges = Infinity, historyBytes = Infinity } = limits
      const id = this.#idOf(limits)
      const total = usage.total(id)
      const excess = {
        changes: total.historyChanges - historyChanges,
        bytes: total.historyBytes - historyBytes,
        oldest: historyDays === undefined ? -Infinity : now - historyDays * dayMs,
      }
      const isOld = (this.#remaining.get(id)?.timestamp ?? -Infinity) < excess.oldest
      const isExceeded = excess.changes > 0 || excess.bytes > 0 || isOld
      if (id !== 0 && total.historyChanges > 0 && isExceeded) exceeded.set(id, excess)
    }
    return exceeded
  }

  /**
   * Returns 0 if the tenant does not exist. Also accepts the id of a deleted tenant, because its history still exists.
   */
  #idOf ({ tenant }: TenantLimits): number {
    return this.#database.catalog.tenant(tenant)?.id ?? (/^[0-9]+$/.test(tenant) ? Number(tenant) : 0)
  }
}
