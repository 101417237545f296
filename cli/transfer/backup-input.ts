import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { stderr, stdin } from 'node:process'
import { numberText } from '../../lib/amounts.ts'
import type { LastPart } from '../../formats/backup/file.ts'
import type { BackupSummary } from '../../formats/backup/read.ts'
import { incompleteExitCode } from '../../lib/explained-error.ts'
import { withProgress } from '../terminal/progress.ts'

/**
 * Reads a backup and shows the progress.
 *
 * @param path a file, or - for standard input
 * @param bytes the number of bytes to read, or null to read everything
 */
export async function readWithProgress<Result> (
  label: string, path: string, bytes: number | null, use: (chunks: AsyncIterable<Buffer>) => Promise<Result>
): Promise<Result> {
  // The size of a pipe is 0.
  const total = path === '-' ? null : bytes ?? ((await stat(path)).size || null)
  return withProgress({ label, unit: 'bytes', total }, (update) => use(counted(chunksOf(path, bytes), update)))
}

/** Opens the file when the caller reads the first chunk. If the file cannot be opened, this read fails. */
async function * chunksOf (path: string, bytes: number | null): AsyncGenerator<Buffer> {
  yield * path === '-' ? stdin : createReadStream(path, bytes === null ? {} : { end: bytes - 1 })
}

/** Calls `update` with the number of bytes so far. */
export async function * counted (
  chunks: AsyncIterable<Buffer>, update: (bytes: number) => void
): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const chunk of chunks) {
    yield chunk
    bytes += chunk.length
    update(bytes)
  }
}

/**
 * Returns the length of a backup file without an incomplete part at its end. If the last part is incomplete, prints a
 * warning and sets the exit code.
 */
export function completeBytes (name: string, { offset, fileBytes, end }: LastPart): number {
  if (offset < fileBytes) {
    stderr.write(`changewell: the last part of ${name} is incomplete and is ignored. The other parts contain all data up to revision ${end.revision}.\n`)
    process.exitCode = incompleteExitCode
  }
  return offset
}

export function describeBackup ({ changes, header: { revision, timestamp } }: BackupSummary): string {
  return `${numberText(changes)} changes up to revision ${revision} (${timestamp})`
}
