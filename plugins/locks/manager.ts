import { performance } from 'node:perf_hooks'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { segmentsMax } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import type { WriteDraft, Operation } from '../../model/types.ts'
import { FairLimit } from '../fairness/fair-limit.ts'
import { LockTable, modes, type Hold, type Lock, type LockedResource } from './table.ts'

export interface LockManagerOptions {
  catalog: () => Catalog
  waitSeconds: number
  waitersMax: number
  /** Returns the name under which a write counts for `waitersMax`. By default, all writes count together. */
  accountOf?: (write: WriteDraft) => string
  /** Called when a write stops waiting, with the total wait time. */
  onWaited?: (event: { result: WaitResult, seconds: number }) => void
}

export type WaitResult = 'granted' | 'timeout' | 'abandoned'

/** The write that holds or waits for locks. */
export interface Owner {
  requestId: string
  /** Start of the wait, as a `performance.now()` time. */
  since: number
}

export interface LockRequest {
  readonly draft: WriteDraft
  readonly requestId: string
  /** Called when the write holds all its locks. Call `release` when the outcome of the write is known. */
  pass (release: () => void): void
  /**
   * Called instead of `pass` if the write does not get its locks. The problem is null if this node is no longer the
   * leader. The caller can then retry the write on the new leader.
   */
  refuse (problem: Problem | null): void
}

interface Waiter {
  request: LockRequest
  locks: Lock[]
  hold: Hold<Owner>
  deadline: number
  account: string
}

const timeoutCheckMs = 50

/**
 * Acquires the locks of all writes on the leader. Limits the number of waiting writes and their wait time. The lock
 * table decides the order. Locks only reduce conflicts: the state machine checks every condition of a write again.
 */
export class LockManager {
  readonly #options: LockManagerOptions
  readonly #table = new LockTable<Owner>()
  readonly #waiters = new Set<Waiter>()
  readonly #places: FairLimit
  #timer: NodeJS.Timeout | null = null

  constructor (options: LockManagerOptions) {
    this.#options = options
    this.#places = new FairLimit(options.waitersMax)
  }

  /** Number of writes that hold their locks. */
  get held (): number {
    return this.#table.size - this.#waiters.size
  }

  get waiting (): number {
    return this.#waiters.size
  }

  resources (): LockedResource<Owner>[] {
    return this.#table.resources()
  }

  /**
   * Requests the locks of a write, then calls `pass` or `refuse`. If no other write has a conflicting lock, the call
   * of `pass` is synchronous.
   */
  acquire (request: LockRequest): void {
    this.#acquire(request, performance.now(), false)
  }

  /** Releases all locks and refuses all waiting writes, because this node is no longer the leader or shuts down. */
  abandon (): void {
    const waiters = [...this.#waiters]
    for (const waiter of waiters) this.#remove(waiter)
    this.#table.clear()
    for (const waiter of waiters) {
      this.#recordWait(waiter.hold, 'abandoned')
      waiter.request.refuse(null)
    }
  }

  /** @param since start of the wait, or of the first wait if the write has to queue again */
  #acquire (request: LockRequest, since: number, isRetry: boolean): void {
    const { catalog, waitersMax, waitSeconds } = this.#options
    const locks = requiredLocks(request.draft, catalog())
    let waiter: Waiter | null = null
    const hold = this.#table.acquire(locks, { requestId: request.requestId, since }, () => { this.#onGranted(waiter!) })
    if (hold.blocked === 0) {
      if (isRetry) this.#recordWait(hold, 'granted')
      return this.#grant(request, hold)
    }
    const account = this.#options.accountOf?.(request.draft) ?? ''
    if (!isRetry && !this.#places.hasRoom(account)) {
      this.#table.release(hold)
      return request.refuse(new Problem('TOO_MANY_WAITERS', { limit: waitersMax }))
    }
    waiter = { request, locks, hold, deadline: since + waitSeconds * 1000, account }
    this.#waiters.add(waiter)
    this.#places.add(account)
    this.#timer ??= setInterval(() => this.#expire(), timeoutCheckMs).unref()
  }

  #onGranted (waiter: Waiter): void {
    const { request, locks, hold } = waiter
    this.#remove(waiter)
    // If the write refers to a tenant by id, the tenant may have been renamed during the wait.
    if (!haveSameTenants(locks, requiredLocks(request.draft, this.#options.catalog()))) {
      this.#table.release(hold)
      return this.#acquire(request, hold.owner.since, true)
    }
    this.#recordWait(hold, 'granted')
    this.#grant(request, hold)
  }

  #remove (waiter: Waiter): void {
    if (this.#waiters.delete(waiter)) this.#places.remove(waiter.account)
  }

  #grant (request: LockRequest, hold: Hold<Owner>): void {
    request.pass(() => { this.#table.release(hold) })
  }

  #expire (): void {
    const now = performance.now()
    for (const waiter of this.#waiters) {
      if (waiter.deadline > now) continue
      this.#remove(waiter)
      this.#recordWait(waiter.hold, 'timeout')
      this.#table.release(waiter.hold)
      waiter.request.refuse(new Problem('LOCK_TIMEOUT', { waitSeconds: this.#options.waitSeconds }))
    }
    if (this.#waiters.size > 0 || this.#timer === null) return
    clearInterval(this.#timer)
    this.#timer = null
  }

  #recordWait ({ owner }: Hold<Owner>, result: WaitResult): void {
    this.#options.onWaited?.({ result, seconds: (performance.now() - owner.since) / 1000 })
  }
}

/**
 * Returns the locks that a write needs:
 *
 * - shared locks on the keys that it compares
 * - exclusive locks on the keys that it writes, and on tenants and collections that it creates, renames or deletes
 *
 * Includes the locks for both branches of a transaction, because the result of the comparison is not known yet.
 * A lock contains the current name of the tenant, or the name in the write if the tenant does not exist.
 */
function requiredLocks ({ compare, then, else: otherwise }: WriteDraft, catalog: Catalog): Lock[] {
  const locks: Lock[] = []
  for (const { tenant, collection, key } of compare) {
    locks.push({ tenant: segmentsOf(tenant, catalog), collection, key, mode: modes.S })
  }
  for (const operation of then) addLocks(locks, operation, catalog)
  if (otherwise !== undefined) for (const operation of otherwise) addLocks(locks, operation, catalog)
  return locks
}

/**
 * Compares the results of two calls of `requiredLocks` for the same write. Returns false if a tenant of the write was
 * renamed between the calls.
 */
function haveSameTenants (before: readonly Lock[], after: readonly Lock[]): boolean {
  return before.every(({ tenant }, at) => {
    const other = after[at]!.tenant
    return tenant.length === other.length && tenant.every((segment, place) => segment === other[place])
  })
}

function addLocks (locks: Lock[], { type, tenant, collection, key, name }: Operation, catalog: Catalog): void {
  // An event without a tenant needs no lock.
  if (tenant === undefined) return
  const segments = segmentsOf(tenant, catalog)
  if (key !== undefined) locks.push({ tenant: segments, collection: collection!, key, mode: modes.X })
  // An event changes no data, but its tenant and collection must not be deleted.
  else if (type === 'put') locks.push({ tenant: segments, ...(collection === undefined ? {} : { collection }), mode: modes.IX })
  else if (collection !== undefined) locks.push({ tenant: segments, collection, mode: modes.X })
  else locks.push({ tenant: segments, mode: modes.X })
  if (name !== undefined) locks.push({ tenant: name.split('/'), mode: modes.X })
}

/** Cache of the last result, because consecutive locks often have the same tenant. */
let last = { name: '', segments: [''] }

function segmentsOf (reference: string, catalog: Catalog): readonly string[] {
  const name = catalog.tenant(reference)?.name ?? reference
  // A reference can have hundreds of segments, but such a tenant cannot exist.
  if (name !== last.name) last = { name, segments: name.split('/', segmentsMax + 1) }
  return last.segments
}
