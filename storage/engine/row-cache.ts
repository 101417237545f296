import { requestKey, valueKey } from '../rows/keys.ts'
import type { RowKey, Store } from './store.ts'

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
  rows: CachedKey[]
  values: Promise<Array<Buffer | null>>
}

/** Stands for a row in the cache until its read is complete. */
class Loading {
  readonly read: Read
  readonly at: number

  constructor (read: Read, row: CachedKey) {
    this.read = read
    this.at = read.rows.push(row) - 1
  }
}

type Cached = Buffer | null | Loading

/** Approximate memory per row for its name, map slot and buffer object. */
const rowOverheadBytes = 200

/** Approximate memory for the map of a collection. */
const collectionOverheadBytes = 500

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
  #young = new RowMap<Cached>()
  #old = new RowMap<Cached>()
  #youngBytes = 0
  #oldBytes = 0
  /** The read that has not started yet. */
  #nextRead: Read | null = null
  /** Number of discarded generations. */
  #evictions = 0
  /** The store has written all rows of this many discarded generations. */
  #writtenEvictions = -1
  #isPinned = false

  constructor (store: Store, newer: NewerValues, bytesMax: number) {
    this.#store = store
    this.#newer = newer
    this.#generationBytesMax = bytesMax / 2
  }

  /** Discards all rows. Call this after the content of the store was replaced. */
  clear (): void {
    this.#evict()
    this.#evict()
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
    const value = this.#find(row)
    return value instanceof Loading ? undefined : value
  }

  /** Starts to load a row that will be needed soon. Returns a promise for the read, or null if the row is cached. */
  prefetch (row: CachedKey): Promise<unknown> | null {
    if (this.#newer.get(row) !== undefined) return null
    const value = this.#findOrLoad(row)
    return value instanceof Loading ? value.read.values : null
  }

  /** Returns the row from the cache or the store. Concurrent callers share one read. */
  async load (row: CachedKey): Promise<Buffer | null> {
    const value = this.peek(row) ?? this.#findOrLoad(row)
    return value instanceof Loading ? (await value.read.values)[value.at]! : value
  }

  /** Sets the new value of a row. Null means that the row was deleted. */
  set (row: CachedKey, value: Buffer | null): void {
    this.#add(row, value)
  }

  #find (row: CachedKey): Cached | undefined {
    const value = this.#young.get(row)
    if (value !== undefined) return value
    const old = this.#old.get(row)
    if (old !== undefined) this.#add(row, old)
    return old
  }

  #findOrLoad (row: CachedKey): Cached {
    let value = this.#find(row)
    if (value === undefined) this.#add(row, value = new Loading(this.#nextRead ??= this.#createRead(), row))
    return value
  }

  #createRead (): Read {
    const read: Read = { rows: [], values: Promise.resolve().then(() => this.#read(read)) }
    // A prefetch has no caller that handles the error.
    read.values.catch(() => {})
    return read
  }

  async #read (read: Read): Promise<Array<Buffer | null>> {
    this.#nextRead = null
    const evictions = this.#evictions
    let values: Array<Buffer | null> | null = null
    try {
      // A written row stays in the cache until an eviction. Without one, no unfinished write contains a missing row.
      const isUnchanged = evictions === this.#writtenEvictions
      values = await this.#store.getMany(read.rows.map(storedKey), { isUnchanged })
      this.#writtenEvictions = evictions
      return values
    } finally {
      for (let at = 0; at < read.rows.length; at++) this.#finish(read, read.rows[at]!, values?.[at])
    }
  }

  /** @param value undefined if the read has failed */
  #finish (read: Read, row: CachedKey, value: Buffer | null | undefined): void {
    const current = this.#find(row)
    if (!(current instanceof Loading) || current.read !== read) return
    if (value !== undefined) return this.#add(row, value)
    this.#young.delete(row)
    this.#old.delete(row)
  }

  /** Lookups check the young generation first, so a stale copy in the old generation is never returned. */
  #add (row: CachedKey, value: Cached): void {
    const young = this.#young
    const { collections } = young
    const before = young.get(row)
    young.set(row, value)
    this.#youngBytes += sizeOf(row, value) - (before === undefined ? 0 : sizeOf(row, before)) +
      (young.collections - collections) * collectionOverheadBytes
    this.#limit()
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

function sizeOf ({ key }: CachedKey, value: Cached): number {
  return key.length + (value === null || value instanceof Loading ? 0 : value.length) + rowOverheadBytes
}
