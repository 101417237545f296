/*
 * A restarted node has lost its reports. Its consumers try again within 30 seconds, but thousands of them can need
 * minutes to get through, also on other nodes. A list therefore stays incomplete while many new consumers arrive.
 */

/** The time for a consumer to return to a node that is not busy. */
const returnMs = 35_000

/** With this time for each new consumer, a rush continues while a node gets five of them per second. */
const msPerConsumer = 200

/** Any reader can invent consumers, so the effect of a restart needs an end. */
const restartMsMax = 600_000

/** The last period with many new consumers on one node. */
export interface Rush {
  ageMs: number
  remainingMs: number
}

export class Arrivals {
  readonly #now: () => number
  #from = -Infinity
  #until = -Infinity

  /** @param now a monotonic clock, in milliseconds */
  constructor (now = () => performance.now()) {
    this.#now = now
  }

  /** Call this method for the first report of a consumer. */
  add (): void {
    const now = this.#now()
    if (now > this.#until) this.#from = this.#until = now
    this.#until = Math.min(this.#until + msPerConsumer, now + returnMs)
  }

  get rush (): Rush | undefined {
    const now = this.#now()
    return now < this.#until ? { ageMs: now - this.#from, remainingMs: this.#until - now } : undefined
  }
}

/**
 * Returns the time until the consumers of a restarted node have reported again, or 0.
 *
 * @param rushes of all nodes. Only those that have begun during the time to return count.
 */
export function msUntilReturned (restartAgeMs: number, rushes: Rush[]): number {
  const related = rushes.filter(({ ageMs }) => restartAgeMs - ageMs < returnMs)
  const remainingMs = Math.max(returnMs - restartAgeMs, ...related.map((rush) => rush.remainingMs))
  return Math.max(0, Math.min(remainingMs, restartMsMax - restartAgeMs))
}
