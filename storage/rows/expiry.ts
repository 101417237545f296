import { BinaryReader, BinaryWriter } from '../../model/binary.ts'
import type { ExpiringKey, Expiry, KeyIds } from '../../model/types.ts'
import { prefixRange } from './keys.ts'
import type { Range } from './store.ts'

/** The encoding of an `Expiry`, and the rows in the family `catalog` that find keys by deadline and by lease. */

/** The flags in the scope of a change and in the row of a value. They select the fields that follow. */
const expiryFlags = { deadline: 2, lease: 4 }

const leaseIdBytes = 8

export function flagOf (expiry: Expiry | undefined): number {
  if (expiry === undefined) return 0
  return 'lease' in expiry ? expiryFlags.lease : expiryFlags.deadline
}

/** Returns the size of the fields that follow the flags. */
export function expiryBytes (flags: number): number {
  if ((flags & expiryFlags.deadline) !== 0) return 20
  return (flags & expiryFlags.lease) === 0 ? 0 : leaseIdBytes
}

export function writeExpiry (out: BinaryWriter, expiry: Expiry): void {
  if ('lease' in expiry) out.raw(Buffer.from(expiry.lease, 'hex'))
  else out.u32(expiry.ttlSeconds).u64(expiry.expiresAt).u64(expiry.deadline)
}

export function readExpiry (from: BinaryReader, flags: number): Expiry {
  return (flags & expiryFlags.lease) === 0
    ? { ttlSeconds: from.u32(), expiresAt: from.u64(), deadline: from.u64() }
    : { lease: from.raw(leaseIdBytes).toString('hex') }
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
