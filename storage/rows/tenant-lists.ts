import { readU64, writeU64 } from '../../lib/binary.ts'
import type { Range, Row, RowOperations } from './store.ts'
import type { Change, Scope } from './change.ts'
import { revisionOfKey, tenantListKey } from './keys.ts'

/** Revisions per row. One row per change would double the cost of the indexes. */
const revisionsPerRow = 32

/** Size of one change in a row: the offset from the first revision of the row, the tenant id and the collection id. */
const changeBytes = 17

/** Where a change belongs. `collection` is 0 for changes without a collection. */
export interface ListedChange {
  revision: number
  tenant: number
  collection: number
}

/** Returns the first revision of the row that lists a revision. */
export function firstListed (revision: number): number {
  return revision - revision % revisionsPerRow
}

/** The rows that list the revisions from `from` to `to`, excluding `to`. They can also list nearby revisions. */
export function tenantListRange (tenant: number, from: number, to: number): Range {
  const end = lastListed(Math.max(from, to - 1)) + 1
  return { start: tenantListKey(tenant, firstListed(from)), end: tenantListKey(tenant, end) }
}

/** Returns the last revision of the row that lists a revision. */
export function lastListed (revision: number): number {
  return firstListed(revision) + revisionsPerRow - 1
}

/** Returns the changes in a row, ordered by revision. */
export function decodeTenantList ({ key, value }: Row): ListedChange[] {
  const first = revisionOfKey(key)
  return Array.from({ length: value.length / changeBytes }, (_, at) => {
    const start = at * changeBytes
    return { revision: first + value[start]!, tenant: readU64(value, start + 1), collection: readU64(value, start + 9) }
  })
}

type Listed = Pick<Scope, 'tenants' | 'collection'> & { revision: number }

/**
 * Lists the changes of each tenant and its descendants. `store` also stores the last row, even if it is incomplete. The
 * stored rows therefore do not depend on how often it is called.
 */
export class TenantLists {
  /** The changes that the newest rows list. */
  #newest: Listed[]
  /** Tenants whose newest rows have changed and are not stored yet. */
  #changed: number[] = []
  /** Rows that `remove` has changed and that are not stored yet. */
  #shortened: Row[] = []

  /** @param newest the changes since `firstListed` of the current revision */
  constructor (newest: readonly Change[]) {
    this.#newest = newest.map(listed)
  }

  /** Appends new changes to the lists of their tenants. Adds a put for each row that becomes complete. */
  add (operations: RowOperations, changes: readonly Change[]): void {
    for (const change of changes) {
      if (this.#newest.length > 0 && this.#newest[0]!.revision < firstListed(change.revision)) {
        this.store(operations)
        this.#newest = []
      }
      this.#newest.push(listed(change))
      for (const tenant of change.scope.tenants) if (!this.#changed.includes(tenant)) this.#changed.push(tenant)
    }
  }

  /** Adds the newest rows, and the rows that `remove` has changed. */
  store (operations: RowOperations): void {
    for (const { key, value } of this.#shortened) {
      if (value.length === 0) operations.delete('history', key)
      else operations.put('history', key, value)
    }
    this.#shortened = []
    for (const tenant of this.#changed) {
      const first = firstListed(this.#newest[0]!.revision)
      operations.put('history', tenantListKey(tenant, first), this.#encode(tenant, first))
    }
    this.#changed = []
  }

  /**
   * Removes changes that are no longer in the history.
   *
   * @param rows all rows that list these changes
   */
  remove (revisions: ReadonlySet<number>, rows: readonly Row[]): void {
    this.#newest = this.#newest.filter(({ revision }) => !revisions.has(revision))
    for (const { key, value } of rows) {
      const first = revisionOfKey(key)
      const kept: Buffer[] = []
      for (let at = 0; at < value.length; at += changeBytes) {
        if (!revisions.has(first + value[at]!)) kept.push(value.subarray(at, at + changeBytes))
      }
      this.#shortened.push({ key, value: Buffer.concat(kept) })
    }
  }

  #encode (tenant: number, first: number): Buffer {
    const row = Buffer.allocUnsafe(this.#newest.length * changeBytes)
    let length = 0
    for (const { revision, tenants, collection } of this.#newest) {
      if (!tenants.includes(tenant)) continue
      row[length] = revision - first
      writeU64(row, tenants[tenants.length - 1]!, length + 1)
      writeU64(row, collection, length + 9)
      length += changeBytes
    }
    return row.subarray(0, length)
  }
}

function listed ({ revision, scope: { tenants, collection } }: Change): Listed {
  return { revision, tenants, collection }
}
