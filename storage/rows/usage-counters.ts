import type { RowOperations } from './store.ts'
import { usageKey } from './keys.ts'
import { encodeUsage, noUsage, type Usage, type UsageRow } from './usage.ts'

interface Addition {
  tenants: readonly number[]
  collection: number
  by: Usage
}

/**
 * Counts the data of each collection and tenant. Each command updates the counters, so they can include commands of a
 * batch that readers do not see yet. The counters include the history of deleted tenants and collections until this
 * history is trimmed.
 */
export class UsageCounters {
  /** Counters by tenant and collection id. Counters that are zero are removed. */
  readonly #collections = new Map<number, { tenants: readonly number[], counters: Map<number, Usage> }>()
  /** Sums by tenant id, including all descendants. The id 0 stands for the whole database. */
  readonly #totals = new Map<number, Usage>()
  /** Additions since the last call of `commit`. */
  readonly #added: Addition[] = []
  /** The sum of the newest additions to one collection. The counters include it only after a call of `mark`. */
  #open: Addition | null = null
  /** Counters that changed since the last call of `store`, as of the last call of `commit`. */
  readonly #changed = new Map<string, UsageRow>()

  constructor (rows: readonly UsageRow[]) {
    for (const { tenants, collection, usage } of rows) this.#add({ tenants, collection, by: usage }, 1)
  }

  /** Returns the usage of a tenant with all its descendants, or of the whole database if `tenant` is absent. */
  total (tenant = 0): Readonly<Usage> {
    this.mark()
    return this.#totals.get(tenant) ?? noUsage
  }

  /** Returns the usage of a collection. For collection 0, returns the usage of changes without a collection. */
  collection (tenant: number, collection: number): Readonly<Usage> {
    this.mark()
    return this.#collections.get(tenant)?.counters.get(collection) ?? noUsage
  }

  /** Returns all counters, in the form that the constructor accepts. */
  * rows (): Generator<UsageRow> {
    this.mark()
    for (const { tenants, counters } of this.#collections.values()) {
      for (const [collection, usage] of counters) yield { tenants, collection, usage }
    }
  }

  /**
   * Adds to the counters of a collection and of its tenants. Negative numbers subtract.
   *
   * @param tenants tenant ids from the top level down
   */
  add (tenants: readonly number[], collection: number, by: Readonly<Usage>): void {
    if (this.#open?.tenants !== tenants || this.#open.collection !== collection) this.mark()
    this.#open ??= { tenants, collection, by: { keys: 0, bytes: 0, historyChanges: 0, historyBytes: 0 } }
    addUsage(this.#open.by, by, 1)
  }

  /** Returns the number of additions since the last call of `commit`, for `rollbackTo` and `growthSince`. */
  mark (): number {
    if (this.#open !== null) {
      this.#added.push(this.#open)
      this.#add(this.#open, 1)
      this.#open = null
    }
    return this.#added.length
  }

  /** Undoes the newest additions until only the given number remains. */
  rollbackTo (additions: number): void {
    while (this.mark() > additions) this.#add(this.#added.pop()!, -1)
  }

  /** Ignores the first `additions` additions, and returns the sum of all later ones for each tenant. */
  growthSince (additions: number): Map<number, Readonly<Usage>> {
    const growth = new Map<number, Usage>()
    for (let at = additions; at < this.mark(); at++) {
      const { tenants, by } = this.#added[at]!
      for (const id of tenants) addTo(growth, id, by, 1)
    }
    return growth
  }

  /** Marks the end of a batch. `store` ignores all later additions. */
  commit (): void {
    this.mark()
    let last: Addition | null = null
    for (const addition of this.#added) {
      const { tenants, collection } = addition
      // Consecutive additions often have the same collection.
      if (last !== null && last.tenants === tenants && last.collection === collection) continue
      last = addition
      const tenant = lastOf(tenants)
      const usage = { ...this.collection(tenant, collection) }
      this.#changed.set(`${tenant} ${collection}`, { tenants, collection, usage })
    }
    this.#added.length = 0
  }

  /** Adds the rows of all collections that have changed since the last call. */
  store (operations: RowOperations): void {
    for (const { tenants, collection, usage } of this.#changed.values()) {
      const key = usageKey(lastOf(tenants), collection)
      if (isNothing(usage)) operations.delete('catalog', key)
      else operations.put('catalog', key, encodeUsage(tenants, usage))
    }
    this.#changed.clear()
  }

  #add ({ tenants, collection, by }: Addition, sign: 1 | -1): void {
    const tenant = lastOf(tenants)
    let collections = this.#collections.get(tenant)
    if (collections === undefined) this.#collections.set(tenant, collections = { tenants, counters: new Map() })
    addTo(collections.counters, collection, by, sign)
    if (collections.counters.size === 0) this.#collections.delete(tenant)
    addTo(this.#totals, 0, by, sign)
    for (const id of tenants) addTo(this.#totals, id, by, sign)
  }
}

/** Returns the id of the tenant to which the data belongs, or 0 for changes without a tenant. */
function lastOf (tenants: readonly number[]): number {
  return tenants.length === 0 ? 0 : tenants[tenants.length - 1]!
}

function addTo (counters: Map<number, Usage>, id: number, by: Readonly<Usage>, sign: 1 | -1): void {
  let sum = counters.get(id)
  if (sum === undefined) counters.set(id, sum = { keys: 0, bytes: 0, historyChanges: 0, historyBytes: 0 })
  addUsage(sum, by, sign)
  if (isNothing(sum)) counters.delete(id)
}

function addUsage (sum: Usage, by: Readonly<Usage>, sign: 1 | -1): void {
  sum.keys += sign * by.keys
  sum.bytes += sign * by.bytes
  sum.historyChanges += sign * by.historyChanges
  sum.historyBytes += sign * by.historyBytes
}

function isNothing ({ keys, bytes, historyChanges, historyBytes }: Readonly<Usage>): boolean {
  return keys === 0 && bytes === 0 && historyChanges === 0 && historyBytes === 0
}
