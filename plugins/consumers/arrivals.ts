/*
 * A restarted node has lost its reports. Its consumers try again within 30 seconds, but thousands of them can need
 * minutes to get through, also on other nodes. A list therefore stays incomplete while many new consumers arrive.
 */

/** The time for a consumer to return to a node that is not busy. */
const returnMs = 35_000

/** With this time for each new consumer, a rush continues while a node gets five of them per second. */
const msPerConsumer = 200

/** The first 50 consumers are no rush. */
const thresholdMs = 50 * msPerConsumer

/** Any reader can invent consumers, so the effect of a restart needs an end. */
const restartMsMax = 600_000

/** `Arrivals.tick` must be called at this interval. */
export const tickMs = 1000

/** The new consumers of this node. Time in which the node stands still does not count, because none can arrive. */
export class Arrivals {
  readonly #now: () => number
  #tickedAt: number
  #ageMs = 0
  #rushEnd = 0

  /** @param now a monotonic clock, in milliseconds */
  constructor (now = () => performance.now()) {
    this.#now = now
    this.#tickedAt = now()
  }

  /** Returns the time for which the node has been running. */
  tick (): number {
    const now = this.#now()
    this.#ageMs += Math.min(now - this.#tickedAt, 2 * tickMs)
    this.#tickedAt = now
    return this.#ageMs
  }

  /** Call this method for the first report of a consumer. */
  add (): void {
    const ageMs = this.tick()
    this.#rushEnd = Math.min(Math.max(this.#rushEnd, ageMs) + msPerConsumer, ageMs + thresholdMs + returnMs)
  }

  /** The time until the current rush has ended, or 0. */
  get rushMs (): number {
    return Math.max(0, this.#rushEnd - thresholdMs - this.tick())
  }
}

/**
 * Returns the time until the consumers of a restarted node have reported again, or 0.
 *
 * @param rushMs the longest `rushMs` of all nodes
 */
export function msUntilReturned (restartAgeMs: number, rushMs: number): number {
  const remainingMs = Math.max(returnMs - restartAgeMs, rushMs)
  return Math.max(0, Math.min(remainingMs, restartMsMax - restartAgeMs))
}
