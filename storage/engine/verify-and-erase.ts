import { errorReason, openNative, openSessions } from './native-database.ts'
import { verifyRecords } from './record-files.ts'
import { runBackgroundJob } from '../../lib/pacing/thread-pool.ts'
import { allKeys } from '../rows/keys.ts'

/** Number of families that are verified at a time. The thread pool allows no more background jobs. */
const compactions = 2

/**
 * Verifies the checksums of all rows in a directory, and deletes the rows. The binding has no call for this check, and
 * a scan is slow. A compaction of deleted rows reads all blocks, and writes nothing.
 *
 * @returns the value that this row of the family `meta` had
 */
export async function verifyAndErase (directory: string, metaKey: Buffer, signal: AbortSignal): Promise<Buffer | null> {
  await verifyRecords(directory)
  const { root, infoLog } = await openNative(directory, compactions)
  try {
    const sessions = Object.values(openSessions(root))
    const value = await root.columnFamily('meta').get(metaKey)
    for (const session of sessions) await session.deleteRange(allKeys.start, allKeys.end)
    const remaining = sessions.values()
    const results = await Promise.allSettled(Array.from({ length: compactions }, async () => {
      for (const session of remaining) {
        signal.throwIfAborted()
        await runBackgroundJob(() => session.compact())
      }
    }))
    for (const result of results) if (result.status === 'rejected') throw result.reason
    return value
  } catch (error) {
    throw new Error(errorReason(error), { cause: error })
  } finally {
    await root.close()
    await infoLog?.close()
  }
}
