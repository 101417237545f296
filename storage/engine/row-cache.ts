import { bufferOverheadBytes, ownBytes, ownText } from '../../lib/own-memory.ts'
import { requestKey, valueKey } from '../rows/keys.ts'
import { KeyFilter } from './key-filter.ts'
import type { RowKey, Store } from '../rows/store.ts'

/**
 * Identifies a row in the cache: the value of a key, or the stored request for an idempotency key. For requests,
 * `tenant` and `collection` are 0.
 */
export interface CachedKey {
  tenant: number
  collection: number
  key: string
}

export function requestOf (idempotencyKey: string): CachedKey {
  return { tenant: 0, collection: 0, key: idempotencyKey }
}

/** A map by collection and key. Collection ids are unique in the whole database. */
export class RowMap<Value> {
  readonly #collections = new Map<number, Map<string, Value>>()

  get collections (): number {
    return this.#collections.size
  }

  get ({ collection, key }: CachedKey): Value | undefined {
    return this.#collections.get(collection)?.get(key)
  }

  set ({ collection, key }: CachedKey, value: Value): void {
    let rows = this.#collections.get(collection)
    if (rows === undefined) this.#collections.set(collection, rows = new Map())
    rows.set(key, value)
  }

  delete ({ collection, key }: CachedKey): void {
    const rows = this.#collections.get(collection)
    if (rows?.delete(key) === true && rows.size === 0) this.#collections.delete(collection)
  }

  /** Returns the deleted values. */
  deleteCollection (collection: number): Iterable<Value> {
    const rows = this.#collections.get(collection)
    this.#collections.delete(collection)
    return rows?.values() ?? []
  }
}

/** Values that are newer than the rows in the store. A value with revision 0 is not visible yet. */
interface NewerValues {
  get (row: CachedKey): { revision: number, encode (): Buffer } | undefined
}

/** One request to the store for several rows. */
interface Read {
  rows: RowKey[]
  slots: Slot[]
  done: Promise<void>
}

interface Slot {
  /** Null if the row does not exist. Undefined until the row is read or written. */
  value: Buffer | null | undefined
  /** The unfinished read of the row. */
  read: Read | null
}

/** Approximate memory per row for its name, map slot and buffer object. */
const rowOverheadBytes = 150 + bufferOverheadBytes

/** Approximate memory for the map of a collection. */
const collectionOverheadBytes = 500

/** The key filter gets an eighth of the cache, up to this size. Each MiB is enough for about a million keys. */
const filterBytesMax = 8 * 1024 * 1024

/**
 * Cache of recently read and written rows. The cache also remembers which rows do not exist. `set` must be called for
 * every written row. If a row is written during a read, the result of the read is not cached.
 *
 * The cache has two generations. Each access moves a row to the young generation. When the young generation is
 * full, it replaces the old generation. A hit therefore costs one lookup, without reordering.
 */
export class RowCache {
  readonly #store: Store
  readonly #newer: NewerValues
  readonly #generationBytesMax: number
  readonly #filterBytes: number
  #filter = new KeyFilter(Infinity, 0)
  #young = new RowMap<Slot>()
  #old = new RowMap<Slot>()
  #youngBytes = 0
  #oldBytes = 0
  /** The read that has not started yet. */
  #nextRead: Read | null = null
  /** Increases whenever written rows are discarded. */
  #evictions = 0
  /** Value of `#evictions` at the last read that waited for all writes. */
  #writtenEvictions = -1
  #isPinned = false

  constructor (store: Store, newer: NewerValues, bytesMax: number) {
    this.#store = store
    this.#newer = newer
    this.#filterBytes = Math.min(bytesMax / 8, filterBytesMax)
    this.#generationBytesMax = (bytesMax - this.#filterBytes) / 2
  }

  /**
   * Discards all rows. Call this before and after the content of the store is replaced.
   *
   * @param revision the revision of the store, or Infinity if it is unknown
   */
  clear (revision: number): void {
    this.#evict()
    this.#evict()
    this.#filter = new KeyFilter(revision, this.#filterBytes)
  }

  get bytes (): number {
    return this.#youngBytes + this.#oldBytes
  }

  /** Keeps all rows until `unpin` is called, because the store does not contain the new values yet. */
  pin (): void {
    this.#isPinned = true
  }

  unpin (): void {
    this.#isPinned = false
    this.#limit()
  }

  /** Returns the row, null if it does not exist, or undefined if it is not cached. */
  peek (row: CachedKey): Buffer | null | undefined {
    const newer = this.#newer.get(row)
    if (newer !== undefined && newer.revision !== 0) return newer.encode()
    return this.#filter.isAbsent(row) ? null : this.#slotOf(row).value
  }

  /** Starts to load a row that will be needed soon. Returns a promise for the read, or null if the row is cached. */
  prefetch (row: CachedKey): Promise<void> | null {
    if (this.#newer.get(row) !== undefined || this.#filter.isAbsent(row)) return null
    return this.#fill(this.#slotOf(row), row)
  }

  /** Returns the row from the cache or the store. Concurrent callers share one read. */
  async load (row: CachedKey): Promise<Buffer | null> {
    const known = this.peek(row)
    if (known !== undefined) return known
    const slot = this.#slotOf(row)
    await this.#fill(slot, row)
    return slot.value!
  }

  /**
   * Sets the new value of a row. Null means that the row was deleted.
   *
   * @param hasReaders keeps the row even if its key is new
   */
  set (row: CachedKey, value: Buffer | null, hasReaders = false): void {
    // New keys skip the cache, or a bulk load would evict all other rows. The cache has no older value for such a key.
    // Counting an eviction makes later reads wait for the write.
    if (this.#filter.add(row) && !hasReaders) {
      this.#evictions++
      return
    }
    const slot = this.#slotOf(row)
    this.#youngBytes += (value?.length ?? 0) - (slot.value?.length ?? 0)
    slot.value = value && ownBytes(value)
    this.#limit()
  }

  /** Returns the slot of a row in the young generation. Creates the slot if necessary. */
  #slotOf (row: CachedKey): Slot {
    const found = this.#young.get(row)
    if (found !== undefined) return found
    const slot = this.#old.get(row) ?? { value: undefined, read: null }
    this.#limit()
    const { collections } = this.#young
    this.#young.set({ tenant: row.tenant, collection: row.collection, key: ownText(row.key) }, slot)
    this.#youngBytes += row.key.length + (slot.value?.length ?? 0) + rowOverheadBytes +
      (this.#young.collections - collections) * collectionOverheadBytes
    return slot
  }

  #fill (slot: Slot, row: CachedKey): Promise<void> | null {
    if (slot.value !== undefined) return null
    if (slot.read === null) {
      slot.read = this.#nextRead ??= this.#createRead()
      slot.read.rows.push(storedKey(row))
      slot.read.slots.push(slot)
    }
    return slot.read.done
  }

  #createRead (): Read {
    const read: Read = { rows: [], slots: [], done: Promise.resolve().then(() => this.#read(read)) }
    // A prefetch has no caller that handles the error.
    read.done.catch(() => {})
    return read
  }

  async #read ({ rows, slots }: Read): Promise<void> {
    this.#nextRead = null
    const evictions = this.#evictions
    try {
      // Written rows stay in the cache until an eviction. A read must wait for unfinished writes only after one.
      const values = await this.#store.getMany(rows, { isUnchanged: evictions === this.#writtenEvictions })
      this.#writtenEvictions = evictions
      slots.forEach((slot, at) => {
        if (slot.value !== undefined) return
        slot.value = values[at] && ownBytes(values[at])
        this.#youngBytes += slot.value?.length ?? 0
      })
      this.#limit()
    } finally {
      for (const slot of slots) slot.read = null
    }
  }

  #limit (): void {
    if (!this.#isPinned && this.#youngBytes > this.#generationBytesMax) this.#evict()
  }

  #evict (): void {
    this.#old = this.#young
    this.#oldBytes = this.#youngBytes
    this.#young = new RowMap()
    this.#youngBytes = 0
    this.#evictions++
  }
}

/** Returns the place of a cached row in the store. */
function storedKey ({ tenant, collection, key }: CachedKey): RowKey {
  return collection === 0
    ? { family: 'requests', key: requestKey(key) }
    : { family: 'entries', key: valueKey(tenant, collection, key) }
}
