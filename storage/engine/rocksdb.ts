import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type RocksDB from 'rocksdb-native'
import type { ReadBatch } from 'rocksdb-native'
import { hasBlocks, packRows, readRows, scanRows } from './change-blocks.ts'
import { beginReplacement, copyOpenDatabase, isTable, removeFiles } from './database-files.ts'
import type { InfoLog } from './info-log.ts'
import {
  errorReason, loadNative, openNative, openSessions, StorageOpenError, type OpenDatabase,
} from './native-database.ts'
import { NativeOperations } from './native-operations.ts'
import { assertOpen, nativeScan, OpenScans, type ScanSource } from './native-scan.ts'
import { findManifestDamage, verifyRecords } from './record-files.ts'
import { SpaceReclaimer } from './space-reclaimer.ts'
import { WriteBatcher } from './write-batcher.ts'
import { Problem } from '../../model/problem.ts'
import { runBackgroundJob } from '../../lib/pacing/thread-pool.ts'
import { metaKeys } from '../rows/keys.ts'
import { hasCompressedBlocks } from '../rows/meta.ts'
import {
  families, ReadError, RowOperations, type Batch, type CompleteWrite, type Family, type GetOptions, type Range,
  type Row, type RowKey, type RowOperation, type ScanOptions, type Store, type View,
} from '../rows/store.ts'

/** Minimum capacity of a native batch. A batch grows by doubling its capacity, so the capacity must not be 0. */
const operationsMin = 8

/**
 * Opens a RocksDB directory and creates it if necessary. RocksDB locks its `LOCK` file, so only one process can open
 * the directory. The kernel releases the lock when the process ends.
 *
 * @throws StorageOpenError if the directory is in use or damaged, or if the native module cannot be loaded
 * @throws NodeJS.ErrnoException if the directory cannot be created or accessed
 */
export async function openRocksStore (directory: string): Promise<Store> {
  return new RocksStore(directory, await openNative(directory))
}

/** Opens a result of `Store.copyFiles` for reading, and deletes the tables that it does not use. */
export async function openCopy (directory: string): Promise<Store> {
  const root = await openReadOnly(directory)
  try {
    const used = new Set<number>()
    for (const session of Object.values(openSessions(root))) {
      const tables = await session.getProperty('rocksdb.sstables')
      // Each table has a line that starts with its number and its size.
      for (const [, number] of tables!.matchAll(/^ (\d+):\d+\[/gm)) used.add(Number(number))
    }
    await removeFiles(directory, (name) => isTable(name) && !used.has(parseInt(name)))
    return new RocksStore(directory, { root, infoLog: null })
  } catch (error) {
    await root.close()
    throw error
  }
}

async function openReadOnly (directory: string): Promise<RocksDB> {
  const Native = loadNative()
  const root = new Native(directory, { columnFamilies: [...families], readOnly: true })
  await runBackgroundJob(() => root.ready())
    .catch((error: Error) => { throw new Error(errorReason(error), { cause: error }) })
  return root
}

/** Returns the number of the oldest write-ahead log that is needed. The manifest lists tables for all earlier ones. */
async function firstNeededLog (root: RocksDB): Promise<number> {
  return Number(await root.getProperty('rocksdb.min-log-number-to-keep'))
}

/**
 * Opens a damaged RocksDB directory for reading. Changes no file. If files are missing or unreadable, the store lacks
 * the last writes, and some column families can be newer than others.
 *
 * @throws StorageOpenError if RocksDB can read nothing
 */
export async function openDamagedStore (directory: string): Promise<{ store: Store, problem: string | null }> {
  // RocksDB would create a missing directory.
  if (!existsSync(directory)) {
    throw new StorageOpenError('DATA_DIR_UNUSABLE', `the database ${resolve(directory)} does not exist. Check the path of the data directory.`)
  }
  const Native = loadNative()
  let problem = await findManifestDamage(directory)
  for (const bestEffortsRecovery of [false, true]) {
    const root = new Native(directory, { columnFamilies: [...families], readOnly: true, bestEffortsRecovery })
    try {
      await root.ready()
      return { store: new RocksStore(directory, { root, infoLog: null }), problem }
    } catch (error) {
      problem = errorReason(error)
    }
  }
  throw new StorageOpenError('DATA_DIR_UNUSABLE', `nothing in the database ${resolve(directory)} is readable (${problem}). Restore a backup.`)
}

class RocksStore implements Store {
  readonly #directory: string
  #root!: RocksDB
  #sessions!: Record<Family, RocksDB>
  #native!: NativeOperations
  #scans!: OpenScans
  /** Collects the reads of one turn of the event loop. */
  #reads: ReadBatch | null = null
  /** Unfinished writes. Reads wait for these writes. After a write fails, all reads fail. */
  readonly #writes = new WriteBatcher((operations) => this.#write(operations))
  #hasFailed = false
  /** Whether the format of the database allows compressed blocks. Null until the next write has read the format. */
  #isCompressed: boolean | null = null
  #space!: SpaceReclaimer
  #infoLog!: InfoLog | null
  /** The last flush or replacement. They run one after another. */
  #fileWork: Promise<void> = Promise.resolve()

  constructor (directory: string, database: OpenDatabase) {
    this.#directory = directory
    this.#use(database)
  }

  #use ({ root, infoLog }: OpenDatabase): void {
    const sessions = openSessions(root)
    this.#scans = new OpenScans()
    this.#isCompressed = null
    this.#root = root
    this.#infoLog = infoLog
    this.#sessions = sessions
    this.#native = new NativeOperations(sessions)
    this.#space = new SpaceReclaimer(sessions, () => this.flush())
  }

  async get (family: Family, key: Buffer): Promise<Buffer | null> {
    return (await this.getMany([{ family, key }]))[0]!
  }

  async getMany (rows: RowKey[], { isUnchanged = false }: GetOptions = {}): Promise<Array<Buffer | null>> {
    if (rows.length === 0) return []
    const writes = isUnchanged && !this.#hasFailed ? null : this.#writes.pendingForRead()
    if (writes !== null) await this.#waitForWrites(writes)
    assertOpen(this.#root)
    return rows.some(({ family }) => hasBlocks(family)) ? readRows(rows, (all) => this.#read(all)) : this.#read(rows)
  }

  /** Reads at least one stored row. All rows are from the same moment. */
  #read (rows: RowKey[]): Promise<Array<Buffer | null>> {
    const batch = this.#reads ??= this.#createReads()
    return new Promise((resolve, reject) => {
      const values: Array<Buffer | null> = []
      // The batch reports its rows in order. A promise for each row would cost more than the read.
      const receiver = {
        resolve: (value: Buffer | null) => { if (values.push(value) === rows.length) resolve(values) },
        reject: (error: Error) => reject(new ReadError(error)),
      }
      for (const row of rows) {
        batch._operations.push(this.#native.read(row))
        batch._promises.push(receiver)
      }
      batch._resize()
    })
  }

  #createReads (): ReadBatch {
    const batch = this.#root.read({ autoDestroy: true })
    setImmediate(() => {
      this.#reads = null
      batch.tryFlush()
    })
    return batch
  }

  async #waitForWrites (writes: Promise<void>): Promise<void> {
    try {
      await writes
    } catch (error) {
      throw new Problem('STORAGE_FAILED', { reason: (error as Error).message }, { cause: error })
    }
  }

  async * scan (family: Family, range: Range, options?: ScanOptions): AsyncGenerator<Row> {
    for await (const rows of this.scanChunks(family, range, options)) yield * rows
  }

  async * scanChunks (family: Family, range: Range, options?: ScanOptions): AsyncGenerator<Row[]> {
    const writes = this.#writes.pendingForRead()
    if (writes !== null) await this.#waitForWrites(writes)
    yield * scanFamily({ session: this.#sessions[family], scans: this.#scans }, family, range, options)
  }

  async view (): Promise<View> {
    const writes = this.#writes.pending()
    if (writes !== null) await this.#waitForWrites(writes)
    assertOpen(this.#root)
    const root = this.#root.snapshot()
    const scans = this.#scans
    const sessions = new Map<Family, RocksDB>()
    const sessionOf = (family: Family): RocksDB => {
      scans.throwIfAborted()
      const session = sessions.get(family) ?? root.columnFamily(family)
      sessions.set(family, session)
      return session
    }
    return {
      async get (family, key) {
        const read = ({ key }: RowKey): Promise<Buffer | null> => (
          sessionOf(family).get(key).catch((error: Error) => { throw new ReadError(error) }))
        return (await readRows([{ family, key }], (rows) => Promise.all(rows.map(read))))[0]!
      },
      async * scan (family, range, options) {
        for await (const rows of scanFamily({ session: sessionOf(family), scans }, family, range, options)) yield * rows
      },
      scanChunks: (family, range, options) => scanFamily({ session: sessionOf(family), scans }, family, range, options),
      release: async () => {
        for (const session of sessions.values()) await session.close()
        await root.close()
      },
    }
  }

  /** The native batch is created by `write`, so an abandoned batch holds no resources. */
  batch (): Batch {
    const operations = new RowOperations()
    return Object.assign(operations, { write: () => this.#writes.add(operations.list, null) })
  }

  writeLater (operations: readonly RowOperation[], complete: CompleteWrite): Promise<void> {
    return this.#writes.add(operations, complete)
  }

  async #write (operations: RowOperation[]): Promise<void> {
    // RocksDB is faster if consecutive operations have the same family.
    const lists = families.map((): RowOperation[] => [])
    for (const operation of operations) lists[families.indexOf(operation.family)]!.push(operation)
    const [changes = [], others = []] = [true, false].map((isWanted) => (
      ([] as RowOperation[]).concat(...lists.filter((_, at) => hasBlocks(families[at]!) === isWanted))))
    try {
      this.#isCompressed ??= hasCompressedBlocks((await this.#read([{ family: 'meta', key: metaKeys.format }]))[0]!)
      const stored = { read: this.#read.bind(this), write: this.#writeRows.bind(this) }
      await this.#writeRows((await packRows(changes, stored, this.#isCompressed)).concat(others))
      if (lists[families.indexOf('meta')]!.some(canChangeFormat)) this.#isCompressed = null
    } catch (error) {
      this.#hasFailed = true
      throw new Error(errorReason(error), { cause: error })
    }
  }

  #writeRows (operations: RowOperation[]): Promise<void> {
    const batch = this.#root.write({ autoDestroy: true, capacity: Math.max(operationsMin, operations.length) })
    for (const operation of operations) {
      batch._operations.push(this.#native.of(operation))
      if ('range' in operation) this.#space.addRange(operation.family, operation.range)
    }
    batch._resize()
    return batch.flush()
  }

  /**
   * Makes all writes before this call durable. With several column families, RocksDB syncs its closed write-ahead log
   * files before it installs a flushed table. After a power failure, all families therefore end at the same write.
   */
  async flush (): Promise<void> {
    const writes = this.#writes.pending()
    if (writes !== null) await this.#waitForWrites(writes)
    await this.#inTurn(async () => {
      // Each call occupies a thread until its table is synced, and RocksDB writes only one table at a time.
      for (const family of families) await runBackgroundJob(() => this.#sessions[family].flush())
    })
  }

  async copyFiles (directory: string): Promise<void> {
    // After a flush, the write-ahead log is short. Unlike tables, it must be copied.
    await this.flush()
    const firstLog = await firstNeededLog(this.#root)
    await copyOpenDatabase(this.#directory, directory)
    // A running database never reads its manifest, so it does not notice damage.
    await verifyRecords(directory)
    const copy = await openReadOnly(directory)
    const copiedFirstLog = await firstNeededLog(copy).finally(() => copy.close())
    if (copiedFirstLog < firstLog) throw new Error('corrupt manifest: the last records are missing')
  }

  async replaceFiles (directory: string): Promise<void> {
    // A running compaction can still need a flush.
    await this.#space.close()
    await this.#inTurn(async () => {
      await beginReplacement(this.#directory, directory)
      this.#scans.abort(new Problem('NOT_READY', { reason: 'a snapshot has replaced the data' }))
      await this.#closeNative()
      this.#use(await openNative(this.#directory))
    })
  }

  #inTurn (work: () => Promise<void>): Promise<void> {
    const done = this.#fileWork.then(work)
    this.#fileWork = done.catch(() => {})
    return done
  }

  async close (): Promise<void> {
    await this.#fileWork
    await this.#closeNative()
  }

  async #closeNative (): Promise<void> {
    // Reads that wait for the last batch must start before the sessions are closed.
    await this.#writes.pending()?.catch(() => {})
    await this.#space.close()
    for (const family of families) await this.#sessions[family].close()
    await this.#root.close()
    await this.#infoLog?.close()
    this.#infoLog = null
  }
}

function canChangeFormat (operation: RowOperation): boolean {
  return 'range' in operation || operation.key.equals(metaKeys.format)
}

function scanFamily (source: ScanSource, family: Family, range: Range, options?: ScanOptions): AsyncGenerator<Row[]> {
  if (!hasBlocks(family)) return nativeScan(source, range, options)
  return scanRows((stored, limits) => nativeScan(source, stored, limits), family, range, options)
}
