/** A write needs about this many turns of the event loop. */
const writeTurns = 4

/** Fewer reads in a turn would not be worth the cost of the turn. */
const readsMin = 8

/**
 * Spreads a backlog of reads over several turns of the event loop. A write advances by one step in each turn. If each
 * turn served all waiting reads, a write would take several times as long as a read. This helps only a single voter:
 * with several, reads already wait for a quorum, and shorter turns would cause more rounds of heartbeats.
 */
export class ReadPacer {
  readonly #waiting: Array<() => void> = []

  /** Resolves in the order of the calls. A few reads resolve at the end of this turn. */
  wait (): Promise<void> {
    if (this.#waiting.length === 0) setImmediate(this.#release)
    return new Promise((resolve) => { this.#waiting.push(resolve) })
  }

  readonly #release = (): void => {
    const count = Math.max(readsMin, Math.ceil(this.#waiting.length / writeTurns))
    for (const resolve of this.#waiting.splice(0, count)) resolve()
    if (this.#waiting.length > 0) setImmediate(this.#release)
  }
}
