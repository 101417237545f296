import type { Workspace } from '../apply/workspace.ts'
import type { PendingValues } from '../engine/pending-values.ts'
import type { RowCache } from '../engine/row-cache.ts'
import { StoredChange } from '../rows/change.ts'
import { RowOperations, type RowOperation, type Store } from '../rows/store.ts'

/** Maximum size of unfinished writes to the store. Above this limit, `apply` waits. */
const writingBytesMax = 16 * 1024 * 1024

/** Limit for `PendingValues.bytes`. A recovery reads at most this much of the history. */
const pendingBytesMax = 16 * 1024 * 1024

/** Number of pending values that one write stores. The store does not delay a write of this size. */
const valuesPerStep = 512

/** A batch counts as a bulk load if it has more values than this share of `pendingValuesMax`. */
const bulkFraction = 1 / 32

export interface WriteBehindOptions {
  store: Store
  cache: RowCache
  pending: PendingValues
  pendingValuesMax: number
  /** Adds the rows that almost every batch changes. The store calls it just before it writes one or several batches. */
  addTotals: (operations: RowOperations) => void
  onFailure: (error: Error) => void
}

/** Writes applied batches to the store in the background. Delays values, because a later batch often replaces them. */
export class WriteBehind {
  /** Resolves when the store has all batches, except for pending values. Rejects if a write failed. */
  written: Promise<void> = Promise.resolve()
  /** Number of reads that need all values in the store. */
  valueReaders = 0
  readonly #options: WriteBehindOptions
  #writingBytes = 0

  constructor (options: WriteBehindOptions) {
    this.#options = options
  }

  /** True if the next batch must wait for `written`. */
  get isBehind (): boolean {
    return this.#writingBytes > writingBytesMax
  }

  storeBatch ({ effects, changes, values, droppedCollections, position }: Workspace): void {
    const { pending, pendingValuesMax, cache } = this.#options
    pending.publish(values, changes.reduce((bytes, { start, end }) => bytes + end - start, 0))
    for (const collection of droppedCollections) pending.dropCollection(collection)
    // A bulk load writes each key only once, so a delay would save no rows.
    if (values.length > pendingValuesMax * bulkFraction) pending.storeNewKeys(values, new RowOperations(effects), cache)
    this.#write(effects, this.valueReaders > 0 ? values.length + valuesPerStep : 0, position.revision)
  }

  /** Stores some of the oldest pending values, up to the revision `until`. */
  storeValues (until: number): void {
    this.#write([], valuesPerStep, until)
  }

  /**
   * Writes the effects of a batch, and the pending values that exceed the limits.
   *
   * @param count also writes this many pending values, up to the revision `until`
   */
  #write (effects: RowOperation[], count: number, until: number): void {
    const { store, cache, pending, pendingValuesMax, addTotals, onFailure } = this.#options
    const operations = new RowOperations(effects)
    for (let left = count; left > 0 && pending.since <= until; left--) pending.storeOldest(operations, cache)
    while (pending.size > pendingValuesMax || pending.bytes > pendingBytesMax) pending.storeOldest(operations, cache)
    let bytes = 0
    for (const effect of effects) {
      if (effect instanceof StoredChange) bytes += effect.end - effect.start
      else if ('value' in effect) bytes += effect.value?.length ?? 0
    }
    this.written = store.writeLater(effects, addTotals)
    this.#writingBytes += bytes
    this.written.then(() => { this.#writingBytes -= bytes }, onFailure)
  }
}
