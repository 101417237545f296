/*
 * A block is the value of one RocksDB row that holds 16 consecutive changes. A plain block consists of their records
 * (see `recordHeaderBytes`). A compressed block is the byte 0xff, followed by a plain block in Brotli (RFC 7932).
 */
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'
import { recordFlag, recordHeaderBytes, recordsOf, type StoredChange } from '../rows/change.ts'

export const blockChanges = 16

/** A read of one change reads the whole block, so large changes keep their own rows. */
const blockBytesMax = 16 * 1024

/** A plain block starts with the size of a record, which is too small to have this first byte. */
const compressedMark = Buffer.of(0xff)

const brotliOptions = {
  // Quality 1 is almost as small as deflate, and needs half of its time. The window covers the largest block.
  params: { [constants.BROTLI_PARAM_QUALITY]: 1, [constants.BROTLI_PARAM_LGWIN]: 14 },
  // Node.js takes output buffers of this size from its pool, which saves a quarter of the time.
  chunkSize: 2048,
}

/** The row of a single change starts with the length of its scope, in which the highest bit is never set. */
export function isBlock (value: Buffer): boolean {
  return value.length >= recordHeaderBytes && value.readUInt32BE(0) >= recordFlag
}

export function fitsInBlock (changes: readonly StoredChange[]): boolean {
  return changes.reduce((bytes, { start, end }) => bytes + recordHeaderBytes + end - start, 0) <= blockBytesMax
}

export function plainBlock (changes: readonly StoredChange[]): Buffer {
  const parts = recordsOf(changes)
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}

export function compressedBlock (changes: readonly StoredChange[]): Buffer {
  return Buffer.concat([compressedMark, brotliCompressSync(plainBlock(changes), brotliOptions)])
}

/** Returns the row of each change. The rows share one buffer. */
export function decodeBlock (block: Buffer): Buffer[] {
  const records = block[0] === compressedMark[0] ? brotliDecompressSync(block.subarray(1)) : block
  const rows: Buffer[] = []
  for (let at = 0; at < records.length;) {
    const start = at + recordHeaderBytes
    at = start + records.readUInt32BE(at) - recordFlag
    rows.push(records.subarray(start, at))
  }
  return rows
}
