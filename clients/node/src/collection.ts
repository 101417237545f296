import { createIndex, type Index } from './field-index.ts'
import type { SortedEntries } from './sorted-entries.ts'
import type { Table } from './table.ts'
import { Values } from './values.ts'

/** Selects keys. Keys are compared like JavaScript strings. */
export interface Range {
  /** Returns only keys that start with this text. */
  prefix?: string
  /** Returns only this key and later keys. */
  from?: string
  /** Returns only keys before this key. */
  to?: string
}

/** The keys of a collection at one revision, sorted by key. */
export class CollectionView<Value = unknown> extends Values<Value> {
  readonly #sorted: SortedEntries

  constructor (sorted: SortedEntries) {
    super(sorted)
    this.#sorted = sorted
  }

  /** Yields the selected keys with their values, sorted by key. */
  * range ({ prefix = '', from = '', to }: Range): Generator<[string, Value], undefined> {
    for (const { key, value } of this.#sorted.values(from > prefix ? from : prefix)) {
      if (!key.startsWith(prefix) || (to !== undefined && key >= to)) return
      yield [key, value as Value]
    }
  }
}

/** The current keys of a collection. The map changes when the replica receives changes, but never during your code. */
export class Collection<Value = unknown> extends Values<Value> {
  readonly #table: Table
  readonly #entries: Table['entries']

  constructor (table: Table) {
    super(table.entries)
    this.#table = table
    this.#entries = table.entries
  }

  /** Returns the value of the key, or undefined if the key does not exist. */
  override get (key: string): Value | undefined {
    // Replaces the inherited method, because V8 optimizes the access to a single type of map.
    return this.#entries.value(key) as Value | undefined
  }

  /** Yields the selected keys with their values, sorted by key. Later changes do not affect the result. */
  range (range: Range): Generator<[string, Value], undefined> {
    return new CollectionView<Value>(this.#table.sorted).range(range)
  }

  /**
   * Creates an index, which the replica updates together with the data. Create each index once, because it exists as
   * long as the replica.
   *
   * @param keyOf returns the index key of a value, or undefined to omit the value
   */
  index<Key> (keyOf: (value: Value, key: string) => Key | undefined): Index<Key, Value> {
    return createIndex(this.#table, keyOf)
  }
}
