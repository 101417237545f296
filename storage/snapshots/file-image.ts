/*
 * A snapshot that consists of the files of RocksDB (docs/decisions/0123). Its image has no rows, and lists the files
 * in its header.
 */
import { randomBytes } from 'node:crypto'
import { open, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32c } from '@node-rs/crc32'
import { runStorageJob } from '../../lib/pacing/thread-pool.ts'
import type { Database } from '../database/database.ts'
import { copyClosedDatabase, isDatabaseFile } from '../engine/database-files.ts'
import { openCopy } from '../engine/rocksdb.ts'
import { verifyAndErase } from '../engine/verify-and-erase.ts'
import { metaKeys } from '../rows/keys.ts'
import { decodePosition } from '../rows/meta.ts'
import { encodeImage, fileImageVersion, ImageError, readHeader, type ImageHeader } from './image.ts'

/** Each file is followed by its CRC32C in transit. */
export const trailerBytes = 4

const chunkBytes = 512 * 1024

export function newCopyId (): string {
  return randomBytes(8).toString('hex')
}

/** Copies the database to a new directory, and returns the image that lists the files. */
export async function createFileImage (
  database: Database, directory: string, copyId: string
): Promise<{ header: ImageHeader, chunks: AsyncGenerator<Buffer> }> {
  await database.store.copyFiles(directory)
  const copy = await openCopy(directory)
  const described = await readHeader(copy).finally(() => copy.close())
  const files = []
  for (const name of (await readdir(directory)).filter(isDatabaseFile)) {
    files.push({ name, bytes: (await stat(join(directory, name))).size })
  }
  const header = { ...described, version: fileImageVersion, copy: { id: copyId, files } }
  return { header, chunks: encodeImage(header, null) }
}

/** Reads a file into one buffer repeatedly. With a new buffer for each chunk, a transfer needs twice the CPU time. */
async function * readChunks (path: string): AsyncGenerator<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(chunkBytes)
  const file = await open(path, 'r')
  try {
    for (;;) {
      const { bytesRead } = await runStorageJob(() => file.read(buffer, 0, chunkBytes))
      if (bytesRead === 0) return
      yield buffer.subarray(0, bytesRead)
    }
  } finally {
    await file.close()
  }
}

/** Returns a file and its trailer, from byte `offset` on. A chunk is valid only until the next one is requested. */
export async function * readWithTrailer (path: string, offset: number): AsyncGenerator<Buffer> {
  let checksum = 0
  let skipped = offset
  for await (const chunk of readChunks(path)) {
    checksum = crc32c(chunk, checksum)
    if (skipped < chunk.length) yield chunk.subarray(skipped)
    skipped = Math.max(0, skipped - chunk.length)
  }
  const trailer = Buffer.alloc(trailerBytes)
  trailer.writeUInt32BE(checksum)
  yield trailer.subarray(skipped)
}

/**
 * Verifies a file that ends with its trailer.
 *
 * @param bytes the size without the trailer
 * @throws ImageError
 */
export async function verifyTrailer (path: string, bytes: number): Promise<void> {
  let checksum = 0
  let left = bytes
  const trailer: Buffer[] = []
  for await (const chunk of readChunks(path)) {
    checksum = crc32c(chunk.subarray(0, left), checksum)
    if (left < chunk.length) trailer.push(Buffer.from(chunk.subarray(left)))
    left = Math.max(0, left - chunk.length)
  }
  const found = Buffer.concat(trailer)
  if (found.length === trailerBytes && found.readUInt32BE() === checksum) return
  throw new ImageError('IMAGE_DAMAGED', 'a file of the snapshot is damaged: checksum mismatch. Transfer it again.')
}

/**
 * Verifies that the files are a database at the position of the header, and that all its rows are readable. The
 * trailers cannot show this, because the sender computes them from files that may be damaged already.
 *
 * @param scratch an empty directory, which the caller must delete
 * @throws ImageError
 */
export async function verifyFiles (
  directory: string, { index, term }: ImageHeader, scratch: string, signal: AbortSignal
): Promise<void> {
  await copyClosedDatabase(directory, scratch)
  try {
    const found = decodePosition(await verifyAndErase(scratch, metaKeys.applied, signal))
    if (found.index !== index || found.term !== term) throw new Error(`they end at log index ${found.index}, not ${index}`)
  } catch (error) {
    signal.throwIfAborted()
    const { message } = error as Error
    const code = isDamage(error as Error) ? 'IMAGE_SOURCE_DAMAGED' : 'IMAGE_DAMAGED'
    throw new ImageError(code, `cannot read the files of the snapshot (${message}). If this error repeats, check the ` +
      'disks of this node and of the leader.')
  }
}

/** Returns true if an error of the store reports damaged files. */
export function isDamage ({ message }: Error): boolean {
  return /corrupt|checksum mismatch/i.test(message)
}

/**
 * Replaces a database with the verified files in a directory. The directory does not change.
 *
 * @throws see `Database.restore`
 */
export function installFiles (database: Database, directory: string): Promise<void> {
  return database.restore(async () => (store) => store.replaceFiles(directory))
}
