import { Violation } from './violation.ts'

/** The fields of a change that the checks need. */
export interface ObservedChange {
  revision: number
  type: string
  key?: string
  data?: unknown
  ttlSeconds?: number
  lease?: string
  expired?: boolean
}

/**
 * The promises that a cluster has made about keys and leases, and the changes that followed. All times are from one
 * monotonic clock, in milliseconds. An observer sees a change after it has happened, so a delay cannot cause a
 * violation.
 */
export class ExpiryHistory {
  readonly counts = { expiredKeys: 0, endedLeases: 0, renewals: 0 }
  /** Revision of the newest change. */
  revision: number
  /** The current values that have a time or a lease, by key. */
  readonly temporary = new Map<string, ObservedChange>()
  readonly #promisedUntil = new Map<string, number>()
  readonly #endedAt = new Map<string, number>()
  readonly #revoked = new Set<string>()
  #previous: ObservedChange | null = null

  constructor (revision: number) {
    this.revision = revision
  }

  /** Records a successful grant or renewal. */
  renewed (lease: string, sentAt: number, ttlSeconds: number): void {
    this.counts.renewals++
    this.#promisedUntil.set(lease, Math.max(this.#promisedUntil.get(lease) ?? 0, sentAt + ttlSeconds * 1000))
    this.#checkLease(lease)
  }

  /** Call this before a lease is revoked. It may then end at any time. */
  revoking (lease: string): void {
    this.#revoked.add(lease)
  }

  /** Records that a lease no longer existed at this time. */
  ended (lease: string, seenAt: number): void {
    if (!this.#endedAt.has(lease)) this.#endedAt.set(lease, seenAt)
    this.#checkLease(lease)
  }

  /**
   * Records the next change, and ignores known changes. The data of a key with a time must be the moment at which its
   * put was sent.
   */
  observe (change: ObservedChange, seenAt: number): void {
    const { revision, type, key = '', lease, ttlSeconds, expired } = change
    if (revision <= this.revision) return
    this.#checkWholeLease(change)
    const value = this.temporary.get(key)
    this.temporary.delete(key)
    if (type === 'put' && (ttlSeconds ?? lease) !== undefined) this.temporary.set(key, change)
    this.revision = revision
    this.#previous = change
    if (type !== 'delete' || expired !== true) return
    if (value === undefined || value.lease !== lease) {
      throw new Violation('newer values', `change ${revision} lets ${key} expire, whose value has no such time or lease`)
    }
    if (lease !== undefined) {
      if (!this.#endedAt.has(lease)) this.counts.endedLeases++
      return this.ended(lease, seenAt)
    }
    this.counts.expiredKeys++
    const earlyMs = Number(value.data) + value.ttlSeconds! * 1000 - seenAt
    if (earlyMs > 0) throw new Violation('no early expiry', `change ${revision} deletes ${key} ${earlyMs} ms early`)
  }

  #checkLease (lease: string): void {
    const earlyMs = (this.#promisedUntil.get(lease) ?? 0) - (this.#endedAt.get(lease) ?? Infinity)
    if (earlyMs <= 0 || this.#revoked.has(lease)) return
    throw new Violation('no early end of a lease', `lease ${lease} ended ${earlyMs} ms early`)
  }

  /** No other change comes between the deletions of a lease. */
  #checkWholeLease (next: ObservedChange): void {
    const { type, lease } = this.#previous ?? {}
    if (type !== 'delete' || lease === undefined || (next.type === 'delete' && next.lease === lease)) return
    const left = [...this.temporary.values()].find((value) => value.lease === lease)
    if (left !== undefined) throw new Violation('whole leases', `${left.key} remains after the end of lease ${lease}`)
  }
}
