import { headOf, timestampOf } from '../../../../storage/rows/change.ts'
import type { Pending, Reading } from './reading.ts'

/** The changes that a consumer has not applied. */
export interface Lag {
  count: number
  /** The oldest of these changes. */
  first: Pending | undefined
  /** True if further changes are unknown. They count as one change. */
  isUnknown?: true
}

/** A larger backlog counts as this many changes. */
export const lagMax = 1000

/** The key of the list of all changes. No collection has this name. */
const all = ''

/**
 * Finds the changes that consumers have not applied yet. One instance serves the consumers of all collections of a
 * reading. It reads each change only once, if the revisions do not decrease from one call to the next.
 */
export class Backlog {
  readonly #reading: Reading
  readonly #end: Pending
  readonly #countMax: number
  /** The changes after `#readSince`, up to `#readUntil`, by collection. */
  readonly #changes = new Map<string, Pending[]>()
  #readSince = 0
  #readUntil = 0
  /** The changes after this revision are unknown. */
  #unknownAfter = -1

  /**
   * @param end the last revision to consider, with its time
   * @param countMax the search ends after this many changes
   */
  constructor (reading: Reading, end: Pending, countMax = lagMax) {
    this.#reading = reading
    this.#end = end
    this.#countMax = countMax
  }

  /** @param collections undefined selects all collections */
  async after (revision: number, collections: readonly string[] | undefined): Promise<Lag> {
    if (revision < this.#readSince || revision > this.#readUntil) {
      this.#changes.clear()
      this.#readSince = this.#readUntil = revision
    }
    const names = collections === undefined ? [all] : [...new Set(collections)].filter((name) => name !== all)
    for (;;) {
      const lag = this.#knownLag(revision, names)
      if (lag.count >= this.#countMax || this.#readUntil >= this.#end.revision) return lag
      // The consumer must load its data again.
      if (!await this.#readPage()) return { count: lag.count + 1, first: lag.first ?? this.#end, isUnknown: true }
    }
  }

  #knownLag (revision: number, names: string[]): Lag {
    const lag: Lag = { count: 0, first: undefined }
    for (const name of names) {
      const changes = this.#changes.get(name) ?? []
      const start = indexAfter(changes, revision)
      const first = changes[start]
      lag.count += changes.length - start
      if (first !== undefined && first.revision < (lag.first?.revision ?? Infinity)) lag.first = first
    }
    return lag
  }

  /** Returns false if the next changes are unknown. */
  async #readPage (): Promise<boolean> {
    if (this.#unknownAfter === this.#readUntil) return false
    const page = await this.#reading.page(this.#readUntil, this.#end.revision, lagMax)
    if (page === null) {
      this.#unknownAfter = this.#readUntil
      return false
    }
    for (const change of page.changes) {
      const pending = { revision: change.revision, timestamp: timestampOf(change) }
      for (const name of [all, headOf(change.text).collection!]) {
        if (this.#changes.has(name)) this.#changes.get(name)!.push(pending)
        else this.#changes.set(name, [pending])
      }
    }
    this.#readUntil = page.lastRevision
    return true
  }
}

/** Returns the index of the first change after a revision, by binary search. */
function indexAfter (changes: readonly Pending[], revision: number): number {
  let [low, high] = [0, changes.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (changes[middle]!.revision > revision) high = middle
    else low = middle + 1
  }
  return low
}
