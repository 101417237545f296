import { backupVersion, type BackupEnd, type BackupHeader } from './header.ts'
import { BackupError, isEnd, readMembers, truncated } from './members.ts'

/** A part consists of a header, blocks of lines, and an end. `offset` is the first byte after the part. */
export type BackupItem =
  { kind: 'header', header: BackupHeader } |
  { kind: 'lines', content: Buffer } |
  { kind: 'end', header: BackupHeader, end: BackupEnd, offset: number }

/** The end of a part, where the next part must start. */
type Position = Pick<BackupEnd, 'clusterId' | 'revision'>

const headerMark = Buffer.from('{"backup":')

/**
 * Reads and verifies a backup with one or more parts. Lines are returned after their checksum was verified. The
 * sequence ends without an error only if the last part is complete.
 *
 * @param continued the end of the earlier parts, if they are not in `chunks`
 * @throws BackupError, and any error of `chunks`
 */
export async function * readBackup (
  chunks: AsyncIterable<Buffer>, continued: Position | null = null
): AsyncGenerator<BackupItem> {
  let previous = continued
  let header: BackupHeader | null = null
  let offset = 0
  for await (const { content, end } of readMembers(chunks)) {
    offset = end
    if (header === null) {
      header = readHeader(content, previous)
      yield { kind: 'header', header }
    } else if (isEnd(content)) {
      yield { kind: 'end', header, end: decodeEnd(content), offset }
      previous = header
      header = null
    } else {
      yield { kind: 'lines', content }
    }
  }
  if (header !== null || previous === null) throw truncated(offset)
}

/** The content of a verified backup. */
export interface BackupSummary {
  /** The header of the last part. */
  header: BackupHeader
  parts: number
  changes: number
}

/**
 * Reads a whole backup.
 *
 * @param continued as for `readBackup`
 * @throws BackupError, and any error of `chunks`
 */
export async function verifyBackup (
  chunks: AsyncIterable<Buffer>, continued: Position | null = null
): Promise<BackupSummary> {
  let header: BackupHeader | null = null
  let parts = 0
  let changes = 0
  for await (const item of readBackup(chunks, continued)) {
    if (item.kind !== 'end') continue
    parts++
    changes += item.end.changes
    header = item.header
  }
  return { header: header!, parts, changes }
}

/** Decodes the last member of a part. */
export function decodeEnd (content: Buffer): BackupEnd {
  return (JSON.parse(content.toString()) as { end: BackupEnd }).end
}

function readHeader (content: Buffer, previous: Position | null): BackupHeader {
  if (!content.subarray(0, headerMark.length).equals(headerMark)) {
    throw new BackupError('BACKUP_ORDER', 'the backup has no header. Its first bytes are missing. Use another backup.')
  }
  const header = (JSON.parse(content.toString()) as { backup: BackupHeader }).backup
  if (header.version > backupVersion) {
    throw new BackupError('BACKUP_VERSION', `the backup has format ${header.version}, but this release supports only format ` +
      `${backupVersion}. Use release ${header.release} or later.`)
  }
  if (header.since === null && previous === null) return header
  if (previous === null) {
    throw new BackupError('BACKUP_ORDER', `the backup contains only the changes after revision ${header.since}. Put the earlier ` +
      'parts before it: cat FULL INCREMENT > FILE')
  }
  if (header.since !== previous.revision || header.clusterId !== previous.clusterId) {
    throw new BackupError('BACKUP_ORDER', `the backup contains changes up to revision ${previous.revision} of cluster ${previous.clusterId}, ` +
      `but its next part starts ${header.since === null ? 'again' : `after revision ${header.since}`} in cluster ${header.clusterId}. ` +
      'Combine only consecutive parts of one cluster.')
  }
  return header
}
