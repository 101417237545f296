import { ChangewellError } from './error.ts'
import { bodyOf, type Http } from './http.ts'
import type { Node } from './nodes.ts'
import { parseResponse, quickAttemptMs, request } from './request.ts'

/** Options of a new lease. */
export interface LeaseOptions {
  /** The lease ends this long after its last renewal: 1 to 86,400. Default: 15. */
  ttlSeconds?: number | undefined
  /** Text for the list of leases, with at most 200 characters. */
  description?: string | undefined
  /** Limits the time to wait for the lease. It has no effect afterwards. */
  signal?: AbortSignal | undefined
}

/** A lease in the list of the server. */
export interface LeaseInfo {
  readonly id: string
  readonly ttlSeconds: number
  readonly secondsLeft: number
  /** The identity that has created the lease. Absent for an anonymous caller. */
  readonly holder?: string
  readonly description?: string
  readonly keyCount: number
  /** At most 10 of the keys. */
  readonly keys: ReadonlyArray<{ readonly tenant: string, readonly collection: string, readonly key: string }>
}

/** The response for a single lease. */
export interface LeaseState extends LeaseInfo {
  /** Absent before cluster version 3. */
  readonly lock?: { readonly tenant: string, readonly waitsFor?: string }
}

interface Grant {
  id: string
  ttlSeconds: number
  clusterId: unknown
}

const ttlSecondsDefault = 15

/** Parts of the time to live. The rest after `trusted` covers clocks with different rates. */
const shares = { renewal: 1 / 3, overdue: 0.6, trusted: 0.8, retry: 0.1 }
const retryMsMax = 1000

/** A time on both clocks. The monotonic clock stops while the machine is suspended, and the wall clock can go back. */
interface Moment {
  monotonic: number
  wall: number
}

/** @param monotonic a recent result of `performance.now()` */
function momentOf (monotonic = performance.now()): Moment {
  return { monotonic, wall: Date.now() - (performance.now() - monotonic) }
}

/**
 * A lease that renews itself until you revoke it, or until it is lost. The server then deletes its keys. A lease does
 * not keep the process running.
 */
export class Lease {
  readonly id: string
  readonly ttlSeconds: number
  readonly #http: Http
  readonly #ending = new AbortController()
  /** When the last successful request was sent. The server counts from a later time. */
  #confirmed: Moment
  /** The cluster that has last confirmed the lease. A restored cluster has a new id. */
  #clusterId: unknown
  /** The node of the last attempt, until a renewal succeeds. */
  #tried: Node | null = null
  #problem: ChangewellError | null = null
  #timer: NodeJS.Timeout | undefined
  /** The last 401 since a renewal has succeeded. After several of them, the node only reports too many attempts. */
  #rejection: ChangewellError | null = null
  /** True if the current renewal has started too late. */
  #wasPaused = false
  #isRevoked = false

  private constructor (http: Http, { id, ttlSeconds, clusterId }: Grant, confirmed: Moment) {
    this.id = id
    this.#clusterId = clusterId
    this.ttlSeconds = ttlSeconds
    this.#http = http
    this.#confirmed = confirmed
    this.#tick()
  }

  /** See `Client.lease`. */
  static grant (http: Http, { ttlSeconds = ttlSecondsDefault, description, signal }: LeaseOptions): Promise<Lease> {
    // If a response is lost, its lease has no keys and ends by itself.
    return request(http, '/leases', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ttlSeconds, description }),
      attemptMs: quickAttemptMs,
      signal,
    }, ({ text, headers, sentAt }) => {
      const grant = { id: parseResponse(text, 'id').id, ttlSeconds, clusterId: headers['changewell-cluster-id'] }
      const lease = new Lease(http, grant, momentOf(sentAt))
      if (lease.isHeld) return lease
      throw new ChangewellError({ code: 'UNREACHABLE', message: 'The node has granted the lease too late. Increase ttlSeconds.' })
    })
  }

  /** For `Lock`: stops the renewals. The server keeps the lease until its time ends, or until `revoke`. */
  static abandon (lease: Lease, reason: ChangewellError): void {
    lease.#end(reason)
  }

  /** For `Lock`: remembers an error that can explain why the renewals fail. */
  static note (lease: Lease, problem: ChangewellError): void {
    if (problem.code === 'UNAUTHENTICATED') lease.#rejection = problem
  }

  /** For `Lock`: reads a lease from the server. Ends the lease if another cluster responds that it has none. */
  static async read (lease: Lease, signal: AbortSignal): Promise<LeaseState> {
    try {
      const options = { attemptMs: quickAttemptMs, signal }
      return await request(lease.#http, `/leases/${lease.id}`, options, ({ text }) => parseResponse(text, 'keys'))
    } catch (error) {
      const problem = ChangewellError.from(error)
      if (problem.code === 'LEASE_NOT_FOUND' && lease.#isOtherCluster(problem)) lease.#endAsMissing(problem)
      throw error
    }
  }

  /**
   * Aborts when the lease is lost or revoked. The reason is a ChangewellError:
   *
   * - `LEASE_UNCONFIRMED`: no node has confirmed the lease for 80 % of its time. The server has not ended it yet.
   * - `LEASE_NOT_FOUND`: the server has ended the lease, for example because an administrator has revoked it
   * - `CLOSED`: you have called `revoke`
   */
  get signal (): AbortSignal {
    return this.#ending.signal
  }

  /** False after the lease is lost or revoked. Reads the clocks, so it is also correct after a pause of the process. */
  get isHeld (): boolean {
    return this.remainingMs > 0
  }

  /** Milliseconds until the lease counts as lost if no renewal succeeds. 0 after it is lost or revoked. */
  get remainingMs (): number {
    const remainingMs = this.#msUntil(shares.trusted)
    if (remainingMs <= 0 && !this.signal.aborted) {
      this.#end(new ChangewellError({ code: 'LEASE_UNCONFIRMED', message: this.renewalFailure, cause: this.#problem }))
    }
    return this.signal.aborted ? 0 : remainingMs
  }

  /** Explains why `remainingMs` is running out, for a program that stops its work before the lease is lost. */
  get renewalFailure (): string {
    return `The lease ${this.id} was not renewed in time. ${this.#obstacle()}`
  }

  /**
   * Stops the renewals, ends the lease and deletes its keys. It is no error if the lease has already ended.
   *
   * @param options.timeoutMs time limit in milliseconds, including all retries; default: 30,000
   * @throws ChangewellError if no node confirms the request. The lease then ends after its time.
   */
  async revoke ({ timeoutMs }: { timeoutMs?: number | undefined } = {}): Promise<void> {
    this.#end(new ChangewellError({ code: 'CLOSED', message: `The lease ${this.id} was revoked by its holder` }))
    if (this.#isRevoked) return
    try {
      const options = { method: 'DELETE', timeoutMs, attemptMs: quickAttemptMs }
      await request(this.#http, `/leases/${this.id}`, options, ({ text }) => parseResponse(text, 'revision'))
    } catch (error) {
      if ((error as ChangewellError).code !== 'LEASE_NOT_FOUND') throw error
    }
    this.#isRevoked = true
  }

  [Symbol.asyncDispose] (): Promise<void> {
    return this.revoke()
  }

  /** Returns the id, so that the option `lease` of a write accepts this object. */
  toJSON (): string {
    return this.id
  }

  #obstacle (): string {
    const problem = this.#problem
    if (this.#wasPaused || this.#isOverdue()) return 'This process was paused, or its clock has jumped.'
    if (this.#rejection !== null) return `The credentials were revoked or have expired. ${this.#rejection.message}`
    if (problem === null) return 'No node has responded.'
    if (problem.code === 'UNREACHABLE') return `No node has responded. ${problem.message}`
    return problem.message
  }

  /** Returns true if the first attempt of a renewal should have started long ago. */
  #isOverdue (): boolean {
    return this.#tried === null && this.#msUntil(shares.overdue) <= 0
  }

  #msUntil (share: number): number {
    const { monotonic, wall } = this.#confirmed
    return share * this.ttlSeconds * 1000 - Math.max(performance.now() - monotonic, Date.now() - wall)
  }

  /** Runs at least once a second, because no timer notices that the machine was suspended. */
  #tick (): void {
    const { remainingMs } = this
    if (remainingMs === 0) return
    const dueMs = this.#msUntil(shares.renewal)
    if (dueMs <= 0) void this.#renew()
    const delayMs = dueMs > 0 ? dueMs : shares.retry * this.ttlSeconds * 1000
    this.#timer = setTimeout(() => this.#tick(), Math.min(delayMs, retryMsMax, remainingMs)).unref()
  }

  /** Earlier attempts continue, because their node may only be slow. */
  async #renew (): Promise<void> {
    const { nodes } = this.#http
    if (this.#tried === null) this.#wasPaused = this.#isOverdue()
    else nodes.skip(this.#tried)
    const node = this.#tried = nodes.current
    const sent = momentOf()
    try {
      const response = await this.#http.send(node, `/leases/${this.id}/renew`, { method: 'POST' })
      parseResponse(await bodyOf(response), 'id')
      this.#clusterId = response.headers['changewell-cluster-id']
      if (this.isHeld && sent.monotonic > this.#confirmed.monotonic) this.#confirmed = sent
      this.#tried = this.#problem = this.#rejection = null
      this.#wasPaused = false
    } catch (error) {
      const problem = this.#problem = ChangewellError.from(error)
      Lease.note(this, problem)
      if (problem.code === 'LEASE_NOT_FOUND') this.#endAsMissing(problem)
    }
  }

  #isOtherCluster ({ details }: ChangewellError): boolean {
    return details.clusterId !== this.#clusterId
  }

  /** The server lets a lease expire only after this object has given it up, so an expiry is not the cause. */
  #endAsMissing (problem: ChangewellError): void {
    const { code, status, details } = problem
    const message = this.#isOtherCluster(problem)
      ? `The cluster was restored or replaced, and does not have the lease ${this.id}.`
      : `The lease ${this.id} was revoked, or this client has changed its identity.`
    if (this.isHeld) this.#end(new ChangewellError({ code, status, details, message, cause: problem }))
  }

  #end (reason: ChangewellError): void {
    clearTimeout(this.#timer)
    this.#ending.abort(reason)
  }
}

/** See `Client.leases`. */
export async function listLeases (http: Http): Promise<LeaseInfo[]> {
  const leases: LeaseInfo[] = []
  for (let query = ''; ;) {
    const page = await request(http, `/leases${query}`, {}, ({ text }) => parseResponse(text, 'leases'))
    leases.push(...page.leases)
    if (typeof page.next !== 'string') return leases
    query = `?after=${encodeURIComponent(page.next)}`
  }
}
