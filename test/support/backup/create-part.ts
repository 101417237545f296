import { createBackup, type BackupOptions } from '../../../storage/backup/create.ts'
import type { Database } from '../../../storage/database/database.ts'

/** Returns one part of a backup file. */
export async function createPart (database: Database, options: Omit<BackupOptions, 'release'> = {}): Promise<Buffer> {
  const chunks: Buffer[] = []
  const backup = await createBackup(await database.store.view(), { release: '1.2.3', database, ...options })
  for await (const chunk of backup.chunks) chunks.push(chunk)
  return Buffer.concat(chunks)
}
