import { readdir, rename, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { makeDirectory, syncDirectory } from '../../lib/disk/directory.ts'
import type { StorageOpenError } from '../../storage/engine/native-database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import type { Store } from '../../storage/rows/store.ts'
import { firstPosition } from '../../storage/database/new-cluster.ts'
import { createNodeId, DataDirectoryError, unfinishedDatabase } from './data-directory.ts'
import { WriteAheadLog } from './log/index.ts'

/** Size of the first log segment. When the node runs, it replaces this segment with larger ones. */
const segmentBytes = 64 * 1024

/**
 * Creates an empty Raft log and a node id for the database of a new cluster (`startNewCluster` in storage). The log
 * starts after the last entry that the database contains. Nodes that join later therefore receive the data as a
 * snapshot.
 */
export async function createRaftState (dataDir: string, { index, term } = firstPosition): Promise<void> {
  const log = await WriteAheadLog.open({ directory: join(dataDir, 'log'), segmentBytes })
  await log.reset(index, term)
  await log.close()
  await createNodeId(dataDir)
}

/**
 * Creates the data directory of a new cluster. `fill` writes the database of the new cluster. The database gets its
 * final name last, so a node never starts with incomplete data. After a crash, call this function again. After an
 * error, the directory is empty again.
 *
 * @throws DataDirectoryError if the directory contains other data; StorageOpenError; the error of `fill`
 */
export async function createDataDirectory<Result> (
  dataDir: string, fill: (store: Store) => Promise<Result>
): Promise<Result> {
  const database = join(dataDir, unfinishedDatabase)
  await makeDirectory(dataDir)
  await removeUnfinished(dataDir)
  try {
    const store = await openRocksStore(database)
    const result = await fill(store).finally(() => store.close())
    await createRaftState(dataDir)
    await rename(database, join(dataDir, 'db'))
    await syncDirectory(dataDir)
    return result
  } catch (error) {
    await removeFiles(dataDir)
    throw error
  }
}

/** Removes the files of an interrupted call of `createDataDirectory`. */
async function removeUnfinished (dataDir: string): Promise<void> {
  const names = await readdir(dataDir)
  if (!names.includes(unfinishedDatabase)) {
    // Some file systems have the directory `lost+found` in their root.
    if (names.every((name) => name === 'lost+found')) return
    throw new DataDirectoryError('DATA_EXISTS', `${resolve(dataDir)} is not empty. Set --data-dir to an empty or new directory.`)
  }
  const database = join(dataDir, unfinishedDatabase)
  // Fails if another process is still writing this database.
  await openRocksStore(database).then((store) => store.close(), (error: StorageOpenError) => {
    if (error.code === 'DATA_DIR_LOCKED') throw error
  })
  await removeFiles(dataDir)
}

/** Removes the unfinished database last, because its name marks the directory as incomplete. */
async function removeFiles (dataDir: string): Promise<void> {
  for (const name of ['log', 'node-id', unfinishedDatabase]) await rm(join(dataDir, name), { recursive: true, force: true })
}
