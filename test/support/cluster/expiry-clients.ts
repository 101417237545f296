import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, type Lock } from '../../../clients/node/src/index.ts'
import { ExpiryHistory, type ObservedChange } from '../consistency/expiry-history.ts'
import { Violation } from '../consistency/violation.ts'
import { waitFor } from '../wait-for.ts'
import type { ApiResponse, Cluster, ClusterNode } from './cluster.ts'

/** Longer than most elections, so that some leases survive them. */
const leaseSeconds = 3

/** On a busy machine, a shorter lock is often lost before its holder knows that it has the lock. */
const lockSeconds = 6

const pauseMs = 200

/** A new cluster accepts leases when all members have reported their version. */
export function waitForVersion2 (cluster: Cluster): Promise<void> {
  return waitFor(async () => {
    const views = await Promise.all(cluster.up.map((node) => node.view()))
    return views.every(({ clusterVersion }) => clusterVersion >= 2)
  }, 'cluster version 2')
}

/**
 * Clients that write keys with a time, renew and abandon leases, and compete for a lock. They use all nodes, including
 * paused and isolated ones, and write to the collection of `createCollection`.
 */
export class ExpiryClients {
  readonly history: ExpiryHistory
  /** Number of times that a client has held the lock. */
  holds = 0
  readonly #cluster: Cluster
  readonly #name = randomUUID().slice(0, 8)
  readonly #stop = new AbortController()
  readonly #writers: Promise<void>[]
  readonly #readers: Promise<void>[]
  #isReading = true
  #failure: Error | null = null
  #holder: Lock | null = null
  #guardedToken = 0

  private constructor (cluster: Cluster, revision: number) {
    this.#cluster = cluster
    this.history = new ExpiryHistory(revision)
    const writers = [this.#putKeys(), this.#holdLeases(2), this.#holdLeases(50), this.#compete(), this.#compete()]
    this.#writers = writers.map((running) => this.#watch(running))
    this.#readers = [0, 1, 2].map((n) => this.#watch(this.#followFeed(n)))
  }

  static async start (cluster: Cluster): Promise<ExpiryClients> {
    return new ExpiryClients(cluster, (await (await cluster.leader()).view()).revision)
  }

  /** Waits until another key has expired, another lease has ended, and the lock has had another holder. */
  async waitForProgress (): Promise<void> {
    const { counts } = this.history
    const [{ expiredKeys, endedLeases }, holds] = [{ ...counts }, this.holds]
    await this.#waitFor(() => counts.expiredKeys > expiredKeys, 'the expiry of a key')
    await this.#waitFor(() => counts.endedLeases > endedLeases, 'the end of a lease')
    await this.#waitFor(() => this.holds > holds, 'a new holder of the lock')
  }

  /**
   * Abandons all leases, and waits until they and all keys with a time have ended.
   *
   * @throws Violation if the cluster or a lock has broken a promise
   */
  async stopAndCheck (): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#writers)
    await this.#waitFor(async () => {
      const response = await this.#call(0, 'GET', '/leases')
      return response?.status === 200 && (response.body.leases as unknown[]).length === 0 &&
        this.history.revision >= Number(response.headers.get('changewell-revision')) && this.history.temporary.size === 0
    }, 'the end of all leases and of all keys with a time')
    this.#isReading = false
    await Promise.all(this.#readers)
    if (this.#failure !== null) throw this.#failure
  }

  async #waitFor (condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    await waitFor(() => this.#failure === null ? condition() : true, what, 90)
    if (this.#failure !== null) throw this.#failure
  }

  #watch (running: Promise<void>): Promise<void> {
    return running.catch((error: Error) => { this.#failure ??= error })
  }

  /** Sends a request to the nth running node. Returns null if the outcome is unknown. */
  async #call (n: number, ...request: Parameters<ClusterNode['call']>): Promise<ApiResponse | null> {
    const { up } = this.#cluster
    const response = await up[n % up.length]?.call(...request).catch(() => null) ?? null
    if (response === null || response.status >= 500 || response.status === 410) return null
    if (response.status < 300 || response.body.code === 'LEASE_NOT_FOUND') return response
    throw new Error(`${request[0]} ${request[1]} failed: ${JSON.stringify(response.body)}`)
  }

  /** Calls `send` in intervals. Does not wait for responses in between, because a paused node sends none. */
  async #repeat (times: number, send: (turn: number) => Promise<unknown>): Promise<void> {
    const pending: Promise<void>[] = []
    for (let turn = 0; turn < times && !this.#stop.signal.aborted; turn++) {
      pending.push(this.#watch(send(turn).then(() => {})))
      await sleep(pauseMs)
    }
    if (this.#stop.signal.aborted) await Promise.all(pending)
  }

  /** A key is written again after a second, at about the moment at which the shorter time ends. */
  #putKeys (): Promise<void> {
    return this.#repeat(Infinity, (turn) => {
      const time = [{ ttlSeconds: 1 }, { ttlSeconds: 2 }, { ttlSeconds: 1 }, {}][turn % 4]
      const key = `${this.#name}-${Math.floor(turn / 10)}-${turn % 5}`
      return this.#call(turn, 'PUT', `/tenants/t/collections/c/keys/${key}`, { data: performance.now(), ...time })
    })
  }

  /** Grants one lease after the other, and abandons each after a number of renewals. */
  async #holdLeases (renewals: number): Promise<void> {
    for (let n = 0; !this.#stop.signal.aborted; n++) {
      const grantedAt = performance.now()
      const grant = this.#call(n, 'POST', '/leases', { ttlSeconds: leaseSeconds })
      const lease = (await Promise.race([grant, sleep(1000, null)]))?.body.id as string | undefined
      await sleep(pauseMs)
      if (lease === undefined) continue
      this.history.renewed(lease, grantedAt, leaseSeconds)
      const changes = ['a', 'b'].map((key) => ({ tenant: 't', collection: 'c', key: `${lease}-${key}`, data: 1, lease }))
      await Promise.race([this.#call(n, 'POST', '/changes', { changes }), sleep(1000)])
      await this.#repeat(renewals, async (turn) => {
        const sentAt = performance.now()
        const response = await this.#call(n + turn, 'POST', `/leases/${lease}/renew`)
        if (response?.status === 200) this.history.renewed(lease, sentAt, leaseSeconds)
        if (response?.status === 404) this.history.ended(lease, performance.now())
      })
    }
  }

  async #compete (): Promise<void> {
    const { signal } = this.#stop
    while (!signal.aborted) {
      await sleep(pauseMs)
      // The address of a node changes with each start.
      const url = this.#cluster.up.map((node) => node.url)
      if (url.length === 0) continue
      const client = new Client({ url, tenant: 't' })
      const attempt = AbortSignal.any([signal, AbortSignal.timeout(15_000)])
      const lock = await client.lock('c', this.#name, { ttlSeconds: lockSeconds, signal: attempt }).catch(() => undefined)
      if (lock === undefined) continue
      if (lock.isHeld) await this.#hold(client, lock)
      await lock.release().catch(() => {})
    }
  }

  async #hold (client: Client, lock: Lock): Promise<void> {
    const previous = this.#holder
    if (previous?.isHeld === true) throw new Violation('one holder', `${previous.token} and ${lock.token} both hold the lock`)
    if (previous !== null && lock.token <= previous.token) {
      throw new Violation('fencing tokens', `token ${lock.token} follows token ${previous.token}`)
    }
    this.#holder = lock
    this.holds++
    const write = ({ condition, token }: Lock): Promise<boolean> => client.transaction({
      compare: [condition], then: [{ collection: 'c', key: `${this.#name}-guarded`, data: token }],
    }, { timeoutMs: 2000 }).then(({ succeeded }) => succeeded, () => false)
    if (previous !== null && await write(previous)) {
      throw new Violation('guarded writes', `token ${previous.token} can write while ${lock.token} holds the lock`)
    }
    // The holder also writes after it has lost the lock, as a paused program does.
    for (let left = 5; left > 0; left--) await Promise.all([write(lock), sleep(pauseMs)])
  }

  /** Follows the feed of the nth running node. The node that delivers a change first determines its time. */
  async #followFeed (n: number): Promise<void> {
    while (this.#isReading) {
      const response = await this.#call(n, 'GET', `/changes?since=${this.history.revision}&block=1`).catch(() => null)
      const seenAt = performance.now()
      for (const change of (response?.body.changes ?? []) as ObservedChange[]) {
        if (change.revision > this.history.revision) this.#checkGuarded(change)
        this.history.observe(change, seenAt)
      }
      await sleep(response === null ? pauseMs : 50)
    }
  }

  #checkGuarded ({ key, data, revision }: ObservedChange): void {
    if (key !== `${this.#name}-guarded`) return
    const token = Number(data)
    const exists = [...this.history.temporary.values()].some((value) => value.revision === token)
    if (token < this.#guardedToken || !exists) {
      throw new Violation('guarded writes', `change ${revision} has the token ${token} of a lost lock`)
    }
    this.#guardedToken = token
  }
}
