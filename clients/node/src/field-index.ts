import { inspect } from 'node:util'
import type { Entry } from './entry.ts'
import type { Table } from './table.ts'
import { Values } from './values.ts'
import { warnOnce } from './warn.ts'

/** Finds the keys of a collection by a property of their values. */
export class Index<Key, Value> {
  readonly #groups: ReadonlyMap<Key, ReadonlyMap<string, Entry>>

  constructor (groups: ReadonlyMap<Key, ReadonlyMap<string, Entry>>) {
    this.#groups = groups
  }

  /** Returns the keys and values with this index key. The map is empty if there are none. */
  get (key: Key): ReadonlyMap<string, Value> {
    return new Values<Value>(this.#groups.get(key) ?? new Map<string, Entry>())
  }

  /** Returns all index keys. */
  keys (): Key[] {
    return [...this.#groups.keys()]
  }

  /** Shows the content in `console.log`. */
  [inspect.custom] (): ReadonlyMap<Key, ReadonlyMap<string, Value>> {
    return new Map(this.keys().map((key) => [key, this.get(key)]))
  }
}

/** @param keyOf see `Collection.index`. If the function throws an error, the index omits the value. */
export function createIndex<Key, Value> (
  table: Table, keyOf: (value: Value, key: string) => Key | undefined
): Index<Key, Value> {
  const groups = new Map<Key, Map<string, Entry>>()
  const indexKeys = new Map<string, Key>()

  const remove = (key: string): void => {
    const indexKey = indexKeys.get(key)
    if (indexKey === undefined) return
    indexKeys.delete(key)
    const group = groups.get(indexKey)!
    group.delete(key)
    if (group.size === 0) groups.delete(indexKey)
  }
  const add = (key: string, entry: Entry): void => {
    const indexKey = keyOf(entry.value as Value, key)
    if (indexKey === undefined) return
    indexKeys.set(key, indexKey)
    const group = groups.get(indexKey)
    if (group === undefined) groups.set(indexKey, new Map([[key, entry]]))
    else group.set(key, entry)
  }
  const update = (key: string, entry: Entry | null): void => {
    remove(key)
    try {
      if (entry !== null) add(key, entry)
    } catch (error) {
      warnOnce(keyOf, `The function of an index failed for key ${JSON.stringify(key)}`, error)
    }
  }
  for (const entry of table.entries.values()) update(entry.key, entry)
  table.indexers.push(update)
  return new Index(groups)
}
