import type RocksDB from 'rocksdb-native'
import { runBackgroundJob, runStorageJob } from '../../lib/pacing/thread-pool.ts'
import { allKeys } from '../rows/keys.ts'
import { families, type Family, type Range } from '../rows/store.ts'

const intervalMs = 5000

/** The pause after a compaction, as a multiple of its duration. Other work can use the disk during the pause. */
const pauseFactor = 3

/** Smaller amounts of deleted data stay on disk until RocksDB rewrites the files for another reason. */
const reclaimedBytesMin = 8 * 1024 * 1024

/** If deletions are more than this fraction of the entries in a column family, the whole family is compacted. */
const deletionsMax = 1 / 4

/** Maximum number of ranges to remember for each family. */
const rangesMax = 1000

/**
 * Returns the space of deleted rows to the file system. RocksDB itself frees this space only when it rewrites a file.
 * Without new writes, the space can stay in use for weeks.
 */
export class SpaceReclaimer {
  readonly #sessions: Record<Family, RocksDB>
  readonly #flush: () => Promise<void>
  /** Ranges in which all rows were deleted since the last compaction. */
  readonly #deleted = new Map<Family, Range[]>()
  #timer: NodeJS.Timeout | null = null
  #running: Promise<void> = Promise.resolve()
  #isClosed = false

  /** @param flush writes all column families to their files, which also removes the write-ahead log of RocksDB */
  constructor (sessions: Record<Family, RocksDB>, flush: () => Promise<void>) {
    this.#sessions = sessions
    this.#flush = flush
    this.#schedule(intervalMs)
  }

  /** Adds a range whose rows were all deleted. */
  addRange (family: Family, { start, end }: Range): void {
    const ranges = this.#deleted.get(family) ?? []
    this.#deleted.set(family, ranges)
    const last = ranges.at(-1)
    if (last?.end.equals(start) === true) last.end = end
    else ranges.push({ start, end })
    if (ranges.length > rangesMax) ranges.shift()
  }

  /** Waits for a running compaction. */
  async close (): Promise<void> {
    this.#isClosed = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    await this.#running
  }

  #schedule (delayMs: number): void {
    this.#timer = setTimeout(() => {
      const start = performance.now()
      // A failed compaction changes no data. If the disk is broken, the next write also fails and reports the error.
      this.#running = this.#reclaim().catch(() => {}).finally(() => {
        if (!this.#isClosed) this.#schedule(Math.max(intervalMs, (performance.now() - start) * pauseFactor))
      })
    }, delayMs).unref()
  }

  async #reclaim (): Promise<void> {
    const due: Array<{ family: Family, range: Range }> = []
    for (const family of families) {
      if (await this.#hasManyDeletions(family)) due.push({ family, range: allKeys })
      else if (await this.#deletedBytes(family) < reclaimedBytesMin) continue
      else for (const range of this.#deleted.get(family) ?? []) due.push({ family, range })
      this.#deleted.delete(family)
    }
    if (due.length === 0) return
    await this.#flush()
    for (const { family, range: { start, end } } of due) {
      if (this.#isClosed) return
      const session = this.#sessions[family]
      // `session.compactRange` ignores an end that is a buffer, because it treats the buffer as options.
      await runBackgroundJob(() => session._state.compactRange(session, start, end, {}))
    }
  }

  /** Returns the approximate size of the deleted ranges on disk. */
  async #deletedBytes (family: Family): Promise<number> {
    let bytes = 0
    for (const { start, end } of this.#deleted.get(family) ?? []) {
      bytes += await runStorageJob(() => this.#sessions[family].approximateSize(start, end))
    }
    return bytes
  }

  async #hasManyDeletions (family: Family): Promise<boolean> {
    const session = this.#sessions[family]
    const numberOf = async (property: string): Promise<number> => Number(await session.getProperty(`rocksdb.${property}`))
    if (await numberOf('total-sst-files-size') + await numberOf('cur-size-active-mem-table') < reclaimedBytesMin) return false
    const stored = await session.getProperty('rocksdb.aggregated-table-properties') ?? ''
    const [entries = 0, deletions = 0] = ['entries', 'deletions'].map((name) => (
      Number(new RegExp(`# ${name}=(\\d+)`).exec(stored)?.[1] ?? 0)))
    const allEntries = entries + await numberOf('num-entries-active-mem-table')
    return deletions + await numberOf('num-deletes-active-mem-table') > allEntries * deletionsMax
  }
}
