import { inspect } from 'node:util'
import type { Entry } from './entry.ts'
import type { Expiry } from './expiry.ts'

/** A value with its metadata. */
export interface StoredValue<Value = unknown> extends Expiry {
  readonly value: Value
  /** The JSON text of the value, as stored by the server. Numbers have all digits, and duplicate members remain. */
  readonly text: string
  /** Revision of the last write to the key. */
  readonly revision: number
  /** Time of the last write to the key, in milliseconds since 1970. */
  readonly timestamp: number
  /**
   * With the option `inherit`: the name of the tenant that has the value, at the time when the client received it. The
   * revision of a key can go down when its source changes.
   */
  readonly from?: string
}

/** Returns a frozen object, because the application must not change the entry. */
export function storedValueOf<Value> ({ value, text, revision, timestamp, from, expiry }: Entry): StoredValue<Value> {
  const stored = { value: value as Value, text, revision, timestamp, ...expiry }
  return Object.freeze(from === undefined ? stored : { ...stored, from })
}

interface Entries {
  readonly size: number
  get: (key: string) => Entry | undefined
  values: () => Iterable<Entry>
}

/** A read-only map of keys to values. All values are deeply frozen. */
export class Values<Value> implements ReadonlyMap<string, Value> {
  readonly #entries: Entries

  constructor (entries: Entries) {
    this.#entries = entries
  }

  get size (): number {
    return this.#entries.size
  }

  has (key: string): boolean {
    return this.#entries.get(key) !== undefined
  }

  get (key: string): Value | undefined {
    return this.#entries.get(key)?.value as Value | undefined
  }

  /** Returns the value with its JSON text, revision, timestamp and expiry, or undefined if the key does not exist. */
  entry (key: string): StoredValue<Value> | undefined {
    const entry = this.#entries.get(key)
    return entry && storedValueOf(entry)
  }

  * entries (): Generator<[string, Value], undefined> {
    for (const { key, value } of this.#entries.values()) yield [key, value as Value]
  }

  * keys (): Generator<string, undefined> {
    for (const { key } of this.#entries.values()) yield key
  }

  * values (): Generator<Value, undefined> {
    for (const { value } of this.#entries.values()) yield value as Value
  }

  [Symbol.iterator] (): Generator<[string, Value], undefined> {
    return this.entries()
  }

  forEach (callback: (value: Value, key: string, map: ReadonlyMap<string, Value>) => void, thisArg?: unknown): void {
    for (const [key, value] of this) callback.call(thisArg, value, key, this)
  }

  /** Returns an object with all keys and values, for `JSON.stringify`. */
  toJSON (): Record<string, Value> {
    return Object.fromEntries(this)
  }

  /** Shows the content in `console.log`. */
  [inspect.custom] (): ReadonlyMap<string, Value> {
    return new Map(this)
  }
}
