import type { NodeId } from '../core/index.ts'

/**
 * On the leader, delays the removal of a running member. The member is unready during this time,
 * but serves its clients until the load balancers have noticed.
 */
export class Drains {
  readonly #durationMs: number
  readonly #isConnected: (id: NodeId) => boolean
  readonly #ends = new Map<NodeId, number>()

  constructor (seconds: number, isConnected: (id: NodeId) => boolean) {
    this.#durationMs = seconds * 1000
    this.#isConnected = isConnected
  }

  /** Returns true if a leaving member can be removed. The first call starts its drain. */
  isOver (id: NodeId): boolean {
    const now = performance.now()
    const end = this.#ends.get(id) ?? now + this.#durationMs
    this.#ends.set(id, end)
    return now >= end || !this.#isConnected(id)
  }

  end (id: NodeId): void {
    this.#ends.set(id, 0)
  }
}
