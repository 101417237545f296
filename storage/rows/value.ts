import { Buffer } from 'node:buffer'
import { BinaryReader, BinaryWriter, readU64, writeU64 } from '../../lib/binary.ts'
import type { Expiry, StoredValue } from '../../model/types.ts'
import { dataOf, timestampOf, type Change } from './change.ts'
import { expiryBytes, flagOf, previousBytesOf, readExpiry, readPreviousBytes, writeExpiry } from './expiry.ts'

/** Size of the flags, revision and timestamp. The expiry, if any, and the data follow. */
export const headerBytes = 17
const tombstone = 1
const noData = Buffer.alloc(0)
const nullData = Buffer.from('null')

/**
 * Returns the row of a key after a put or delete. A put without data stores null. A deleted key keeps a row without
 * data, whose revision locates the deletion in the tenant feed.
 */
export function encodeValue (change: Change): Buffer {
  const isDeleted = change.scope.type === 'delete'
  const data = isDeleted ? noData : dataOf(change.text) ?? nullData
  const { expiry } = change.scope
  const flags = isDeleted ? tombstone : flagOf(expiry)
  const dataStart = headerBytes + expiryBytes(flags) + previousBytesOf(expiry)
  const row = Buffer.allocUnsafe(dataStart + data.length)
  row[0] = flags
  writeU64(row, change.revision, 1)
  writeU64(row, timestampOf(change), 9)
  if (expiry !== undefined) writeExpiry(new BinaryWriter(row, headerBytes), expiry)
  row.set(data, dataStart)
  return row
}

export function isLive (row: Buffer): boolean {
  return row[0] !== tombstone
}

export function valueRevision (row: Buffer): number {
  return readU64(row, 1)
}

export function valueData (row: Buffer): Buffer {
  const flags = row[0]!
  return row.subarray(headerBytes + expiryBytes(flags) + readPreviousBytes(row, headerBytes, flags))
}

export function valueExpiry (row: Buffer): Expiry | undefined {
  return row[0]! > tombstone ? readExpiry(new BinaryReader(row.subarray(headerBytes)), row[0]!) : undefined
}

export function decodeValue (key: string, row: Buffer): StoredValue {
  const value = { key, revision: valueRevision(row), timestamp: readU64(row, 9), data: valueData(row) }
  const expiry = valueExpiry(row)
  return expiry === undefined ? value : Object.assign(value, expiryFieldsOf(expiry))
}

export type ExpiryFields = Pick<StoredValue, 'ttlSeconds' | 'expiresAt' | 'previousJson' | 'lease'>

/** Copies the fields that show an expiry to readers. */
export function expiryFieldsOf ({ ttlSeconds, expiresAt, previousJson, lease }: ExpiryFields): ExpiryFields {
  if (lease !== undefined) return { lease }
  if (ttlSeconds === undefined) return {}
  return { ttlSeconds, expiresAt: expiresAt!, ...previousJson !== undefined && { previousJson } }
}

/** The facts about a key that a write needs. */
export interface KeyState {
  /** Revision of the last put or delete, or 0 if the key has no row. */
  readonly revision: number
  /** Size of the value and of the previous value that it keeps, or 0 if the key does not exist. */
  readonly dataBytes: number
  readonly expiry: Expiry | undefined
}

const noKey: KeyState = { revision: 0, dataBytes: 0, expiry: undefined }

export function keyStateOf (row: Buffer | null): KeyState {
  if (row === null) return noKey
  const dataBytes = row.length - headerBytes - expiryBytes(row[0]!)
  return { revision: valueRevision(row), dataBytes, expiry: valueExpiry(row) }
}
