import { join } from 'node:path'
import { Database } from '../../../storage/database/database.ts'
import { openDamagedStore } from '../../../storage/engine/rocksdb.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { rebuild } from '../../../storage/salvage/rebuild.ts'
import { LogReader } from '../log/reader.ts'
import { applyLog } from './apply-log.ts'
import { mismatch } from './survivor.ts'

/**
 * Copies everything readable from a damaged data directory to an empty store, and applies the log. Changes no file of
 * the data directory.
 *
 * @param onRead called with the number of database rows or log entries after each read
 * @returns the copied data and a list of the damaged parts
 * @throws StorageOpenError if neither the database nor the log is usable
 */
export async function salvage (
  dataDir: string, to: Store, onRead: (records: number) => void
): Promise<{ database: Database, damage: string[] }> {
  const damage: string[] = []
  const log = LogReader.open(join(dataDir, 'log'))
  try {
    // A complete log contains all data, so the database is not needed.
    const isComplete = log.damage === null && log.firstIndex === 1 && log.lastEntry.index > 0
    const canContinue = ({ index, term }: { index: number, term: number }): boolean => (
      index > 0 && log.termOf(index) === term)
    if (!isComplete) {
      const { store, problem } = await openDamagedStore(join(dataDir, 'db'))
      try {
        if (problem !== null) damage.push(`database: ${problem}`)
        damage.push(...await rebuild(store, to, onRead, canContinue))
      } finally {
        await store.close()
      }
    }
    const database = await Database.open(to)
    const { index } = database.applied
    if (log.damage !== null) damage.push(log.damage.damage)
    if (isComplete || canContinue(database.applied)) {
      await applyLog(database, log, index + 1, log.lastEntry.index, { onApplied: onRead })
    } else {
      damage.push(mismatch(log, database.applied))
    }
    await database.waitForWrites()
    return { database, damage }
  } finally {
    log.close()
  }
}
