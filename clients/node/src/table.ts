import type { Entry, EntrySource } from './entry.ts'
import { SortedEntries } from './sorted-entries.ts'

/** The current entries of one collection, and all structures that must change together with them. */
export class Table {
  exists: boolean
  readonly entries: EntryMap
  /** Called after each change of a key. */
  readonly indexers: Array<(key: string, entry: Entry | null) => void> = []
  #sorted: SortedEntries | null = null

  constructor (exists = false, entries = new EntryMap()) {
    this.exists = exists
    this.entries = entries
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
 * A map of entries. Until a key of the first copy is read, the map contains only its position in the file or in an
 * `EntryList`.
 */
export class EntryMap {
  readonly #map: Map<string, Entry | number>
  /** Null if the map contains no positions. */
  #source: EntrySource | null
  #positions: number
  /** The values that were read. This map saves the access to the entry, which is usually not in the CPU cache. */
  readonly #values = new Map<string, unknown>()

  constructor (positions = new Map<string, number>(), source: EntrySource | null = null) {
    this.#map = positions
    this.#positions = positions.size
    this.#source = positions.size === 0 ? null : source
  }

  get size (): number {
    return this.#map.size
  }

  get (key: string): Entry | undefined {
    const found = this.#map.get(key)
    if (typeof found !== 'number') return found
    const entry = this.#source!.read(found, copyOf(key))
    this.set(key, entry)
    return entry
  }

  value (key: string): unknown {
    const known = this.#values.get(key)
    if (known !== undefined) return known
    const entry = this.get(key)
    if (entry !== undefined) this.#values.set(entry.key, entry.value)
    return entry?.value
  }

  /** @param entry null deletes the key */
  set (key: string, entry: Entry | null): void {
    this.#values.delete(key)
    const before = this.#source === null ? undefined : this.#map.get(key)
    if (typeof before === 'number') {
      this.#source!.release?.(before)
      // The source can keep a whole file in memory.
      if (--this.#positions === 0) this.#source = null
    }
    if (entry === null) this.#map.delete(key)
    else this.#map.set(key, entry)
  }

  /** Sets a key while the file is loaded. At this time, the map must contain only positions. */
  setPosition (key: string, position: number, source: EntrySource): void {
    this.#positions = this.#map.set(key, position).size
    this.#source = source
  }

  keys (): Iterable<string> {
    return this.#map.keys()
  }

  * values (): Generator<Entry> {
    for (const [key, found] of this.#map) yield typeof found === 'number' ? this.get(key)! : found
  }

  /** Like `values`, but does not cache the entries that it creates. */
  * peekValues (): Generator<Entry> {
    for (const [key, found] of this.#map) yield typeof found === 'number' ? this.#source!.read(found, key) : found
  }
}

/** The caller's key can be a slice that keeps a large string in memory. */
function copyOf (key: string): string {
  return Buffer.from(key).toString()
}
