import { Problem } from '../../model/problem.ts'
import { timestampOf, headOf, type Change } from '../../storage/rows/change.ts'
import type { Source } from '../feed/source.ts'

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
  readonly #source: Pick<Source, 'read'>
  readonly #collections: readonly string[] | undefined
  readonly #end: Pending
  #pending: Pending[] = []
  #readUntil = 0

  /**
   * @param collections undefined for all collections of the tenant
   * @param end the last revision to consider, with its time
   */
  constructor (source: Pick<Source, 'read'>, collections: readonly string[] | undefined, end: Pending) {
    this.#source = source
    this.#collections = collections
    this.#end = end
  }

  /** Returns the first changes after a revision. The revision must not decrease from one call to the next. */
  async after (revision: number): Promise<Pending[]> {
    if ((this.#pending[0]?.revision ?? Infinity) <= revision) {
      this.#pending = this.#pending.filter((change) => change.revision > revision)
    }
    this.#readUntil = Math.max(this.#readUntil, revision)
    try {
      while (this.#pending.length < lagMax && this.#readUntil < this.#end.revision) await this.#readPage()
    } catch (error) {
      // The consumer must load its data again, for example because the history was trimmed.
      if (error instanceof Problem && error.code !== 'STORAGE_FAILED') return [...this.#pending, this.#end]
      throw error
    }
    return this.#pending
  }

  async #readPage (): Promise<void> {
    const { changes, lastRevision } = await this.#source.read(this.#readUntil, lagMax - this.#pending.length)
    const found = changes.filter((change) => change.revision <= this.#end.revision && this.#concerns(change))
    this.#pending = this.#pending.concat(found.map((change) => (
      { revision: change.revision, timestamp: timestampOf(change) })))
    this.#readUntil = lastRevision
  }

  /** Events and changes of schemas do not change the values of a consumer. */
  #concerns ({ scope: { type, key }, text }: Change): boolean {
    if (key === null && type !== 'collection-delete') return false
    return this.#collections?.includes(headOf(text).collection!) ?? true
  }
}
