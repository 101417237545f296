import type { Database } from '../../../../storage/database/database.ts'
import { currentValues, type KeysQuery } from '../../../../storage/read/values.ts'
import type { Change } from '../../../../storage/rows/change.ts'
import { nearestValue, type Source } from '../../../../storage/rows/sources.ts'
import { decodeValue, encodeValue, headerBytes } from '../../../../storage/rows/value.ts'
import { binaryOf, listedKey, originText, textOf, type ListedKey, type ListPage } from './list-page.ts'

/** Approximate memory for the objects of a key or a collection. */
const keyOverheadBytes = 120
const collectionOverheadBytes = 400

/** Approximate size of the name of a key and of its members other than `data`. */
const keyTextBytes = 120

/** The copies are in the JavaScript heap, whose size is limited. */
const heapBytesMax = 128 * 1024 * 1024

/** A copy is dropped after this many writes without a list. This also limits the work for one large write. */
const unreadWritesMax = 1000

/** No UTF-8 text contains this byte. */
const afterAllNames = '\xff'

/** The state of a listed collection. */
class Copy {
  /** Sorted by name. Null until the load starts. */
  keys: ListedKey[] | null = null
  /** Names that were written since the load started. Null before and after the load. */
  written: Set<string> | null = null
  /** Number of keys that lists have read from the store. */
  storeReads = 0
  unreadWrites = 0
  bytes = 0
}

/**
 * Keeps often listed collections in memory, as sorted JSON texts (docs/decisions/0071). A copy changes in the same
 * step as the database, so it always has the revision of the database. The cache contains no names of tenants and
 * collections, and nothing that depends on the caller.
 */
export class ListCache {
  /** Number of pages from memory, and from the store. */
  readonly counts = { hit: 0, miss: 0 }
  readonly #database: Database
  readonly #bytesMax: number
  /** By collection id. The least recently listed collection is first. */
  readonly #copies = new Map<number, Copy>()
  #bytes = 0

  constructor (database: Database, bytesMax: number) {
    this.#database = database
    this.#bytesMax = Math.min(bytesMax, heapBytesMax)
    database.onChanges((changes) => {
      if (this.#copies.size > 0) for (const change of changes) this.#apply(change)
    })
    database.onRestore(() => {
      this.#copies.clear()
      this.#bytes = 0
    })
  }

  get bytes (): number {
    return this.#bytes
  }

  /**
   * Returns a page of the current keys, or null if the store must supply the page.
   *
   * @param inherits true if the keys name their origin
   */
  page (sources: readonly Source[], query: KeysQuery, inherits: boolean): ListPage | null {
    if (this.#database.isIncomplete) return null
    const lists = sources.map((source) => this.#keysOf(source))
    const isComplete = lists.every((keys) => keys !== null)
    this.counts[isComplete ? 'hit' : 'miss']++
    if (!isComplete) return null
    return inherits ? mergedPage(lists, query, sources) : ownPage(lists[0]!, query)
  }

  /** Call this method after the store has supplied a page with `count` keys. */
  countStoreReads (sources: readonly Source[], count: number): void {
    for (const { collection } of sources) {
      const copy = this.#copies.get(collection.id)
      if (copy !== undefined) copy.storeReads += Math.max(count, 1)
    }
  }

  /** Returns null unless the copy is complete. Starts the load when the lists have cost as much as the load will. */
  #keysOf ({ tenant, collection: { id } }: Source): ListedKey[] | null {
    const copy = this.#copies.get(id) ?? new Copy()
    this.#copies.delete(id)
    this.#copies.set(id, copy)
    if (copy.bytes === 0) this.#resize(copy, collectionOverheadBytes)
    copy.unreadWrites = 0
    if (copy.keys === null && copy.storeReads > 0) {
      const { keys, bytes } = this.#database.usage.collection(tenant.id, id)
      const fits = bytes + keys * (keyTextBytes + keyOverheadBytes) <= this.#bytesMax / 2
      // If the load fails, the request gets the same error from the store.
      if (fits && copy.storeReads >= keys) this.#load(copy, tenant.id, id).catch(() => this.#drop(id))
    }
    return copy.written === null ? copy.keys : null
  }

  async #load (copy: Copy, tenant: number, collection: number): Promise<void> {
    copy.keys = []
    copy.written = new Set()
    for await (const value of currentValues(this.#database.store, { tenant, collection })) {
      if (this.#copies.get(collection) !== copy) return
      const key = listedKey(value)
      if (!copy.written.has(key.name)) this.#set(copy, key.name, key)
    }
    copy.written = null
  }

  #apply (change: Change): void {
    const { type, collection, key } = change.scope
    const copy = this.#copies.get(collection)
    if (copy?.keys == null) return
    // Ids are not used again, so the copies of a deleted tenant can stay until others replace them.
    if (type === 'collection-delete' || ++copy.unreadWrites > unreadWritesMax) return this.#drop(collection)
    if (key === null) return
    const name = binaryOf(key)
    copy.written?.add(name)
    this.#set(copy, name, type === 'put' ? listedKey(decodeValue(key, encodeValue(change))) : null)
  }

  #set (copy: Copy, name: string, key: ListedKey | null): void {
    const keys = copy.keys!
    const at = firstFrom(keys, name)
    const old = keys[at]?.name === name ? keys[at] : null
    if (key === null) keys.splice(at, old === null ? 0 : 1)
    else if (old !== null || at === keys.length) keys[at] = key
    else keys.splice(at, 0, key)
    this.#resize(copy, bytesOf(key) - bytesOf(old))
  }

  #resize (copy: Copy, by: number): void {
    copy.bytes += by
    this.#bytes += by
    while (this.#bytes > this.#bytesMax) this.#drop(this.#copies.keys().next().value!)
  }

  #drop (collection: number): void {
    this.#bytes -= this.#copies.get(collection)?.bytes ?? 0
    this.#copies.delete(collection)
  }
}

function bytesOf (key: ListedKey | null): number {
  return key === null ? 0 : keyOverheadBytes + key.name.length + key.text.length
}

/** Returns the position of the first key that is not before `name`. */
function firstFrom (keys: readonly ListedKey[], name: string): number {
  let [low, high] = [0, keys.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (keys[middle]!.name < name) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns the first name that a query selects, and a name after the last one. */
function boundsOf (query: KeysQuery): { from: string, before: string } {
  const prefix = binaryOf(query.prefix)
  const after = query.after === null ? '' : `${binaryOf(query.after)}\0`
  return { from: after > prefix ? after : prefix, before: prefix + afterAllNames }
}

/** Returns the page of one collection that the store would return without deleted keys. */
function ownPage (keys: ListedKey[], query: KeysQuery): ListPage {
  const { from, before } = boundsOf(query)
  const [start, end] = [firstFrom(keys, from), firstFrom(keys, before)]
  const endMax = Math.min(end, start + Math.min(query.limit, query.scanMax))
  let at = start
  for (let bytes = 0; at < endMax && bytes < query.bytesMax; at++) {
    bytes += keys[at]!.dataBytes + keys[at]!.previousLength + headerBytes
  }
  return { keys: keys.slice(start, at), origins: [], next: at < end ? textOf(keys[at - 1]!.name) : null }
}

/**
 * Returns the page with inherited keys that the store would return.
 *
 * @param sources the source of each list
 */
function mergedPage (lists: ListedKey[][], query: KeysQuery, sources: readonly Source[]): ListPage {
  const { from, before } = boundsOf(query)
  const places = lists.map((keys) => firstFrom(keys, from))
  const ends = lists.map((keys) => firstFrom(keys, before))
  const { limit } = query
  const page: ListPage = { keys: [], origins: [], next: null }
  function headOf (keys: ListedKey[], at: number): ListedKey | null {
    return places[at]! < ends[at]! ? keys[places[at]!]! : null
  }
  /** The first name that is not yet on the page. */
  let name: string
  function keyIn (keys: ListedKey[], at: number): ListedKey | null {
    const head = headOf(keys, at)
    return head?.name === name ? head : null
  }
  for (let bytes = 0; ;) {
    name = afterAllNames
    for (let at = 0; at < lists.length; at++) {
      const head = headOf(lists[at]!, at)
      if (head !== null && head.name < name) name = head.name
    }
    const nearest = nearestValue(lists, keyIn)
    if (nearest === null) return page
    if (page.keys.length === limit || bytes >= query.bytesMax) return { ...page, next: textOf(page.keys.at(-1)!.name) }
    page.keys.push(nearest.value)
    bytes += nearest.value.dataBytes + nearest.value.previousLength
    const overridden = nearestValue(lists, keyIn, nearest.at + 1)
    const overrides = overridden === null ? undefined : sources[overridden.at]!.tenant.name
    page.origins.push(originText({ from: sources[nearest.at]!.tenant.name, overrides }))
    for (let at = nearest.at; at < lists.length; at++) if (keyIn(lists[at]!, at) !== null) places[at]!++
  }
}
