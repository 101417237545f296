import type { Change } from '../../../../storage/rows/change.ts'

/** Reading this many small changes takes about a second. */
const changesMax = 100_000

/** A page, and each KiB of a change, count as this many changes. */
const pageCost = 100
const kibCost = 0.25

/** Limits the history that one list reads for some consumers of one tenant. */
export class ReadBudget {
  #left = changesMax
  /** True if a read was refused, so that some answers are only assumptions. */
  isExceeded = false

  /** Returns false if no further page may be read. */
  startPage (): boolean {
    this.isExceeded ||= this.#left <= 0
    this.#left -= pageCost
    return !this.isExceeded
  }

  count (changes: readonly Change[]): void {
    for (const { bytes } of changes) this.#left -= 1 + kibCost * bytes / 1024
  }
}
