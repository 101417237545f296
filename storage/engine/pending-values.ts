import { ownBytes } from '../../lib/own-memory.ts'
import type { Expiry } from '../../model/types.ts'
import type { Catalog } from '../rows/catalog.ts'
import { RowMap, type CachedKey, type RowCache } from './row-cache.ts'
import type { RowOperations, Store } from '../rows/store.ts'
import { decodeChange, StoredChange } from '../rows/change.ts'
import { putChange } from '../rows/change-rows.ts'
import { changeKey, changeRange, metaKeys, revisionOfKey, tenantChangeKey, valueKey } from '../rows/keys.ts'
import { encodeValue, valueRevision, type KeyState } from '../rows/value.ts'

/** A put or delete that the running batch has executed. */
export interface TentativeValue extends KeyState {
  pending: PendingValue
  change: StoredChange
  /** The previous write of this key in the same batch. */
  replaced: TentativeValue | null
}

type ValueCache = Pick<RowCache, 'set'>

const noSlab: Buffer = Buffer.alloc(0)

/**
 * The newest change of a key. Each write of the key updates this object, because new objects that stay in memory make
 * garbage collections slow.
 */
export class PendingValue implements CachedKey, KeyState {
  readonly tenant: number
  readonly collection: number
  readonly key: string
  /** Revision of the value in the store, or 0 if the store has no row for this key. */
  readonly storedRevision: number
  /** A newer change that readers must not see yet. */
  tentative: TentativeValue | null = null
  /** 0 until the first change is published. */
  revision = 0
  dataBytes = 0
  expiry: Expiry | undefined = undefined
  /** Location of the change's row. */
  slab = noSlab
  start = 0
  end = 0
  /** Total size of all changes before the batch of this change. */
  historyBytes = 0
  older: PendingValue | null = null
  newer: PendingValue | null = null
  /** The result of `encode`, which would otherwise parse the change for each read. */
  row: Buffer | null = null

  constructor ({ tenant, collection, key }: CachedKey, storedRevision: number) {
    this.tenant = tenant
    this.collection = collection
    this.key = key
    this.storedRevision = storedRevision
  }

  get change (): StoredChange {
    return new StoredChange(this.revision, this.slab, this.start, this.end)
  }

  /** Returns the row for the family `entries`. */
  encode (): Buffer {
    return (this.row ??= ownBytes(encodeValue(this.change)))
  }
}

/**
 * A write-back cache for the families `entries` and `tenant_changes` (docs/decisions/0071). These families contain only
 * the newest change of each key, so a change that is soon replaced needs no rows in them. Without it, batches of
 * recently written keys need almost twice the CPU time.
 *
 * The history always contains all pending values. After a crash, `recoverValues` reads them from there.
 */
export class PendingValues {
  readonly #values = new RowMap<PendingValue>()
  /** Ends of a linked list that is ordered by revision. */
  #oldest: PendingValue | null = null
  #newest: PendingValue | null = null
  #size = 0
  #historyBytes = 0
  /** The revision in the row `metaKeys.pendingSince`. */
  #storedSince = Infinity

  get size (): number {
    return this.#size
  }

  /** Revision of the oldest pending value, or Infinity. */
  get since (): number {
    return this.#oldest?.revision ?? Infinity
  }

  /** Size of all changes since the oldest pending value. The values can keep the slabs of these changes in memory. */
  get bytes (): number {
    return this.#oldest === null ? 0 : this.#historyBytes - this.#oldest.historyBytes
  }

  get (row: CachedKey): PendingValue | undefined {
    return this.#values.get(row)
  }

  /** Adds a key. The caller must add a tentative change for it. */
  add (row: CachedKey, storedRevision: number): PendingValue {
    const value = new PendingValue(row, storedRevision)
    this.#values.set(row, value)
    return value
  }

  /** Discards the newest tentative change of a key. */
  rollback ({ pending, replaced }: TentativeValue): void {
    pending.tentative = replaced
    if (replaced === null && pending.revision === 0) this.#values.delete(pending)
  }

  /**
   * Makes the values of a batch visible to readers.
   *
   * @param bytes size of all changes in the batch
   */
  publish (tentative: readonly TentativeValue[], bytes: number): void {
    for (const { pending, change, dataBytes, expiry } of tentative) {
      if (pending.revision !== 0) this.#unlink(pending)
      pending.tentative = null
      pending.revision = change.revision
      pending.dataBytes = dataBytes
      pending.expiry = expiry
      pending.slab = change.slab
      pending.start = change.start
      pending.end = change.end
      pending.row = null
      pending.historyBytes = this.#historyBytes
      this.#append(pending)
    }
    this.#historyBytes += bytes
  }

  /** Discards the values of a deleted collection. */
  dropCollection (collection: number): void {
    for (const value of this.#values.deleteCollection(collection)) this.#unlink(value)
  }

  /**
   * Removes the oldest value and adds its rows to the operations. Must not be called during a batch.
   *
   * @param cache receives the row for the family `entries`
   */
  storeOldest (operations: RowOperations, cache: ValueCache): void {
    this.#store(this.#oldest!, operations, cache)
  }

  /** Like `storeOldest`, but for all keys of a published batch that have no row yet. */
  storeNewKeys (tentative: readonly TentativeValue[], operations: RowOperations, cache: ValueCache): void {
    for (const { pending } of tentative) {
      // The batch can write a key twice, or delete its collection.
      if (pending.storedRevision === 0 && this.#values.get(pending) === pending) this.#store(pending, operations, cache)
    }
  }

  #store (value: PendingValue, operations: RowOperations, cache: ValueCache): void {
    this.#unlink(value)
    this.#values.delete(value)
    cache.set(value, storeValue(operations, value.change, value.storedRevision), value.row !== null)
  }

  /** Stores the revision at which a recovery must start. */
  storeSince (operations: RowOperations): void {
    const { since } = this
    if (since === this.#storedSince) return
    this.#storedSince = since
    if (since === Infinity) operations.delete('meta', metaKeys.pendingSince)
    else operations.put('meta', metaKeys.pendingSince, changeKey(since))
  }

  #append (value: PendingValue): void {
    value.older = this.#newest
    if (this.#newest === null) this.#oldest = value
    else this.#newest.newer = value
    this.#newest = value
    this.#size++
  }

  #unlink (value: PendingValue): void {
    const { older, newer } = value
    if (older === null) this.#oldest = newer
    else older.newer = newer
    if (newer === null) this.#newest = older
    else newer.older = older
    value.older = value.newer = null
    this.#size--
  }
}

/** Returns the row for the family `entries`. */
function storeValue (operations: RowOperations, change: StoredChange, storedRevision: number): Buffer {
  const tenant = change.scope.tenants.at(-1)!
  if (storedRevision !== 0) operations.delete('tenant_changes', tenantChangeKey(tenant, storedRevision))
  return putChange(operations.list, change, ['tenant_changes', 'entries'])!
}

/** Stores the values that were pending when the process ended. */
export async function recoverValues (store: Store, catalog: Catalog): Promise<void> {
  const since = await store.get('meta', metaKeys.pendingSince)
  if (since === null) return
  const existing = new Set<number>()
  for (const tenant of catalog.tenants()) for (const { id } of tenant.collections.values()) existing.add(id)
  const newest = new Map<string, { row: CachedKey, change: StoredChange }>()
  for await (const rows of store.scanChunks('changes', changeRange(revisionOfKey(since), Number.MAX_SAFE_INTEGER))) {
    for (const stored of rows) {
      const change = decodeChange(revisionOfKey(stored.key), stored.value)
      const { tenants, collection, key } = change.scope
      if (key === null || !existing.has(collection)) continue
      newest.set(`${collection} ${key}`, { row: { tenant: tenants.at(-1)!, collection, key }, change })
    }
  }
  const found = [...newest.values()]
  const before = await store.getMany(found.map(({ row: { tenant, collection, key } }) => (
    { family: 'entries', key: valueKey(tenant, collection, key) })))
  const batch = store.batch()
  for (const [at, { change }] of found.entries()) {
    storeValue(batch, change, before[at] == null ? 0 : valueRevision(before[at]))
  }
  batch.delete('meta', metaKeys.pendingSince)
  await batch.write()
}
