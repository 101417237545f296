import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import type { ExpiringKey, Expiry, KeyIds } from '../../model/types.ts'
import { prefixRange } from './keys.ts'
import type { Range } from './store.ts'

/** The encoding of an `Expiry`, and the rows in the family `catalog` that find keys by deadline and by lease. */

/** The flags in the scope of a change and in the row of a value. They select the fields that follow. */
const expiryFlags = { deadline: 2, lease: 4, previous: 8 }

const leaseIdBytes = 8
const deadlineBytes = 20
const lengthBytes = 4

export function flagOf (expiry: Expiry | undefined): number {
  if (expiry === undefined) return 0
  if ('lease' in expiry) return expiryFlags.lease
  return expiry.previousJson === undefined ? expiryFlags.deadline : expiryFlags.deadline | expiryFlags.previous
}

/** Returns the value that returns at the end of an expiry, as JSON text. */
export function previousOf (expiry: Expiry | undefined): string | undefined {
  return expiry === undefined || 'lease' in expiry ? undefined : expiry.previousJson
}

export function previousBytesOf (expiry: Expiry | undefined): number {
  const previous = previousOf(expiry)
  return previous === undefined ? 0 : Buffer.byteLength(previous)
}

/** Returns the size of the previous value in the encoded expiry that starts at `start`. */
export function readPreviousBytes (row: Buffer, start: number, flags: number): number {
  return (flags & expiryFlags.previous) === 0 ? 0 : row.readUInt32BE(start + deadlineBytes)
}

/** Returns the size of the fields that follow the flags, without the text of the previous value. */
export function expiryBytes (flags: number): number {
  if ((flags & expiryFlags.previous) !== 0) return deadlineBytes + lengthBytes
  if ((flags & expiryFlags.deadline) !== 0) return deadlineBytes
  return (flags & expiryFlags.lease) === 0 ? 0 : leaseIdBytes
}

export function writeExpiry (out: BinaryWriter, expiry: Expiry): void {
  if ('lease' in expiry) out.raw(Buffer.from(expiry.lease, 'hex'))
  else out.u32(expiry.ttlSeconds).u64(expiry.expiresAt).u64(expiry.deadline)
  const previous = previousOf(expiry)
  if (previous !== undefined) out.bytes(Buffer.from(previous))
}

export function readExpiry (from: BinaryReader, flags: number): Expiry {
  if ((flags & expiryFlags.lease) !== 0) return { lease: from.raw(leaseIdBytes).toString('hex') }
  const expiry = { ttlSeconds: from.u32(), expiresAt: from.u64(), deadline: from.u64() }
  return (flags & expiryFlags.previous) === 0 ? expiry : { ...expiry, previousJson: from.bytes().toString() }
}

const deadlineKind = 0x65
const leasedKeyKind = 0x6b

export const deadlineRows = prefixRange(Buffer.of(deadlineKind))
export const leasedKeyRows = prefixRange(Buffer.of(leasedKeyKind))

/** Returns the key of the empty row that lists a key under its deadline or its lease. */
export function expiryIndexKey (expiry: { deadline: number } | { lease: string }, ids: KeyIds): Buffer {
  const out = new BinaryWriter()
  if ('lease' in expiry) out.u8(leasedKeyKind).raw(Buffer.from(expiry.lease, 'hex'))
  else out.u8(deadlineKind).u64(expiry.deadline)
  return out.u64(ids.tenant).u64(ids.collection).rawText(ids.key).finish()
}

export function deadlinesFrom (deadline: number): Range {
  return { start: new BinaryWriter().u8(deadlineKind).u64(deadline).finish(), end: deadlineRows.end }
}

export function decodeDeadlineKey (row: Buffer): ExpiringKey {
  const from = new BinaryReader(row.subarray(1))
  return { deadline: from.u64(), tenant: from.u64(), collection: from.u64(), key: row.toString('utf8', 25) }
}

export function decodeLeasedKey (row: Buffer): KeyIds & { lease: string } {
  const from = new BinaryReader(row.subarray(1 + leaseIdBytes))
  return { lease: row.toString('hex', 1, 1 + leaseIdBytes), tenant: from.u64(), collection: from.u64(), key: row.toString('utf8', 25) }
}
