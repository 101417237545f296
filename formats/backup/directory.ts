import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { deleteDrafts } from '../../lib/disk/draft.ts'
import { readClusterId } from './file.ts'

/** The name of a backup file is its creation time in UTC. Windows allows no colons in file names. */
const backupName = /^\d{4}-\d\d-\d\dT[\d.-]{12}Z\.backup$/

/** Returns the path for a backup file that is created at this time. */
export function newBackupPath (directory: string, time: Date): string {
  return join(directory, `${time.toISOString().replaceAll(':', '-')}.backup`)
}

/** Returns the path of the newest backup file from the day of `time`, or null. */
export async function findBackupOfDay (directory: string, time: Date): Promise<string | null> {
  const name = (await backupsIn(directory)).findLast((name) => dayOf(name) === dayOf(time.toISOString()))
  return name === undefined ? null : join(directory, name)
}

/** Deletes the incomplete files of interrupted backups. */
export async function deleteInterruptedBackups (directory: string): Promise<void> {
  await deleteDrafts(directory, (name) => backupName.test(name))
}

/**
 * Deletes old backup files of a cluster. Keeps the files of `days` days: the day of `time`, and the most recent earlier
 * days with backups. Counts only days with backups, so that the last backups are kept after a long outage.
 *
 * Never deletes unreadable files or the files of other clusters, because the new backups may not contain their data.
 *
 * @returns the paths of the deleted files
 */
export async function deleteOldBackups (
  directory: string, time: Date, days: number, clusterId: string | null
): Promise<string[]> {
  const names: string[] = []
  for (const name of await backupsIn(directory)) {
    const owner = await readClusterId(join(directory, name))
    if (owner !== null && owner === clusterId) names.push(name)
  }
  const earlierDays = [...new Set(names.map(dayOf))].filter((day) => day < dayOf(time.toISOString()))
  const oldDays = earlierDays.reverse().slice(days - 1)
  const old = names.filter((name) => oldDays.includes(dayOf(name))).map((name) => join(directory, name))
  for (const path of old) await rm(path)
  return old
}

/** Returns the names of the backup files, oldest first. */
async function backupsIn (directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => backupName.test(name)).sort()
}

/** Returns the date. `text` is an ISO time, or a file name that starts with one. */
function dayOf (text: string): string {
  return text.slice(0, 10)
}
