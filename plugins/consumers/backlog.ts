import { timestampOf } from '../../storage/rows/change.ts'
import type { Reading } from './reading.ts'

/** A change that a consumer must apply. */
export interface Pending {
  revision: number
  /** Milliseconds since 1970. */
  timestamp: number
}

/** A larger backlog counts as this many changes. */
export const lagMax = 1000

/**
 * Finds the changes that consumers have not applied yet. One instance serves all consumers that read the same data, so
 * it reads each change only once.
 */
export class Backlog {
  readonly #reading: Reading
  readonly #end: Pending
  #pending: Pending[] = []
  #readUntil = 0

  /** @param end the last revision to consider, with its time */
  constructor (reading: Reading, end: Pending) {
    this.#reading = reading
    this.#end = end
  }

  /** Returns the first changes after a revision. The revision must not decrease from one call to the next. */
  async after (revision: number): Promise<Pending[]> {
    if ((this.#pending[0]?.revision ?? Infinity) <= revision) {
      this.#pending = this.#pending.filter((change) => change.revision > revision)
    }
    this.#readUntil = Math.max(this.#readUntil, revision)
    while (this.#pending.length < lagMax && this.#readUntil < this.#end.revision) {
      const page = await this.#reading.page(this.#readUntil, this.#end.revision, lagMax - this.#pending.length)
      // The consumer must load its data again.
      if (page === null) return [...this.#pending, this.#end]
      this.#pending = this.#pending.concat(page.changes.map((change) => (
        { revision: change.revision, timestamp: timestampOf(change) })))
      this.#readUntil = page.lastRevision
    }
    return this.#pending
  }
}
