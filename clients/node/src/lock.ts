import { hostname } from 'node:os'
import { Backoff } from './backoff.ts'
import { ChangewellError, isTemporary } from './error.ts'
import { jsonTextOf } from './json-text.ts'
import { Lease } from './lease.ts'
import type { Contender, LockQueue } from './lock-queue.ts'
import { quickAttemptMs } from './request.ts'
import { keepAlive, withLimit } from './wait.ts'
import type { Comparison } from './writes.ts'

/** Options of a lock. */
export interface LockOptions {
  /** If this process stops responding, another one gets the lock after this time: 1 to 86,400. Default: 15. */
  ttlSeconds?: number | undefined
  /** The value of the key, which others can read. Default: the host name and the process id. */
  value?: unknown
  /** Limits the time to wait for the lock. It has no effect afterwards. */
  signal?: AbortSignal | undefined
  /** With false, the result is undefined if the lock is not free. Default: true. */
  wait?: boolean | undefined
}

/** Errors after which a key no longer exists. */
const goneCodes = ['TENANT_NOT_FOUND', 'COLLECTION_NOT_FOUND']

/** A lock that this process has acquired. It does not keep the process running. */
export class Lock {
  /** The fencing token. Each holder of the lock has a larger token than all holders before it. */
  readonly token: number
  /** The key of this holder: the name of the lock, a slash and the id of the lease. */
  readonly key: string
  /** A comparison for a transaction. It matches only while the server regards this process as the holder. */
  readonly condition: Required<Comparison>
  readonly #lease: Lease
  readonly #ending = new AbortController()

  private constructor (queue: LockQueue, lease: Lease, { key, revision }: Contender, since: number) {
    this.token = revision
    this.key = key
    this.condition = Object.freeze({ tenant: queue.tenant, collection: queue.collection, key, revision })
    this.#lease = lease
    lease.signal.addEventListener('abort', () => this.#ending.abort(lease.signal.reason))
    void this.#watch(queue, since)
  }

  /** See `Client.lock`. */
  static async acquire (queue: LockQueue, options: LockOptions): Promise<Lock | undefined> {
    const { ttlSeconds, value = { host: hostname(), pid: process.pid }, signal, wait = true } = options
    const data = jsonTextOf(value)
    const description = [...`lock ${queue.name}`].slice(0, 100).join('')
    const backoff = new Backoff(queue.http.pauses)
    let hasJoined = false
    return keepAlive((async () => {
      for (;;) {
        let lease: Lease | undefined
        try {
          const granted = lease = await Lease.grant(queue.http, { ttlSeconds, description, signal })
          const lock = await withLimit(signal, undefined, async (limit, abort) => {
            granted.signal.addEventListener('abort', abort)
            const own = await queue.join(granted.id, data, limit)
            hasJoined = true
            const since = await waitForTurn(queue, own, wait, limit)
            if (since === undefined) return undefined
            if (!granted.isHeld || limit.aborted) throw limit.reason
            return new Lock(queue, granted, own, since)
          })
          if (lock === undefined) await leave(lease)
          return lock
        } catch (error) {
          const problem = ChangewellError.from(lease?.signal.reason ?? error)
          if (lease !== undefined) await leave(lease)
          signal?.throwIfAborted()
          // A waiter outlasts an outage: it joins the queue again, at the end.
          if (!wait || !hasJoined || !(isTemporary(problem) || problem.code === 'LEASE_NOT_FOUND')) throw problem
          await backoff.pause(problem.retryAfterMs, { signal })
        }
      }
    })())
  }

  /**
   * Aborts when the lock is lost or released. The reason is a ChangewellError with a code of `Lease.signal`, or with
   * `LOCK_LOST` if the key was deleted or overwritten, or its tenant was renamed.
   */
  get signal (): AbortSignal {
    return this.#ending.signal
  }

  /** False after the lock is lost or released. Reads the clocks, so it is also correct after a pause of the process. */
  get isHeld (): boolean {
    return this.remainingMs > 0
  }

  /** Milliseconds until the lock counts as lost if no renewal succeeds. 0 after it is lost or released. */
  get remainingMs (): number {
    return this.signal.aborted ? 0 : this.#lease.remainingMs
  }

  /**
   * Passes the lock to the next waiter. Also call it after a loss, when your work has stopped.
   *
   * @param options.timeoutMs time limit in milliseconds, including all retries; default: 30,000
   * @throws ChangewellError if no node confirms the request. The lock then ends after its time.
   */
  release (options?: { timeoutMs?: number | undefined }): Promise<void> {
    return this.#lease.revoke(options)
  }

  [Symbol.asyncDispose] (): Promise<void> {
    return this.release()
  }

  /** Notices when another program deletes the key. Outages need no handling here, because they end the lease. */
  async #watch (queue: LockQueue, since: number): Promise<void> {
    const { key, token, signal } = this
    const backoff = new Backoff(queue.http.pauses)
    while (!signal.aborted) {
      await queue.changed(key, since, backoff, signal)
      try {
        const { contenders, revision } = await queue.read(signal, key)
        if (contenders[0]?.revision !== token) break
        since = revision
      } catch (error) {
        if (goneCodes.includes((error as ChangewellError).code)) break
        await backoff.pause(0, { signal })
      }
    }
    this.#ending.abort(lostKey(key))
  }
}

/**
 * Waits until a key is the first of the queue, and returns a revision at which it was. Each waiter follows only the key
 * before its own, so a release wakes one waiter.
 *
 * @param wait with false, the result is undefined if another key is the first
 */
async function waitForTurn (
  queue: LockQueue, own: Contender, wait: boolean, signal: AbortSignal
): Promise<number | undefined> {
  const backoff = new Backoff(queue.http.pauses)
  for (;;) {
    const { contenders, revision } = await queue.read(signal)
    const place = contenders.findIndex((each) => each.key === own.key && each.revision === own.revision)
    if (place === -1) throw lostKey(own.key)
    if (place === 0) return revision
    if (!wait) return undefined
    await queue.changed(contenders[place - 1]!.key, revision, backoff, signal)
  }
}

/** Leaves the queue. If no node responds, the lease ends by itself. */
async function leave (lease: Lease): Promise<void> {
  await lease.revoke({ timeoutMs: 2 * quickAttemptMs }).catch(() => {})
}

function lostKey (key: string): ChangewellError {
  return new ChangewellError({ code: 'LOCK_LOST', message: `The key ${key} was deleted or overwritten, its tenant was renamed, or its lease has ended.` })
}
