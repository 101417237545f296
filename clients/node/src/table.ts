import type { Entry } from './entry.ts'
import { SortedEntries } from './sorted-entries.ts'

/** The current entries of one collection, and all structures that must change together with them. */
export class Table {
  exists: boolean
  readonly entries: EntryMap
  /** Called after each change of a key. */
  readonly indexers: Array<(key: string, entry: Entry | null) => void> = []
  #sorted: SortedEntries | null = null

  constructor (exists = false, entries = new Map<string, Entry>()) {
    this.exists = exists
    this.entries = new EntryMap(entries)
  }

  /** The entries in the order of their keys. The first call sorts them. */
  get sorted (): SortedEntries {
    this.#sorted ??= SortedEntries.from(this.entries.values())
    return this.#sorted
  }

  /** @param entry null deletes the key */
  set (key: string, entry: Entry | null): void {
    this.entries.set(key, entry)
    if (this.#sorted !== null) this.#sorted = this.#sorted.with(key, entry)
    for (const index of this.indexers) index(key, entry)
  }

  /** Deletes all keys. */
  reset (exists: boolean): void {
    this.exists = exists
    for (const key of this.entries.keys()) this.set(key, null)
  }
}

/**
 * A map of entries. Until a key from the file is read, the map contains only its position in the file. With an object
 * for each key, garbage collections during the start would block the event loop twice as long.
 */
class EntryMap {
  readonly #map: Map<string, Entry | number>
  /** Reads the entry at a position in the file. Null if the map contains no positions. */
  #read: ReadEntry | null = null
  #positions = 0
  /** The values that were read. This map saves the access to the entry, which is usually not in the CPU cache. */
  readonly #values = new Map<string, unknown>()

  constructor (entries: Map<string, Entry>) {
    this.#map = entries
  }

  get size (): number {
    return this.#map.size
  }

  get (key: string): Entry | undefined {
    const found = this.#map.get(key)
    if (typeof found !== 'number') return found
    const entry = this.#read!(found)
    this.set(key, entry)
    return entry
  }

  value (key: string): unknown {
    const known = this.#values.get(key)
    if (known !== undefined) return known
    const entry = this.get(key)
    // The caller's key can be a slice that keeps a large string in memory.
    if (entry !== undefined) this.#values.set(entry.key, entry.value)
    return entry?.value
  }

  /** @param entry null deletes the key */
  set (key: string, entry: Entry | null): void {
    this.#values.delete(key)
    // The function keeps the whole file in memory.
    if (this.#read !== null && typeof this.#map.get(key) === 'number' && --this.#positions === 0) this.#read = null
    if (entry === null) this.#map.delete(key)
    else this.#map.set(key, entry)
  }

  /** Sets a key while the file is loaded. At this time, the map must contain only positions. */
  setPosition (key: string, position: number, read: ReadEntry): void {
    this.#positions = this.#map.set(key, position).size
    this.#read = read
  }

  keys (): Iterable<string> {
    return this.#map.keys()
  }

  * values (): Generator<Entry> {
    for (const [key, found] of this.#map) yield typeof found === 'number' ? this.get(key)! : found
  }

  /** Like `values`, but does not keep the entries from the file in memory. */
  * peekValues (): Generator<Entry> {
    for (const found of this.#map.values()) yield typeof found === 'number' ? this.#read!(found) : found
  }
}

export type ReadEntry = (position: number) => Entry
