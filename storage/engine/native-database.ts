import { constants } from 'node:fs'
import { access } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import type RocksDB from 'rocksdb-native'
import { finishReplacement } from './database-files.ts'
import { makeDirectory } from '../../lib/disk/directory.ts'
import { InfoLog } from './info-log.ts'
import { lockHolder } from './lock-holder.ts'
import { explainNativeFailure } from '../../lib/native-failure.ts'
import { findManifestDamage } from './record-files.ts'
import { families, type Family } from '../rows/store.ts'
import { ExplainedError } from '../../lib/explained-error.ts'

/** `NativeOperations` depends on internals of exactly this version. */
export const pinnedVersion = '3.18.1'

/** Thrown if the store cannot be opened. The message says what to do. */
export class StorageOpenError extends ExplainedError {
  readonly code: 'DATA_DIR_LOCKED' | 'DATA_DIR_UNUSABLE' | 'NATIVE_MODULE'
  constructor (code: StorageOpenError['code'], message: string, cause?: unknown) {
    super(message)
    this.cause = cause
    this.name = 'StorageOpenError'
    this.code = code
  }
}

export interface OpenDatabase {
  root: RocksDB
  infoLog: InfoLog | null
}

/**
 * Opens RocksDB for writing. See `openRocksStore` for the errors.
 *
 * @param compactions maximum number of compactions at a time
 */
export async function openNative (directory: string, compactions = 1): Promise<OpenDatabase> {
  const Native = loadNative()
  await makeDirectory(directory)
  await access(directory, constants.R_OK | constants.W_OK | constants.X_OK)
  // RocksDB renames the file `LOG` of the running process before it checks the lock, so check the lock first.
  const holder = await lockHolder(join(directory, 'LOCK'))
  if (holder !== null && holder !== process.pid) throw lockedError(directory, holder)
  await finishReplacement(directory)
  // RocksDB would open the database without the newest tables, and then delete them.
  const damage = await findManifestDamage(directory)
  if (damage !== null) throw openError(resolve(directory), new Error(damage))
  await InfoLog.keepOnlyLast(directory)
  const root = new Native(directory, {
    columnFamilies: families.map((name) => new Native.ColumnFamily(name, {
      writeBufferSize: 32 * 1024 * 1024,
      // Bloom filters speed up only reads of missing rows, and make each write more expensive.
      ...(['entries', 'requests', 'tenant_changes'].includes(name) ? {} : { filterPolicy: null }),
    })),
    // One job flushes.
    maxBackgroundJobs: compactions + 1,
  })
  try {
    await root.ready()
  } catch (error) {
    throw openError(resolve(directory), error)
  }
  // Windows does not allow changes to the open file.
  const infoLog = await InfoLog.takeOver(directory).catch(() => null)
  return { root, infoLog }
}

export function openSessions (root: RocksDB): Record<Family, RocksDB> {
  return Object.fromEntries(families.map((name) => [name, root.columnFamily(name)])) as Record<Family, RocksDB>
}

export function loadNative (): typeof RocksDB {
  const require = createRequire(import.meta.url)
  let version: unknown
  let native: typeof RocksDB
  try {
    version = require('rocksdb-native/package').version
    native = require('rocksdb-native')
  } catch (error) {
    throw new StorageOpenError('NATIVE_MODULE', explainNativeFailure('rocksdb-native', error), error)
  }
  if (version !== pinnedVersion) {
    throw new StorageOpenError('NATIVE_MODULE',
      `rocksdb-native ${String(version)} is installed, but this release requires ${pinnedVersion}. Run: npm install rocksdb-native@${pinnedVersion}`)
  }
  return native
}

/** @param holder id of the process that has locked the directory, or null if it is unknown */
function lockedError (directory: string, holder: number | null, cause?: unknown): StorageOpenError {
  return new StorageOpenError('DATA_DIR_LOCKED',
    `another process${holder === null ? '' : ` (pid ${holder})`} is using the database in ${resolve(directory)}. ` +
    'Stop it, or set CHANGEWELL_DATA_DIR to another directory.', cause)
}

function openError (directory: string, error: unknown): Error {
  const reason = errorReason(error)
  if (/while lock file|lock hold by/i.test(reason)) return lockedError(directory, null, error)
  const [, path] = /: ([^:]+): permission denied/i.exec(reason) ?? []
  if (path !== undefined) return Object.assign(new Error(reason, { cause: error }), { code: 'EACCES', path })
  if (/column families not opened/i.test(reason)) {
    return new StorageOpenError('DATA_DIR_UNUSABLE',
      `a newer release has written the database in ${directory}. Run that release, or a later one.`, error)
  }
  if (/no space left/i.test(reason)) {
    return new StorageOpenError('DATA_DIR_UNUSABLE',
      `not enough disk space to open the database in ${directory} (${reason}). No data is lost. Free some space and restart the node.`, error)
  }
  return new StorageOpenError('DATA_DIR_UNUSABLE',
    `cannot open the database in ${directory} (${reason}). Check the permissions and the disk. If the database is damaged, restore a backup, or save the readable data with \`changewell recover --salvage\`.`, error)
}

/** Some errors only say that a batch failed. The `cause` of such an error contains the message of RocksDB. */
export function errorReason (error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message
}
