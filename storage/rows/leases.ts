import type { Authored, KeyIds, LeaseGrant } from '../../model/types.ts'
import type { AccessHead } from './access.ts'
import { prefixRange } from './keys.ts'
import { Tally } from './tally.ts'

export interface Lease extends LeaseGrant {
  /** The last Raft term in which the lease was granted or renewed. 0 after a restore. */
  term: number
  lock?: LockPlace
  /** The root of the holder at the time of the grant, if that is another identity. Needs cluster version 3. */
  root?: string
  /** The id of the rollout whose overrides the keys are. Such a lease has no holder and no time. */
  rollout?: number
}

/** The place of a lease in the queue of a lock. */
export interface LockPlace {
  /** The name that the tenant had when the lease joined the queue. */
  tenant: string
  tenantId: number
  collection: string
  name: string
  /** The revision at which the lease joined the queue. */
  token: number
}

/** The expiry clock at the first expiry command of a term. No leader of an earlier term has renewed a lease since. */
export interface TermStart {
  term: number
  clock: number
}

export interface LeasedKey extends KeyIds {
  lease: string
}

const leaseKind = 0x73

export const leaseRows = prefixRange(Buffer.of(leaseKind))

export function leaseRowKey (id: string): Buffer {
  return Buffer.concat([Buffer.of(leaseKind), Buffer.from(id, 'hex')])
}

export function encodeLease (lease: Lease): Buffer {
  const { id, ttlSeconds, holder, description, term, lock, root, tokenId, actor, rollout } = lease
  return Buffer.from(JSON.stringify({ id, ttlSeconds, holder, description, term, lock, root, tokenId, actor, rollout }))
}

/** All leases and their keys, in memory. During a batch, they can be a few commands ahead of the values. */
export class Leases {
  /** Ordered by term. Contains the newest start, and those that `startAfter` needs for the leases. */
  termStarts: readonly TermStart[] = []
  /** Number of leases for each result of `ownerOf`. */
  readonly countByOwner = new Tally()
  /** Number of keys in these leases. */
  readonly keyCountByOwner = new Tally()
  readonly #byId = new Map<string, Lease>()
  readonly #byLease = new Map<string, Set<LeasedKey>>()
  readonly #byCollection = new Map<number, Map<string, LeasedKey>>()

  get byId (): ReadonlyMap<string, Lease> {
    return this.#byId
  }

  /** Number of keys in all leases. */
  get keyCount (): number {
    return this.keyCountByOwner.total
  }

  /** @param lease undefined deletes the lease */
  set (id: string, lease: Lease | undefined): void {
    const before = this.#byId.get(id)
    if (before !== undefined) this.countByOwner.add(ownerOf(before), -1)
    if (lease !== undefined) this.countByOwner.add(ownerOf(lease), 1)
    this.#countKeys(id, -this.keyCountOf(id))
    if (lease === undefined) this.#byId.delete(id)
    else this.#byId.set(id, lease)
    this.#countKeys(id, this.keyCountOf(id))
  }

  /** Returns the first known start of a later term. */
  startAfter (term: number): TermStart | undefined {
    return this.termStarts.find((start) => start.term > term)
  }

  /** Returns the oldest lease that has an earlier place in the same queue. */
  aheadOf (place: LockPlace): Lease | undefined {
    let first: Lease | undefined
    for (const lease of this.byId.values()) {
      if (lease.lock === undefined || !isSameLock(lease.lock, place)) continue
      if (lease.lock.token < (first?.lock ?? place).token) first = lease
    }
    return first
  }

  keyCountOf (lease: string): number {
    return this.#byLease.get(lease)?.size ?? 0
  }

  /** The order is the same on all nodes. */
  keysOf (lease: string): LeasedKey[] {
    return sorted(this.#byLease.get(lease))
  }

  /** The order is the same on all nodes. */
  keysIn (collection: number): LeasedKey[] {
    return sorted(this.#byCollection.get(collection)?.values())
  }

  attach (leased: LeasedKey): void {
    const { lease, collection, key } = leased
    this.#byLease.set(lease, (this.#byLease.get(lease) ?? new Set<LeasedKey>()).add(leased))
    const inCollection = this.#byCollection.get(collection) ?? new Map<string, LeasedKey>()
    this.#byCollection.set(collection, inCollection.set(key, leased))
    this.#countKeys(lease, 1)
  }

  /** Removes a key from its lease. The key must have one. */
  detach ({ collection, key }: KeyIds): LeasedKey {
    const inCollection = this.#byCollection.get(collection)!
    const leased = inCollection.get(key)!
    const inLease = this.#byLease.get(leased.lease)!
    inCollection.delete(key)
    inLease.delete(leased)
    if (inCollection.size === 0) this.#byCollection.delete(collection)
    if (inLease.size === 0) this.#byLease.delete(leased.lease)
    this.#countKeys(leased.lease, -1)
    return leased
  }

  /** A restore replays the keys before their lease exists. */
  #countKeys (id: string, count: number): void {
    const lease = this.#byId.get(id)
    this.keyCountByOwner.add(lease === undefined ? '' : ownerOf(lease), count)
  }
}

/** Returns true if a lease belongs to a caller, and not to an earlier token with the same name. */
export function isHeldBy (lease: Lease, { author, attribution }: Authored): boolean {
  if (lease.rollout !== undefined) return lease.rollout === attribution?.review?.rollout
  return lease.holder === author && (lease.tokenId ?? '') === (attribution?.tokenId ?? '')
}

/**
 * Returns true if a caller that knows the id of a lease may use it. The anonymous holder of a lease can get an identity
 * through permissive mode, and must keep its locks.
 */
export function isUsableBy (lease: Lease, caller: Authored, { isPermissive }: AccessHead): boolean {
  const isAnonymous = lease.holder === undefined && lease.rollout === undefined
  return (isAnonymous && isPermissive !== undefined) || isHeldBy(lease, caller)
}

/** Returns the identity for whose share a lease counts. Anonymous callers have one share together. */
export function ownerOf ({ root, holder }: Lease): string {
  return root ?? holder ?? ''
}

/** A tenant can get another name, and a name another tenant. Programs can use either to ask for the lock. */
function isSameLock (a: LockPlace, b: LockPlace): boolean {
  const isSameTenant = a.tenantId === b.tenantId || a.tenant === b.tenant
  return isSameTenant && a.collection === b.collection && a.name === b.name
}

function sorted (keys: Iterable<LeasedKey> = []): LeasedKey[] {
  return [...keys].sort((a, b) => a.collection - b.collection || (a.key < b.key ? -1 : 1))
}
