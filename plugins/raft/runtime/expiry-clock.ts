import type { Database } from '../../../storage/database/database.ts'

/** A reading of the expiry clock by the leader of a term. */
export interface LeaderTime {
  term: number
  /** Milliseconds. Rounded up, so a time has passed only if the clock is greater. */
  clock: number
}

/**
 * Counts the milliseconds that leaders have measured on their monotonic clocks (docs/decisions/0115). Commands carry
 * readings of the leader into the database. A new leader continues from the last reading, plus the time since it has
 * applied this reading. The clock can therefore lose time, but is never faster than the clocks of the nodes.
 */
export class ExpiryClock {
  readonly #database: Pick<Database, 'expiryClock' | 'applied'>
  readonly #now: () => number
  #stored: number
  /** The expiry clock minus the monotonic clock. */
  #offset: number
  /** The last term in which this node has read the clock as leader. */
  #ownTerm = -1

  /** @param now the monotonic clock, in milliseconds */
  constructor (database: Pick<Database, 'expiryClock' | 'applied'>, now: () => number) {
    this.#database = database
    this.#now = now
    this.#stored = database.expiryClock
    this.#offset = this.#stored - now()
  }

  /** Call this after the database has applied entries or installed a snapshot. */
  observe (): void {
    const { expiryClock } = this.#database
    if (expiryClock === this.#stored) return
    this.#stored = expiryClock
    // A leader would lose the duration of each commit if it followed its own readings.
    if (this.#database.applied.term !== this.#ownTerm) this.#offset = expiryClock - this.#now()
  }

  /**
   * Returns null until the leader has applied all entries of earlier terms, because they can move the clock.
   *
   * @param term the term in which this node is the leader
   */
  read (term: number): LeaderTime | null {
    if (this.#database.applied.term !== term) return null
    this.observe()
    this.#ownTerm = term
    return { term, clock: Math.floor(this.#now() + this.#offset) + 1 }
  }
}
