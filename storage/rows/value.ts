import { Buffer } from 'node:buffer'
import { readU64, writeU64 } from '../../model/binary.ts'
import type { StoredValue } from '../../model/types.ts'

/** Size of the flags, revision and timestamp before the data. */
export const headerBytes = 17
const tombstone = 1

export function encodeValue (revision: number, timestamp: number, data: Buffer): Buffer {
  return encode(0, revision, timestamp, data)
}

/** A deleted key keeps a row without data. The revision in this row locates the deletion in the tenant feed. */
export function encodeTombstone (revision: number, timestamp: number): Buffer {
  return encode(tombstone, revision, timestamp, Buffer.alloc(0))
}

function encode (flags: number, revision: number, timestamp: number, data: Buffer): Buffer {
  const row = Buffer.allocUnsafe(headerBytes + data.length)
  row[0] = flags
  writeU64(row, revision, 1)
  writeU64(row, timestamp, 9)
  row.set(data, headerBytes)
  return row
}

export function isLive (row: Buffer): boolean {
  return row[0] !== tombstone
}

export function valueRevision (row: Buffer): number {
  return readU64(row, 1)
}

export function decodeValue (key: string, row: Buffer): StoredValue {
  return { key, revision: valueRevision(row), timestamp: readU64(row, 9), data: row.subarray(headerBytes) }
}

/** The facts about a key that a write needs. */
export interface KeyState {
  /** Revision of the last put or delete, or 0 if the key has no row. */
  readonly revision: number
  /** Size of the value, or 0 if the key does not exist. */
  readonly dataBytes: number
}

const noKey: KeyState = { revision: 0, dataBytes: 0 }

export function keyStateOf (row: Buffer | null): KeyState {
  return row === null ? noKey : { revision: valueRevision(row), dataBytes: row.length - headerBytes }
}
