import { assertDefined } from './checks.ts'
import { jsonTextOf, quote } from './json-text.ts'
import type { Lease } from './lease.ts'
import { parseTimestamp } from './timestamp.ts'

/** Conditions and limits of a write. */
export interface WriteOptions {
  /**
   * Writes only if the key is at this revision. 0: only if it does not exist. `'*'`: only if it exists. To change a key
   * only if it is as in a replica, use `settings.entry(key)?.revision ?? 0`. An inherited value matches its
   * revision, but does not count as existing for 0 and `'*'`.
   */
  ifRevision?: number | '*'
  /** Makes it safe to repeat the write in another process. By default, each call has its own key. */
  idempotencyKey?: string
  /** The reason for the change. It is stored in the history of the key. */
  message?: string
  /** Time limit in milliseconds, including all retries. Default: 30,000. */
  timeoutMs?: number | undefined
}

/** Makes a key temporary. Set either `ttlSeconds` or `lease`. */
export interface ExpiryOptions {
  /** The server deletes the key after this time: 1 to 31,536,000. */
  ttlSeconds?: number
  /** With `ttlSeconds`: the permanent value of the key returns after the TTL. Needs cluster version 3. */
  keepPrevious?: boolean
  /** The server deletes the key when this lease ends. A text is the id of a lease. */
  lease?: Lease | string
}

/** Options of `put` and `patch`. */
export interface PutOptions extends WriteOptions, ExpiryOptions {}

/** Options of a transaction. */
export type TransactionOptions = Pick<WriteOptions, 'idempotencyKey' | 'timeoutMs'>

/** A committed write. */
export interface Written {
  readonly revision: number
  /** Time of the write, in milliseconds since 1970. */
  readonly timestamp: number
}

/**
 * Checks that a successful response is from a node. A proxy can also respond with status 200.
 *
 * @throws SyntaxError
 */
export function assertRevision (response: { revision?: unknown } | null): void {
  if (typeof response?.revision !== 'number') throw new SyntaxError('The response has no revision')
}

/** Converts a successful response of the server. */
export function writtenOf ({ revision, timestamp }: { revision: number, timestamp: string }): Written {
  return { revision, timestamp: parseTimestamp(timestamp) }
}

/**
 * Returns the media type for the JSON text of a patch.
 *
 * @throws TypeError if the patch is not an object or array
 */
export function patchTypeOf (text: string): string {
  const first = text.trimStart()[0]
  if (first !== '{' && first !== '[') throw new TypeError('The patch must be an object or an array. Use put() to replace the whole value.')
  return first === '{' ? 'application/merge-patch+json' : 'application/json-patch+json'
}

/** A change in a transaction. */
export interface TransactionChange extends ExpiryOptions {
  /** Default: `put`. */
  type?: 'put' | 'delete'
  /** Name or id of the tenant. Default: the tenant of the client. */
  tenant?: string
  collection?: string
  /** A `put` without a key adds an event to the feed and stores no value. */
  key?: string
  tags?: readonly string[]
  /** The reason for the change. It is stored in the history of the key. */
  message?: string
  /** Any JSON value, or a `RawJson`. */
  data?: unknown
}

/** The key must be at this revision. 0: the key must not exist. */
export interface Comparison {
  /** Name or id of the tenant. Default: the tenant of the client. */
  tenant?: string
  collection: string
  key: string
  revision: number
}

/** A list of comparisons, and the changes that depend on their result. */
export interface Transaction {
  /** Conditions for `then`, such as the `condition` of a lock. */
  compare?: readonly Comparison[]
  /** Changes to make if all comparisons match. */
  then?: readonly TransactionChange[]
  /** Changes to make if a comparison does not match. */
  else?: readonly TransactionChange[]
}

/** The result of a committed transaction. */
export interface TransactionResult {
  /** True if all comparisons matched. */
  readonly succeeded: boolean
  /** Revision of the database after the transaction. */
  readonly revision: number
  /** Revision and timestamp of each change, in the order of the request. */
  readonly changes: readonly Written[]
}

/**
 * @param tenant the default for all parts of the transaction
 * @throws TypeError if a member is undefined, or if `data` is not a JSON value
 */
export function transactionText (tenant: string, transaction: Transaction): string {
  const { compare = [], then = [], else: otherwise = [] } = transaction
  for (const part of [...compare, ...then, ...otherwise]) assertDefined(part)
  const comparisons = compare.map((each) => ({ tenant, ...each }))
  const textOf = (changes: readonly TransactionChange[]): string => (
    changes.map((each) => changeText({ tenant, ...each })).join())
  return `{"compare":${JSON.stringify(comparisons)},"then":[${textOf(then)}],"else":[${textOf(otherwise)}]}`
}

/**
 * Returns the line for a `put` without options. This is faster than `changeText`.
 *
 * @param idempotencyKey must not contain characters that JSON escapes
 * @throws TypeError if `data` is not a JSON value
 */
export function putLine (
  tenant: string, collection: string, key: string, idempotencyKey: string, data: unknown
): string {
  return `{"tenant":${quote(tenant)},"type":"put","collection":${quote(collection)},"key":${quote(key)},` +
    `"idempotencyKey":"${idempotencyKey}","data":${jsonTextOf(data)}}\n`
}

interface Line extends TransactionChange {
  ifRevision?: number | '*'
  idempotencyKey?: string
}

/** @throws TypeError if `data` is not a JSON value */
export function changeText ({ data, ...members }: Line): string {
  const head = JSON.stringify(members)
  return data === undefined ? head : `${head.slice(0, -1)},"data":${jsonTextOf(data)}}`
}
