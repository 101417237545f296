import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Backoff } from './backoff.ts'
import { ChangewellError, isTemporary } from './error.ts'
import { jsonTextOf } from './json-text.ts'
import { Lease } from './lease.ts'
import { findLoss, lossBy } from './lock-loss.ts'
import { LockQueue, type Contender } from './lock-queue.ts'
import { quickAttemptMs, request } from './request.ts'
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

/** A holder checks its key at this interval, or with each renewal if that is sooner. */
const checkMsMax = 5000
/** The time for a holder to stop its work after its key is gone. A long lease must not block the next holder. */
const stopMsMax = 15_000
/** No feed reports the end of a lease without keys, so a waiter asks at this interval. */
const pollMs = 500
/** A waiter reads the queue again after this many times of its lease, in case it follows a renamed tenant. */
const rereadTtls = 4

/** The state in which a contender has become the holder. */
interface Turn {
  /** The name of the tenant, also if the program uses the id. */
  tenant: string
  revision: number
}

/** A lock that this process has acquired. It does not keep the process running. */
export class Lock {
  /** The fencing token. Each holder of the lock has a larger token than all holders before it. */
  readonly token: number
  /** The key of this holder: the name of the lock, a slash and the id of the lease. */
  readonly key: string
  /** A comparison for a transaction. It matches only while the server regards this process as the holder. */
  readonly condition: Required<Comparison>
  readonly #lease: Lease
  readonly #queue: LockQueue

  private constructor ({ http, collection, name }: LockQueue, lease: Lease, { key, revision }: Contender, turn: Turn) {
    const { tenant } = turn
    this.token = revision
    this.key = key
    this.condition = Object.freeze({ tenant, collection, key, revision })
    this.#lease = lease
    this.#queue = new LockQueue(http, tenant, collection, name)
    void this.#follow(turn.revision)
    void this.#checkRegularly()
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
            const turn = await waitForTurn(queue, own, { lease: granted, wait, signal: limit })
            if (turn === undefined) return undefined
            if (!granted.isHeld || limit.aborted) throw limit.reason
            return new Lock(queue, granted, own, turn)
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
   * `LOCK_LOST` if the key was deleted or overwritten, or its tenant was renamed. The message names the cause.
   */
  get signal (): AbortSignal {
    return this.#lease.signal
  }

  /** False after the lock is lost or released. Reads the clocks, so it is also correct after a pause of the process. */
  get isHeld (): boolean {
    return this.remainingMs > 0
  }

  /** Milliseconds until the lock counts as lost if no renewal succeeds. 0 after it is lost or released. */
  get remainingMs (): number {
    return this.#lease.remainingMs
  }

  /** Explains why `remainingMs` is running out, for a program that stops its work before the lock is lost. */
  get renewalFailure (): string {
    return this.#lease.renewalFailure
  }

  /**
   * Passes the lock to the next waiter. Also call it after a loss, when your work has stopped, so that the
   * next waiter continues at once.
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

  /** Notices when another program changes the key. Outages need no handling here, because they end the lease. */
  async #follow (revision: number): Promise<void> {
    const { key, signal } = this
    const backoff = new Backoff(this.#queue.http.pauses)
    while (!signal.aborted) {
      const change = await this.#queue.changed({ revision }, { key, backoff, signal })
      const loss = change === undefined ? undefined : lossBy(change, this.condition)
      if (loss !== undefined) return this.#lose(loss)
      const checked = await this.#check()
      if (checked === undefined) await backoff.pause(0, { signal })
      else revision = change?.revision ?? checked
    }
  }

  /** The feed does not report the rename of an ancestor. */
  async #checkRegularly (): Promise<void> {
    const { signal } = this
    const intervalMs = Math.min(checkMsMax, this.#lease.ttlSeconds * 1000 / 3)
    while (!signal.aborted) {
      await sleep(intervalMs, undefined, { signal, ref: false }).catch(() => {})
      await this.#check()
    }
  }

  /** Ends the lock if its key is not in its place. Returns a revision at which it was, or undefined. */
  async #check (): Promise<number | undefined> {
    const { key, token, signal } = this
    try {
      const { contenders, revision } = await this.#queue.read(signal, { prefix: key, isBackground: true })
      if (contenders[0]?.revision === token) return revision
    } catch (error) {
      const problem = ChangewellError.from(error)
      Lease.note(this.#lease, problem)
      if (!goneCodes.includes(problem.code)) return undefined
    }
    this.#lose(await withLimit(signal, quickAttemptMs, (limit) => findLoss(this.condition, {
      lease: () => Lease.read(this.#lease, limit),
      page: (path) => request(this.#queue.http, path, { signal: limit }, ({ text }) => JSON.parse(text)),
    })))
    return undefined
  }

  #lose (message: string): void {
    // After a pause, this getter ends the lease with the earlier cause.
    if (!this.isHeld) return
    Lease.abandon(this.#lease, new ChangewellError({ code: 'LOCK_LOST', message }))
    setTimeout(() => void leave(this.#lease), stopMsMax).unref()
  }
}

/**
 * Waits until a key is the first of the queue, and until all earlier contenders have ended their leases. Each waiter
 * follows only the key before its own, so a release wakes one waiter.
 *
 * @param options.wait with false, the result is undefined if another contender is the first
 */
async function waitForTurn (
  queue: LockQueue, own: Contender, { lease, wait, signal }: { lease: Lease, wait: boolean, signal: AbortSignal }
): Promise<Turn | undefined> {
  const backoff = new Backoff(queue.http.pauses)
  const timeoutMs = rereadTtls * lease.ttlSeconds * 1000
  for (;;) {
    const { contenders, revision } = await queue.read(signal)
    const place = contenders.findIndex((each) => each.key === own.key && each.revision === own.revision)
    if (place === -1) throw lostPlace(own)
    if (place === 0) {
      // An earlier holder whose key was deleted or renamed away may still be working.
      const { keys, lock } = await Lease.read(lease, signal)
      const tenant = keys[0]?.tenant
      const asked = isTenantId(queue.tenant) ? lock?.tenant ?? tenant : queue.tenant
      if (tenant === undefined || tenant !== asked) throw lostPlace(own)
      if (lock?.waitsFor === undefined) return { tenant, revision }
    }
    if (!wait) return undefined
    if (place === 0) await sleep(pollMs, undefined, { signal })
    else await queue.changed({ revision }, { key: contenders[place - 1]!.key, backoff, signal, timeoutMs })
  }
}

function isTenantId (reference: string): boolean {
  return /^\d+$/.test(reference)
}

/** Leaves the queue. If no node responds, the lease ends by itself. */
async function leave (lease: Lease): Promise<void> {
  await lease.revoke({ timeoutMs: 2 * quickAttemptMs }).catch(() => {})
}

function lostPlace ({ key }: Contender): ChangewellError {
  const message = `The key ${key} has left the queue before it got the lock. Try again.`
  return new ChangewellError({ code: 'LOCK_LOST', message })
}
