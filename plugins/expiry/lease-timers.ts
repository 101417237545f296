import type { Lease, Leases } from '../../storage/rows/leases.ts'
import type { LeaderTime } from '../raft/runtime/expiry-clock.ts'

/** The times at which leases end, on the expiry clock. They exist only in the memory of the leader of one term. */
export class LeaseTimers {
  /** Leases whose end is decided, but not applied yet. They can no longer be renewed. */
  readonly ended = new Set<string>()
  /** Leases of earlier terms that are not renewed in this term. */
  readonly unrenewed = new Set<string>()
  /** True while leases of earlier terms wait for the first expiry command of this term. */
  needsTermStart: boolean
  readonly #leases: Leases
  readonly #term: number
  readonly #graceMs: number
  readonly #ends = new Map<string, number>()
  /** No lease ends before this time. */
  #nextEnd = Infinity

  /** @param graceMs added to the time of leases that an earlier leader has granted or renewed */
  constructor (leases: Leases, { term, clock }: LeaderTime, graceMs: number) {
    this.#leases = leases
    this.#term = term
    this.#graceMs = graceMs
    for (const lease of leases.byId.values()) {
      if (lease.rollout !== undefined) continue
      if (lease.term === term) this.extend(lease, clock)
      else this.unrenewed.add(lease.id)
    }
    this.needsTermStart = this.unrenewed.size > 0
  }

  /** Starts the timers of the leases of earlier terms. Call this after an expiry command of this term. */
  useTermStarts (): void {
    if (!this.needsTermStart) return
    this.needsTermStart = false
    for (const lease of this.#leases.byId.values()) {
      if (lease.term !== this.#term) this.extend(lease, this.#leases.startAfter(lease.term)!.clock + this.#graceMs)
    }
  }

  /** Lets a lease last for at least its time from `clock`. */
  extend ({ id, ttlSeconds, rollout }: Lease, clock: number): void {
    if (rollout !== undefined) return
    const end = Math.max(this.#ends.get(id) ?? 0, clock + ttlSeconds * 1000)
    this.#ends.set(id, end)
    this.#nextEnd = Math.min(this.#nextEnd, end)
  }

  /** Call this after a command has granted, changed or deleted a lease. */
  update (id: string, clock: number): void {
    const lease = this.#leases.byId.get(id)
    if (lease === undefined || lease.term === this.#term) this.unrenewed.delete(id)
    if (lease === undefined) {
      this.#ends.delete(id)
      this.ended.delete(id)
    } else if (!this.#ends.has(id) && !this.ended.has(id)) {
      this.extend(lease, clock)
    }
  }

  /** Adds a lease to `ended` before its time has passed. */
  end (id: string): void {
    if (!this.#leases.byId.has(id)) return
    this.#ends.delete(id)
    this.ended.add(id)
  }

  /** Adds the leases whose time has passed to `ended`. A sorted list would slow down each renewal. */
  check (clock: number): void {
    if (clock <= this.#nextEnd) return
    this.#nextEnd = Infinity
    this.#ends.forEach((end, id) => {
      if (clock <= end) {
        this.#nextEnd = Math.min(this.#nextEnd, end)
        return
      }
      this.#ends.delete(id)
      this.ended.add(id)
    })
  }

  /** Returns the milliseconds until a lease ends, or 0 for an unknown lease. */
  timeLeft (id: string, clock: number): number {
    const lease = this.#leases.byId.get(id)
    if (lease === undefined || this.ended.has(id)) return 0
    return Math.max(0, (this.#ends.get(id) ?? clock + lease.ttlSeconds * 1000) - clock)
  }
}
