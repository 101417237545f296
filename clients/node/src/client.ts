import { randomUUID } from 'node:crypto'
import { assertDefined, assertName, assertOptions, assertTimeout } from './checks.ts'
import { Election } from './election.ts'
import { Entry } from './entry.ts'
import type { ChangewellError } from './error.ts'
import { expiryOf } from './expiry.ts'
import { parseLine } from './feed.ts'
import { Http, type ConnectionOptions, type RequestOptions } from './http.ts'
import { jsonTextOf } from './json-text.ts'
import { Lease, listLeases, type LeaseInfo, type LeaseOptions } from './lease.ts'
import { Lock, type LockOptions } from './lock.ts'
import { LockQueue } from './lock-queue.ts'
import { keyPath, request, timeoutMsDefault } from './request.ts'
import { SharedWrites } from './shared-writes.ts'
import { storedValueOf, type StoredValue } from './values.ts'
import {
  assertRevision, changeText, patchTypeOf, putLine, transactionText, writtenOf, type PutOptions, type Transaction,
  type TransactionOptions, type TransactionResult, type WriteOptions, type Written,
} from './writes.ts'

/** Idempotency keys contain a random part for this process, and a counter. */
const processId = randomUUID()
let writes = 0

function newIdempotencyKey (): string {
  return `${processId}-${++writes}`
}

/** Reads and writes the keys of one tenant. Repeats failed requests on other nodes until the time limit. */
export class TenantRequests {
  readonly #http: Http
  readonly #tenant: () => [string, (string | undefined)?]
  readonly #inherit: boolean
  readonly #writes: SharedWrites

  /**
   * @param tenant returns the name and the id of the tenant, the preferred one first. The second can be missing.
   * @param inherit if true, `get` and `patch` also use inherited values
   */
  constructor (http: Http, tenant: () => [string, (string | undefined)?], inherit = false) {
    this.#inherit = inherit
    this.#http = http
    this.#tenant = tenant
    this.#writes = new SharedWrites(http)
  }

  /**
   * Sets a key. Calls of `put` and `delete` for the same key are applied in their order, also if you do not await them.
   * There is one exception: a write that failed with `OUTCOME_UNKNOWN` can be applied after later writes. Writes to
   * different keys can be applied in any order. Without `ttlSeconds` and `lease`, the key becomes permanent.
   *
   * @param value any JSON value, or a `RawJson`
   * @throws ChangewellError with the code of the server, such as `PRECONDITION_FAILED`. When the time limit ends:
   *   `OUTCOME_UNKNOWN` if the write may have been applied, otherwise the last error.
   * @throws TypeError if the value cannot be stored as JSON, such as `NaN`, or if an option is undefined
   */
  async put (collection: string, key: string, value: unknown, options?: PutOptions): Promise<Written> {
    if (value === undefined) throw new TypeError('The value must not be undefined. Use delete() to delete a key.')
    return await this.#write(collection, key, value, options)
  }

  /**
   * Changes a part of a value, atomically. The server applies the patch to the current value, so concurrent patches
   * lose no update. To apply a patch after another write, await that write first. With the option `inherit`, a patch
   * of an inherited value stores the result as an override. Without `ttlSeconds` and `lease`, the key keeps its expiry.
   *
   * @param patch an object is a JSON Merge Patch (RFC 7396): it sets its fields, and null removes a field. An array is
   *   a JSON Patch (RFC 6902). A `RawJson` can contain either.
   * @throws ChangewellError `KEY_NOT_FOUND` if the key does not exist; `PATCH_FAILED` if the patch does not fit the
   *   value; otherwise the same errors as `put`
   * @throws TypeError if the patch is not an object or array, or as `put`
   */
  async patch (
    collection: string, key: string, patch: object, { timeoutMs, ...options }: PutOptions = {}
  ): Promise<Written> {
    assertNames(collection, key)
    assertDefined(options)
    const { idempotencyKey = newIdempotencyKey(), ifRevision, message, ttlSeconds, keepPrevious, lease } = options
    const body = jsonTextOf(patch)
    const headers: Record<string, string> = { 'content-type': patchTypeOf(body), 'idempotency-key': idempotencyKey }
    if (ifRevision !== undefined) headers['if-match'] = ifRevision === '*' ? '*' : `"${ifRevision}"`
    const parameters = message === undefined ? [] : [`message=${encodeURIComponent(message)}`]
    if (ttlSeconds !== undefined) parameters.push(`ttlSeconds=${encodeURIComponent(ttlSeconds)}`)
    if (keepPrevious !== undefined) parameters.push(`keepPrevious=${encodeURIComponent(keepPrevious)}`)
    if (lease !== undefined) parameters.push(`lease=${encodeURIComponent(lease instanceof Lease ? lease.id : lease)}`)
    if (this.#inherit) parameters.push('inherit=true')
    const query = parameters.length === 0 ? '' : `?${parameters.join('&')}`
    return writtenOf(JSON.parse(await this.#withTenant((tenant) => (
      this.#request(keyPath(tenant, collection, key) + query, { method: 'PATCH', headers, body }, timeoutMs)))))
  }

  /**
   * Deletes a key.
   *
   * @throws ChangewellError `KEY_NOT_FOUND` if the key does not exist; otherwise the same errors as `put`
   */
  async delete (collection: string, key: string, options?: WriteOptions): Promise<Written> {
    return await this.#write(collection, key, undefined, options)
  }

  /**
   * Compares the revisions of keys, and then applies one of two lists of changes atomically.
   *
   * @throws ChangewellError the same errors as `put`
   */
  async transaction (
    transaction: Transaction, { timeoutMs, ...options }: TransactionOptions = {}
  ): Promise<TransactionResult> {
    assertDefined(options)
    const { idempotencyKey = newIdempotencyKey() } = options
    const { changes, ...result } = JSON.parse(await this.#withTenant((tenant) => this.#request('/transactions', {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
      body: transactionText(tenant, transaction),
    }, timeoutMs)))
    return { ...result, changes: changes.map(writtenOf) }
  }

  /**
   * Reads one key from the server. Returns undefined if the key does not exist. To read many keys, open a replica.
   *
   * @param options.timeoutMs time limit in milliseconds, including all retries; default: 30,000
   * @throws ChangewellError
   */
  async get<Value = unknown> (
    collection: string, key: string, { timeoutMs }: { timeoutMs?: number } = {}
  ): Promise<StoredValue<Value> | undefined> {
    assertNames(collection, key)
    try {
      const path = keyPath(this.#tenant()[0], collection, key)
      const { head, text } = parseLine(Buffer.from(await this.#request(path, { inherit: this.#inherit }, timeoutMs)))
      return storedValueOf(new Entry(key, text, head.revision, Date.parse(head.timestamp), head.from, expiryOf(head)))
    } catch (error) {
      if ((error as ChangewellError).code === 'KEY_NOT_FOUND') return undefined
      throw error
    }
  }

  /**
   * Creates a lease that renews itself. Keys that you write with the option `lease` are deleted when it ends.
   *
   * @throws ChangewellError; `ROUTE_NOT_FOUND` if the node has a release without leases
   */
  async lease (options: LeaseOptions = {}): Promise<Lease> {
    assertOptions(options, ['ttlSeconds', 'description', 'signal'])
    return await Lease.grant(this.#http, options)
  }

  /**
   * Lists the leases of the caller, in all tenants. An administrator gets all leases.
   *
   * @throws ChangewellError
   */
  leases (): Promise<LeaseInfo[]> {
    return listLeases(this.#http)
  }

  /**
   * Waits for a lock. Waiters get it in the order of their arrival. A waiter that loses its lease in an outage joins
   * the queue again. The lock is not reentrant: a second call waits for the release of the first.
   *
   * @param collection an existing or inherited collection, which gets a key for the holder and for each waiter
   * @throws ChangewellError if the server rejects a request, or if no node responds at the start
   * @throws the reason of the signal when it aborts
   */
  lock (collection: string, name: string, options?: LockOptions & { wait?: true | undefined }): Promise<Lock>
  lock (collection: string, name: string, options: LockOptions): Promise<Lock | undefined>
  async lock (collection: string, name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    assertOptions(options, ['ttlSeconds', 'value', 'signal', 'wait'])
    return await Lock.acquire(this.#queue(collection, name), options)
  }

  /** Returns an election, in which this process can campaign or observe the leader. Sends no request. */
  election<Value = unknown> (collection: string, name: string): Election<Value> {
    return new Election(() => this.#queue(collection, name))
  }

  /** @param data undefined deletes the key */
  #write (collection: string, key: string, data: unknown, options?: PutOptions): Promise<Written> {
    assertNames(collection, key)
    const name = `${collection}\n${key}`
    const idempotencyKey = newIdempotencyKey()
    if (options === undefined && data !== undefined) {
      const [tenant] = this.#tenant()
      return this.#writes.send(name, putLine(tenant, collection, key, idempotencyKey, data), timeoutMsDefault)
    }
    const { timeoutMs = timeoutMsDefault, ...members } = options ?? {}
    assertDefined(members)
    assertTimeout(timeoutMs)
    const type = data === undefined ? 'delete' : 'put'
    return this.#withTenant((tenant) => {
      const text = changeText({ tenant, type, collection, key, data, idempotencyKey, ...members })
      return this.#writes.send(name, `${text}\n`, timeoutMs)
    })
  }

  /**
   * The server accepts a known idempotency key only with an identical write. An earlier call may have used the name
   * of the tenant instead of its id, or the reverse. The second request writes nothing, because the key is known.
   */
  #withTenant<Result> (send: (tenant: string) => Promise<Result>): Promise<Result> {
    const [tenant, other] = this.#tenant()
    return send(tenant).catch((error: ChangewellError) => (
      error.code === 'IDEMPOTENCY_KEY_REUSED' && other !== undefined ? send(other) : Promise.reject(error)))
  }

  #request (path: string, options: RequestOptions, timeoutMs: number | undefined): Promise<string> {
    return request(this.#http, path, { ...options, timeoutMs }, ({ text }) => {
      assertRevision(JSON.parse(text))
      return text
    })
  }

  #queue (collection: string, name: string): LockQueue {
    return new LockQueue(this.#http, this.#tenant()[0], collection, name)
  }
}

function assertNames (collection: string, key: string): void {
  assertName('The name of the collection', collection)
  assertName('The key', key)
}

/** Options of a `Client`. */
export interface ClientOptions extends ConnectionOptions {
  /** Name or id of the tenant. */
  tenant: string
  /** If true, `get` and `patch` also use the values that ancestors share. Default: false. */
  inherit?: boolean | undefined
}

/** A client without a local copy, for programs that write or read only a few keys. */
export class Client extends TenantRequests {
  /** @throws TypeError if an option is invalid */
  constructor (options: ClientOptions) {
    assertName('The option "tenant"', options.tenant)
    super(new Http(options), () => [options.tenant], options.inherit === true)
  }
}
