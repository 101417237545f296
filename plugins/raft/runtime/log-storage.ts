import { entryBytes, type Entry, type LogStorage, type Snapshot } from '../core/index.ts'
import { LogError, type WriteAheadLog } from '../log/index.ts'

export interface CoreLogStorageOptions {
  log: WriteAheadLog
  /**
   * Returns a snapshot with an index of at least `since`. If no such snapshot exists, starts to create one and returns
   * undefined.
   */
  snapshot: (since: number) => Snapshot | undefined
  /** Called when requested entries are in memory. */
  onFetched: () => void
  onFailure: (error: Error) => void
}

/** Number of entry ranges kept in memory. Several followers can be behind, at different positions. */
const fetchedRangesMax = 8

const fetchBytes = 4 * 1024 * 1024

/**
 * Gives the Raft core synchronous access to the log. Entries that are only on disk are read in the background, and the
 * core asks again after `onFetched`.
 */
export class CoreLogStorage implements LogStorage {
  readonly #options: CoreLogStorageOptions
  readonly #log: WriteAheadLog
  #fetched: Entry[][] = []
  readonly #fetching = new Set<number>()

  constructor (options: CoreLogStorageOptions) {
    this.#options = options
    this.#log = options.log
  }

  get firstIndex (): number {
    return this.#log.firstIndex
  }

  get lastIndex (): number {
    return this.#log.lastIndex
  }

  term (index: number): number {
    const term = this.#log.termOf(index)
    if (term === undefined) throw new RangeError(`the log does not contain entry ${index}`)
    return term
  }

  entries (from: number, to: number, bytesMax: number): Entry[] | undefined {
    const found: Entry[] = []
    const range = this.#fetched.find((entries) => contains(entries, from))
    let bytes = 0
    for (let index = from; index < to; index++) {
      const entry = this.#log.recent(index) ?? range?.[index - range[0]!.index]
      if (entry === undefined || entry.term !== this.#log.termOf(index)) break
      bytes += entryBytes(entry)
      if (bytes > bytesMax && found.length > 0) break
      found.push(entry)
    }
    if (found.length > 0) return found
    this.#fetch(from, to)
    return undefined
  }

  snapshot (): Snapshot | undefined {
    return this.#options.snapshot(this.firstIndex - 1)
  }

  #fetch (from: number, to: number): void {
    if (this.#fetching.has(from)) return
    this.#fetching.add(from)
    this.#log.entries(from, to, fetchBytes).then(
      (entries) => {
        if (entries.length > 0) this.#fetched = [entries, ...this.#fetched].slice(0, fetchedRangesMax)
      },
      (error: Error) => {
        // The core sends a snapshot in place of compacted entries.
        const isCompacted = error instanceof RangeError || (error instanceof LogError && error.code === 'LOG_COMPACTED')
        if (!isCompacted) this.#options.onFailure(error)
      }
    ).finally(() => {
      this.#fetching.delete(from)
      this.#options.onFetched()
    })
  }
}

function contains (entries: Entry[], index: number): boolean {
  const first = entries[0]!.index
  return index >= first && index < first + entries.length
}
