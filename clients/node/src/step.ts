import { inspect } from 'node:util'
import type { Entry } from './entry.ts'
import type { Expiry } from './expiry.ts'

/** A change of one key. */
export class Change<Value = unknown> {
  readonly type: 'put' | 'delete'
  readonly collection: string
  readonly key: string
  readonly #isExpired: boolean
  readonly #before: Entry | null
  readonly #after: Entry | null

  constructor (collection: string, key: string, before: Entry | null, after: Entry | null, isExpired = false) {
    this.type = after === null ? 'delete' : 'put'
    this.collection = collection
    this.key = key
    this.#isExpired = isExpired
    this.#before = before
    this.#after = after
  }

  /** The new value, or undefined if the key was deleted. */
  get value (): Value | undefined {
    return this.#after?.value as Value | undefined
  }

  /** The JSON text of the new value, as stored by the server, or undefined if the key was deleted. */
  get text (): string | undefined {
    return this.#after?.text
  }

  /** The value before the step, or undefined if the key did not exist. */
  get previous (): Value | undefined {
    return this.#before?.value as Value | undefined
  }

  /**
   * True if the time of the key or of its lease has ended. The type is `put` if an inherited value has returned. False
   * if the replica has missed the expiry and has loaded a new copy.
   */
  get expired (): boolean {
    return this.#isExpired
  }

  /** The time to live of the new value, if it has one. */
  get ttlSeconds (): number | undefined {
    return this.#after?.expiry?.ttlSeconds
  }

  /** The new value is not deleted before this time, in milliseconds since 1970. Undefined without `ttlSeconds`. */
  get expiresAt (): number | undefined {
    return this.#after?.expiry?.expiresAt
  }

  /** The id of the lease of the new value, or of the deleted value. */
  get lease (): string | undefined {
    return (this.#after ?? this.#before)?.expiry?.lease
  }

  /** Returns an object with the values, for `JSON.stringify`. */
  toJSON (): Pick<Change<Value>, 'type' | 'collection' | 'key' | 'value' | 'previous'> & Expiry & { expired?: true } {
    const { type, collection, key, value, previous, lease, expired } = this
    const expiry = lease === undefined ? this.#after?.expiry : { lease }
    return { type, collection, key, value, previous, ...expiry, ...expired && { expired } }
  }

  /** Shows the values in `console.log`. */
  [inspect.custom] (): object {
    return this.toJSON()
  }

  /** Combines the change with a later change of the same key. */
  followedBy (later: Change<Value>): Change<Value> {
    return new Change(this.collection, this.key, this.#before, later.#after, later.#isExpired)
  }
}

/** Changes that became visible together. Contains at most one change of each key. */
export interface Step<Value = unknown> {
  /** Revision of the replica after the step. */
  readonly revision: number
  /** Changes of the same collection follow each other. */
  readonly changes: ReadonlyArray<Change<Value>>
}
