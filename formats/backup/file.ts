import { createReadStream } from 'node:fs'
import { open, rm, stat, type FileHandle } from 'node:fs/promises'
import { followLinks, isOnlyDraft, newDraft, replaceFile, writeDraft } from '../../lib/disk/draft.ts'
import { clusterVersionOf, type BackupEnd, type BackupHeader } from './header.ts'
import { BackupError, isEnd, readLastMember } from './members.ts'
import { decodeEnd, readBackup, verifyBackup, type BackupSummary } from './read.ts'

/** The last complete part of a backup file. */
export interface LastPart {
  end: BackupEnd
  /** Offset of the first byte after the part. Later bytes belong to a part that was not completed. */
  offset: number
  fileBytes: number
}

export interface VerifiedPart extends LastPart {
  header: BackupHeader
}

/** The last gzip member of a part always has fewer bytes than this limit. */
const endBytesMax = 4096

/**
 * Finds the last complete part of a backup file. This reads only the end of the file, or the whole file if its last
 * part is incomplete. This function therefore does not detect all damage.
 *
 * @throws BackupError if no part is complete or the file is damaged; any error of the file system
 */
export async function findLastPart (path: string): Promise<LastPart> {
  const file = await open(path, 'r')
  try {
    return await findLastPartOf(file)
  } finally {
    await file.close()
  }
}

/** Like `findLastPart`, but for an open file. */
export async function findLastPartOf (file: FileHandle): Promise<LastPart> {
  return await readEnd(file) ?? (await readAllParts(file)).last
}

/**
 * Verifies all parts of a backup file, and returns the last complete part. Changes must not be added to a damaged file,
 * because they could not be restored.
 *
 * @throws BackupError if no part is complete, if the file is damaged, or if it contains only one tenant; any error of
 * the file system
 */
export async function verifyParts (path: string): Promise<VerifiedPart> {
  const file = await open(path, 'r')
  try {
    const { last, header } = await readAllParts(file)
    const { tenant } = header
    if (tenant === undefined) return { ...last, header }
    throw new BackupError('BACKUP_ORDER', `the backup contains only tenant ${tenant.name}, so the changes of all tenants cannot be ` +
      'added. Create a new backup in another file.')
  } finally {
    await file.close()
  }
}

/**
 * Returns the id of the cluster that a backup file belongs to. Null if the file does not exist or is not a readable
 * backup.
 */
export async function readClusterId (path: string): Promise<string | null> {
  try {
    // Reading from a pipe would wait for its writer.
    if (!(await stat(path)).isFile()) return null
    for await (const item of readBackup(createReadStream(path))) if (item.kind === 'header') return item.header.clusterId
  } catch (error) {
    if (!(error instanceof BackupError) && (error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
  return null
}

/** Returns null if the file does not end with a complete part. */
async function readEnd (file: FileHandle): Promise<LastPart | null> {
  const { size: fileBytes } = await file.stat()
  const tail = Buffer.alloc(Math.min(fileBytes, endBytesMax))
  await file.read(tail, 0, tail.length, fileBytes - tail.length)
  const content = await readLastMember(tail)
  return content === null || !isEnd(content) ? null : { end: decodeEnd(content), offset: fileBytes, fileBytes }
}

async function readAllParts (file: FileHandle): Promise<{ last: LastPart, header: BackupHeader }> {
  const { size: fileBytes } = await file.stat()
  let found: { last: LastPart, header: BackupHeader } | null = null
  try {
    for await (const item of readBackup(file.createReadStream({ start: 0, autoClose: false }))) {
      if (item.kind === 'end') found = { last: { end: item.end, offset: item.offset, fileBytes }, header: item.header }
    }
  } catch (error) {
    if (found === null || !(error instanceof BackupError) || error.code !== 'BACKUP_TRUNCATED') throw error
  }
  return found!
}

/**
 * Writes a backup to a file and verifies it. After an error or a crash, the file has its previous content or does not
 * exist. Does not replace a backup of another cluster, because that file can be the only copy of the cluster's data.
 *
 * @throws BackupError; the error of `chunks` or of the file system
 */
export async function writeBackupFile (path: string, chunks: AsyncIterable<Buffer>): Promise<BackupSummary> {
  const existing = await readClusterId(path)
  return replaceFile(path, chunks, async (written) => {
    const summary = await verifyBackup(written)
    const { clusterId } = summary.header
    if (existing === null || existing === clusterId) return summary
    throw new BackupError('BACKUP_OTHER_CLUSTER', `the file contains a backup of cluster ${existing}, but this is cluster ` +
      `${clusterId}. Choose another file name.`)
  })
}

/**
 * Adds a part to a backup file. After an error, the file contains only its previous parts. After a crash, the new part
 * can be incomplete. `findLastPart` then returns the previous part, and the next call of this function replaces the
 * incomplete part.
 *
 * @param beforeUpgrade called before a part with a later cluster version is added. The previous release refuses
 * the whole file afterwards.
 * @throws BackupError; the error of `chunks`, of `beforeUpgrade` or of the file system
 */
export async function extendBackupFile (
  path: string, { end, offset, fileBytes, header }: VerifiedPart, chunks: AsyncIterable<Buffer>,
  beforeUpgrade: () => Promise<void>
): Promise<BackupSummary> {
  const draft = await newDraft(await followLinks(path))
  const summary = await writeDraft(draft, chunks, (written) => verifyBackup(written, end))
  const file = await open(path, 'a')
  try {
    if (clusterVersionOf(summary.header) > clusterVersionOf(header)) await beforeUpgrade()
    // The temporary file remains until the part is complete, so other processes can detect it.
    if (!await isOnlyDraft(draft) || (await file.stat()).size !== fileBytes) {
      throw new BackupError('BACKUP_IN_USE', 'another process adds changes to this backup. Run the command again.')
    }
    await append(file, offset, draft)
  } finally {
    await file.close()
    await rm(draft, { force: true })
  }
  return summary
}

/** Replaces everything after `offset` with the content of another file. */
async function append (file: FileHandle, offset: number, source: string): Promise<void> {
  try {
    await file.truncate(offset)
    for await (const chunk of createReadStream(source)) await file.writeFile(chunk as Buffer)
    await file.sync()
  } catch (error) {
    await file.truncate(offset)
    throw error
  }
}
