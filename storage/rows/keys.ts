import { Buffer } from 'node:buffer'
import { readU64, textBytes, writeText, writeU64 } from '../../lib/binary.ts'
import type { Range } from './store.ts'

/** Keys of the rows in each family. Numbers are big-endian, so keys sort by number. */

function u64s (first: number, second?: number): Buffer {
  const key = Buffer.allocUnsafe(second === undefined ? 8 : 16)
  writeU64(key, first, 0)
  if (second !== undefined) writeU64(key, second, 8)
  return key
}

export const metaKeys = {
  format: Buffer.from('format'),
  clusterId: Buffer.from('cluster-id'),
  /** Absent in cluster version 1. */
  clusterVersion: Buffer.from('cluster-version'),
  applied: Buffer.from('applied'),
  settings: Buffer.from('settings'),
  configuration: Buffer.from('configuration'),
  /** Revisions that this database skipped, because the previous cluster may have assigned them. */
  lostRanges: Buffer.from('lost-ranges'),
  /** Revision of the oldest pending value. Absent if no value is pending. */
  pendingSince: Buffer.from('pending-since'),
  /** See `Leases.termStarts`. */
  termStarts: Buffer.from('term-starts'),
  /** Present only while a restore is running or after it was interrupted. */
  incomplete: Buffer.from('torn'),
}

export function changeKey (revision: number): Buffer {
  return u64s(revision)
}

export function changeRange (from: number, to: number): Range {
  return { start: u64s(from), end: u64s(to) }
}

export function tenantChangeKey (tenant: number, revision: number): Buffer {
  return u64s(tenant, revision)
}

export function tenantChangeRange (tenant: number, from: number, to: number): Range {
  return { start: u64s(tenant, from), end: u64s(tenant, to) }
}

export function tenantRange (tenant: number): Range {
  return { start: u64s(tenant), end: u64s(tenant + 1) }
}

export function valueKey (tenant: number, collection: number, key: string): Buffer {
  const length = textBytes(key)
  const row = Buffer.allocUnsafe(16 + length)
  writeU64(row, tenant, 0)
  writeU64(row, collection, 8)
  writeText(row, key, 16)
  return row
}

/** Returns the name of a key from its row in the `entries` family. */
export function valueKeyName (row: Buffer): string {
  return row.toString('utf8', 16)
}

export function collectionRange (tenant: number, collection: number): Range {
  return { start: u64s(tenant, collection), end: u64s(tenant, collection + 1) }
}

/** Keys of a collection that start with `prefix` and come after `after`. */
export function keysRange (tenant: number, collection: number, prefix: string, after: string | null): Range {
  const { start, end } = prefixRange(valueKey(tenant, collection, prefix))
  if (after === null) return { start, end }
  const next = Buffer.concat([valueKey(tenant, collection, after), Buffer.of(0)])
  return { start: Buffer.compare(next, start) > 0 ? next : start, end }
}

/** All keys of a family. No key starts with 64 bytes of 0xff. */
export const allKeys: Range = { start: Buffer.alloc(0), end: Buffer.alloc(64, 0xff) }

export function isInRange (key: Buffer, { start, end }: Range): boolean {
  return Buffer.compare(key, start) >= 0 && Buffer.compare(key, end) < 0
}

/** All keys that start with a prefix. */
export function prefixRange (prefix: Buffer): Range {
  const end = Buffer.from(prefix)
  for (let at = end.length - 1; at >= 0; at--) {
    if (end[at] !== 0xff) {
      end[at] = end[at]! + 1
      return { start: prefix, end: end.subarray(0, at + 1) }
    }
  }
  throw new RangeError('a prefix of 0xff bytes has no upper bound')
}

const tenantKind = 0x74
const collectionKind = 0x63

export function tenantRowKey (id: number): Buffer {
  return Buffer.concat([Buffer.of(tenantKind), u64s(id)])
}

export function collectionRowKey (tenant: number, id: number): Buffer {
  return Buffer.concat([Buffer.of(collectionKind), u64s(tenant, id)])
}

const usageKind = 0x75

export function usageKey (tenant: number, collection: number): Buffer {
  return Buffer.concat([Buffer.of(usageKind), u64s(tenant, collection)])
}

const gapKind = 0x67

export function gapKey (tenant: number): Buffer {
  return Buffer.concat([Buffer.of(gapKind), u64s(tenant)])
}

const nodeKind = 0x6e

export function nodeRowKey (id: string): Buffer {
  return Buffer.concat([Buffer.of(nodeKind), Buffer.from(id)])
}

export const nodeRows: Range = { start: Buffer.of(nodeKind), end: Buffer.of(nodeKind + 1) }
export const gapRows: Range = { start: Buffer.of(gapKind), end: Buffer.of(gapKind + 1) }
export const usageRows: Range = { start: Buffer.of(usageKind), end: Buffer.of(usageKind + 1) }
export const tenantRows: Range = { start: Buffer.of(tenantKind), end: Buffer.of(tenantKind + 1) }
export const collectionRows: Range = { start: Buffer.of(collectionKind), end: Buffer.of(collectionKind + 1) }

const versionKind = 0x76
const tenantListKind = 0x74
const catalogRevisionKind = 0x63

export const versionRows: Range = { start: Buffer.of(versionKind), end: Buffer.of(versionKind + 1) }

/**
 * Key of a version of a key. Changes to the tenant or the collection itself are stored as versions of an empty key.
 * Keys cannot contain NUL, and each revision starts with this byte, so the versions of different keys do not overlap.
 */
export function versionKey (tenant: number, collection: number, key: string, revision: number): Buffer {
  const length = textBytes(key)
  const row = Buffer.allocUnsafe(25 + length)
  row[0] = versionKind
  writeU64(row, tenant, 1)
  writeU64(row, collection, 9)
  writeText(row, key, 17)
  writeU64(row, revision, 17 + length)
  return row
}

export function versionRange (tenant: number, collection: number, key: string, from: number, to: number): Range {
  return { start: versionKey(tenant, collection, key, from), end: versionKey(tenant, collection, key, to) }
}

/** The versions of all keys of a tenant, or of one of its collections. */
export function allVersions (tenant: number, collection?: number): Range {
  const prefix = collection === undefined ? u64s(tenant) : u64s(tenant, collection)
  return prefixRange(Buffer.concat([Buffer.of(versionKind), prefix]))
}

/** The versions of the keys that start with `prefix` and come after `after`. */
export function versionsOfKeys (tenant: number, collection: number, prefix: string, after: string | null): Range {
  const inCollection = Buffer.concat([Buffer.of(versionKind), u64s(tenant, collection)])
  const { start, end } = prefixRange(Buffer.concat([inCollection, Buffer.from(prefix)]))
  if (after === null) return { start, end }
  // The versions of `after` continue with the first byte of a revision, which is 0.
  const next = Buffer.concat([inCollection, Buffer.from(after), Buffer.of(1)])
  return { start: Buffer.compare(next, start) > 0 ? next : start, end }
}

export function versionKeyName (row: Buffer): string {
  return row.toString('utf8', 17, row.length - 8)
}

/** Key of a row that lists changes of a tenant. `first` is the first revision that the row covers. */
export function tenantListKey (tenant: number, first: number): Buffer {
  return Buffer.concat([Buffer.of(tenantListKind), u64s(tenant, first)])
}

/** Lists the changes to tenants and collections. */
export function catalogRevisionKey (revision: number): Buffer {
  return Buffer.concat([Buffer.of(catalogRevisionKind), u64s(revision)])
}

export function catalogRevisionRange (from: number, to: number): Range {
  return { start: catalogRevisionKey(from), end: catalogRevisionKey(to) }
}

/** Returns the revision at the end of a key. */
export function revisionOfKey (key: Buffer): number {
  return readU64(key, key.length - 8)
}

/** The tag index lists all tenant renames under the empty string, which clients cannot use as a tag. */
export const renameTag = ''

/** A NUL byte terminates the tag. Tags have no control characters, so the rows of different tags do not overlap. */
export function tagKey (tag: string, revision: number): Buffer {
  const length = textBytes(tag)
  const key = Buffer.allocUnsafe(length + 9)
  key.write(tag, 0)
  key[length] = 0
  writeU64(key, revision, length + 1)
  return key
}

export function tagRange (tag: string, from: number, to: number): Range {
  return { start: tagKey(tag, from), end: tagKey(tag, to) }
}

const requestKind = 0x6b
const expiryKind = 0x65
const chunkKind = 0x6f

export function requestKey (idempotencyKey: string): Buffer {
  const row = Buffer.allocUnsafe(1 + textBytes(idempotencyKey))
  row[0] = requestKind
  writeText(row, idempotencyKey, 1)
  return row
}

/** Rows of all idempotency keys. */
export const requestRows: Range = { start: Buffer.of(requestKind), end: Buffer.of(requestKind + 1) }

/** Returns the idempotency key from its row. */
export function requestKeyName (row: Buffer): string {
  return row.toString('utf8', 1)
}

export function expiryKey (expiresAt: number, idempotencyKey: string): Buffer {
  const row = Buffer.allocUnsafe(9 + textBytes(idempotencyKey))
  row[0] = expiryKind
  writeText(row, idempotencyKey, writeU64(row, expiresAt, 1))
  return row
}

/** Returns the range of expiry rows for all idempotency keys that expire before `retentionTime`. */
export function expiredRange (retentionTime: number): Range {
  return { start: Buffer.of(expiryKind), end: Buffer.concat([Buffer.of(expiryKind), u64s(retentionTime)]) }
}

export function expiryRequestKey (key: Buffer): string {
  return key.toString('utf8', 9)
}

/** Key of a chunk of outcomes. `index` is the log index of its first outcome. */
export function chunkKey (index: number): Buffer {
  return Buffer.concat([Buffer.of(chunkKind), u64s(index)])
}

export function chunkIndexOf (key: Buffer): number {
  return readU64(key, 1)
}

export function chunkRange (from: number, to: number): Range {
  return { start: chunkKey(from), end: chunkKey(to) }
}
