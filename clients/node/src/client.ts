import { randomUUID } from 'node:crypto'
import { Attempts } from './attempts.ts'
import { Backoff } from './backoff.ts'
import { assertDefined, assertName, assertTimeout } from './checks.ts'
import { Entry } from './entry.ts'
import { ChangewellError, dependsOnNode, isTemporary } from './error.ts'
import { parseLine } from './feed.ts'
import { bodyOf, Http, type ConnectionOptions, type RequestOptions } from './http.ts'
import { jsonTextOf } from './json-text.ts'
import { SharedWrites } from './shared-writes.ts'
import { storedValueOf, type StoredValue } from './values.ts'
import { keepAlive } from './wait.ts'
import {
  assertRevision, changeText, patchTypeOf, putLine, transactionText, writtenOf, type Transaction,
  type TransactionOptions, type TransactionResult, type WriteOptions, type Written,
} from './writes.ts'

const timeoutMsDefault = 30_000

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
   * different keys can be applied in any order.
   *
   * @param value any JSON value, or a `RawJson`
   * @throws ChangewellError with the code of the server, such as `PRECONDITION_FAILED`. When the time limit ends:
   *   `OUTCOME_UNKNOWN` if the write may have been applied, otherwise the last error.
   * @throws TypeError if the value cannot be stored as JSON, such as `NaN`, or if an option is undefined
   */
  async put (collection: string, key: string, value: unknown, options?: WriteOptions): Promise<Written> {
    if (value === undefined) throw new TypeError('The value must not be undefined. Use delete() to delete a key.')
    return await this.#write(collection, key, value, options)
  }

  /**
   * Changes a part of a value, atomically. The server applies the patch to the current value, so concurrent patches
   * lose no update. To apply a patch after another write, await that write first. With the option `inherit`, a patch
   * of an inherited value stores the result as an override.
   *
   * @param patch an object is a JSON Merge Patch (RFC 7396): it sets its fields, and null removes a field. An array is
   *   a JSON Patch (RFC 6902). A `RawJson` can contain either.
   * @throws ChangewellError `KEY_NOT_FOUND` if the key does not exist; `PATCH_FAILED` if the patch does not fit the
   *   value; otherwise the same errors as `put`
   * @throws TypeError if the patch is not an object or array, or as `put`
   */
  async patch (
    collection: string, key: string, patch: object, { timeoutMs, ...options }: WriteOptions = {}
  ): Promise<Written> {
    assertNames(collection, key)
    assertDefined(options)
    const { idempotencyKey = newIdempotencyKey(), ifRevision, message } = options
    const body = jsonTextOf(patch)
    const headers: Record<string, string> = { 'content-type': patchTypeOf(body), 'idempotency-key': idempotencyKey }
    if (ifRevision !== undefined) headers['if-match'] = ifRevision === '*' ? '*' : `"${ifRevision}"`
    const parameters = message === undefined ? [] : [`message=${encodeURIComponent(message)}`]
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
      return storedValueOf(new Entry(key, text, head.revision, Date.parse(head.timestamp), head.from))
    } catch (error) {
      if ((error as ChangewellError).code === 'KEY_NOT_FOUND') return undefined
      throw error
    }
  }

  /** @param data undefined deletes the key */
  #write (collection: string, key: string, data: unknown, options?: WriteOptions): Promise<Written> {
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

  async #request (path: string, options: RequestOptions, timeoutMs = timeoutMsDefault): Promise<string> {
    assertTimeout(timeoutMs)
    const { nodes, pauses } = this.#http
    const attempts = new Attempts(options.body !== undefined)
    const backoff = new Backoff(pauses)
    const signal = AbortSignal.timeout(timeoutMs)
    return keepAlive((async () => {
      while (!signal.aborted) {
        const node = nodes.current
        try {
          const response = await this.#http.send(node, path, { ...options, signal, onSend: () => attempts.sent() })
          const text = await bodyOf(response)
          assertRevision(JSON.parse(text))
          backoff.succeeded()
          return text
        } catch (error) {
          if (signal.aborted) break
          const problem = ChangewellError.from(error)
          if (!isTemporary(problem)) throw attempts.rejection(problem)
          attempts.failed(problem)
          if (dependsOnNode(problem)) nodes.skip(node)
          await backoff.pause(problem.retryAfterMs, { signal })
        }
      }
      throw attempts.timeout()
    })())
  }
}

function keyPath (...names: [tenant: string, collection: string, key: string]): string {
  const [tenant, collection, key] = names.map(encodeURIComponent)
  return `/tenants/${tenant}/collections/${collection}/keys/${key}`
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
