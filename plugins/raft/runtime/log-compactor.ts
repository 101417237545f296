import type { Database } from '../../../storage/database/database.ts'
import type { WriteAheadLog } from '../log/index.ts'

export interface LogCompactorOptions {
  database: Database
  log: WriteAheadLog
  /** Log size that triggers a flush of the database. */
  flushLogBytes: number
  /** Entries after this index must stay in the log. */
  keepFrom: () => number
  onFailure: (error: Error) => void
}

/** Approximate size of the record header of an entry in the log. */
const entryOverheadBytes = 48

/** Flushes the database in the background, then removes log entries that are no longer needed. */
export class LogCompactor {
  readonly #options: LogCompactorOptions
  /**
   * Bytes added to the log since the last flush. Starts with the size of the log, because a node that is often killed
   * before a flush would otherwise never compact its log.
   */
  #unflushedBytes: number
  /** Index at the last flush. Compaction keeps later entries for followers that are slightly behind. */
  #flushedIndex = 0
  #flushing: Promise<void> | null = null
  #closed = false

  constructor (options: LogCompactorOptions) {
    this.#options = options
    this.#unflushedBytes = options.log.bytes
  }

  appended (dataBytes: number): void {
    this.#unflushedBytes += dataBytes + entryOverheadBytes
  }

  /** @param hasFollowers whether other nodes may still need older entries */
  compactIfDue (hasFollowers: boolean): void {
    const { database, log, flushLogBytes, keepFrom, onFailure } = this.#options
    if (this.#flushing !== null || this.#closed || this.#unflushedBytes < flushLogBytes) return
    const oldest = Math.min(keepFrom(), hasFollowers ? this.#flushedIndex : Infinity)
    this.#unflushedBytes = 0
    this.#flushing = database.flush()
      .then(async ({ index }) => {
        await log.compact(Math.min(index, oldest))
        this.#flushedIndex = index
      })
      .catch(onFailure)
      .finally(() => { this.#flushing = null })
  }

  /** Waits for a running flush and prevents new ones. */
  async close (): Promise<void> {
    this.#closed = true
    await this.#flushing
  }
}
