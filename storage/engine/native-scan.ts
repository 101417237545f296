import type RocksDB from 'rocksdb-native'
import { Problem } from '../../model/problem.ts'
import { runStorageJob } from '../../lib/pacing/thread-pool.ts'
import { ReadError, type Range, type Row, type ScanOptions } from '../rows/store.ts'

/**
 * Number of rows that a scan reads at a time. With more rows, large values would need too much memory. With fewer rows,
 * scans would be slower.
 */
const scanRows = 128

/** The scans of an open database. RocksDB cannot close until all of them have ended. */
export class OpenScans {
  readonly iterators = new Set<{ destroy: () => void }>()
  #reason: Error | null = null

  /** Makes current and later scans fail with this error. */
  abort (reason: Error): void {
    this.#reason = reason
    for (const iterator of this.iterators) iterator.destroy()
  }

  throwIfAborted (): void {
    if (this.#reason !== null) throw this.#reason
  }
}

/** A request can continue after its client has disconnected, and therefore after the shutdown of the server. */
export function assertOpen (session: RocksDB): void {
  if (session.closed || session._state.closing) throw new Problem('NOT_READY', { reason: 'the database is closed' })
}

export interface ScanSource {
  session: RocksDB
  scans: OpenScans
}

/**
 * Reads a range of one column family in chunks.
 *
 * @throws ReadError
 */
export function nativeScan (source: ScanSource, range: Range, options: ScanOptions = {}): AsyncGenerator<Row[]> {
  return options.reverse === true && options.limit !== 0
    ? scanInReverse(source, range, options)
    : iterate(source, range, options)
}

/**
 * A reverse iterator first seeks the end of its range. If this seek fails, the native module clears the error and
 * returns no rows. Forward iterators report all errors, so they must confirm an empty result.
 */
async function * scanInReverse (source: ScanSource, range: Range, options: ScanOptions): AsyncGenerator<Row[]> {
  for (;;) {
    let isEmpty = true
    for await (const rows of iterate(source, range, options)) {
      isEmpty = false
      yield rows
    }
    if (!isEmpty || !await hasRows(source, range)) return
    // Repeats the seek to get its error. If the seek succeeds, the error was temporary, or the rows are new.
    await hasRows(source, { start: range.end, end: range.end })
  }
}

async function hasRows (source: ScanSource, range: Range): Promise<boolean> {
  let count = 0
  for await (const rows of iterate(source, range, { limit: 1 })) count += rows.length
  return count > 0
}

async function * iterate (
  { session, scans }: ScanSource, range: Range, { reverse = false, limit }: ScanOptions
): AsyncGenerator<Row[]> {
  scans.throwIfAborted()
  assertOpen(session)
  // The scan ends when RocksDB returns fewer rows than `capacity`. If the capacity is higher than the limit, the first
  // response therefore ends the scan.
  const capacity = limit === undefined ? scanRows : Math.min(limit + 1, scanRows)
  const iterator = session.iterator({
    gte: range.start, lt: range.end, reverse, capacity, ...(limit === undefined ? {} : { limit }),
  })
  // A step can take long, for example if it skips many deleted rows.
  for (const name of ['_open', '_read', '_destroy'] as const) {
    const step = iterator[name].bind(iterator)
    iterator[name] = (done) => { runStorageJob(() => new Promise<Error | null>(step)).then(done, done) }
  }
  let fault: Error | null = null
  let wake = (): void => {}
  iterator.on('readable', () => wake())
  iterator.on('error', (error) => { fault = error })
  iterator.on('close', () => wake())
  scans.iterators.add(iterator)
  try {
    for (;;) {
      scans.throwIfAborted()
      const rows: Row[] = []
      for (let row = iterator.read(); row !== null; row = iterator.read()) rows.push(row)
      if (rows.length > 0) yield rows
      else if (fault !== null) throw new ReadError(fault)
      else if (iterator.destroyed) return
      else await new Promise<void>((resolve) => { wake = resolve })
    }
  } finally {
    scans.iterators.delete(iterator)
    iterator.destroy()
  }
}
