import type { KeyIds, LeaseGrant } from '../../model/types.ts'
import { prefixRange } from './keys.ts'

export interface Lease extends LeaseGrant {
  /** The last Raft term in which the lease was granted or renewed. 0 after a restore. */
  term: number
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

export function encodeLease ({ id, ttlSeconds, holder, description, term }: Lease): Buffer {
  return Buffer.from(JSON.stringify({ id, ttlSeconds, holder, description, term }))
}

/** All leases and their keys, in memory. During a batch, they can be a few commands ahead of the values. */
export class Leases {
  readonly byId = new Map<string, Lease>()
  /** Ordered by term. Contains the newest start, and those that `startAfter` needs for the leases. */
  termStarts: readonly TermStart[] = []
  /** Number of keys in all leases. */
  keyCount = 0
  readonly #byLease = new Map<string, Set<LeasedKey>>()
  readonly #byCollection = new Map<number, Map<string, LeasedKey>>()

  /** Returns the first known start of a later term. */
  startAfter (term: number): TermStart | undefined {
    return this.termStarts.find((start) => start.term > term)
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
    this.keyCount++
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
    this.keyCount--
    return leased
  }
}

function sorted (keys: Iterable<LeasedKey> = []): LeasedKey[] {
  return [...keys].sort((a, b) => a.collection - b.collection || (a.key < b.key ? -1 : 1))
}
