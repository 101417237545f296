import { crc32c } from '@node-rs/crc32'
import { BinaryReader, BinaryWriter } from '../lib/binary.ts'
import { Problem } from './problem.ts'
import type { Receipt, WriteDraft } from './types.ts'

export const receiptIdBytes = 10

/** The content of a receipt: its id, its time limits, and the data for finding the outcome of the write. */
export interface DecodedReceipt extends Receipt {
  /** The cluster that issued the receipt, 16 hex digits. The text form contains only the first 8 digits. */
  clusterId: string
  /** The Raft log can contain the write only after this index. */
  after: number
  /** The idempotency key and digest of the write. A retry has the same key and digest, but another receipt. */
  idempotency?: WriteDraft['idempotency']
  /** Place of the write in its command, if the command has several parts. */
  part?: number
}

/** Receipts with a part or an idempotency key have different versions, because they have additional bytes. */
const versions = { plain: 1, withKey: 2, withPart: 3, withPartAndKey: 4 }
const partBytes = 4
const fingerprintBytes = 16
const clusterDigits = 8
const textBytes = 1 + 4 + receiptIdBytes + 8 + 8 + 8 + 4

/**
 * Encodes a receipt in base64url. A checksum at the end detects typing errors. Otherwise a mistyped receipt would be
 * reported as a rejected write.
 */
export function encodeReceipt (receipt: DecodedReceipt): string {
  const { clusterId, after, id, deadline, keptUntil, isDeduplicated, idempotency, part } = receipt
  const hasKey = idempotency !== undefined
  const version = part === undefined
    ? hasKey ? versions.withKey : versions.plain
    : hasKey ? versions.withPartAndKey : versions.withPart
  const out = new BinaryWriter().u8(version << 1 | (isDeduplicated ? 1 : 0)).raw(Buffer.from(clusterId.slice(0, clusterDigits), 'hex'))
    .raw(id).u64(deadline).u64(keptUntil).u64(after)
  if (part !== undefined) out.u32(part)
  if (idempotency !== undefined) out.raw(idempotency.fingerprint).rawText(idempotency.key)
  const bytes = out.finish()
  return Buffer.concat([bytes, new BinaryWriter().u32(crc32c(bytes)).finish()]).toString('base64url')
}

/** @throws Problem RECEIPT_NOT_FOUND if the text is not a receipt of this cluster */
export function decodeReceipt (text: string, clusterId: string): DecodedReceipt {
  const bytes = Buffer.from(text, 'base64url')
  if (bytes.length < textBytes || bytes.toString('base64url') !== text) throw notFound('its format is invalid')
  const end = bytes.length - 4
  if (bytes.readUInt32BE(end) !== crc32c(bytes.subarray(0, end))) throw notFound('its checksum is wrong')
  const from = new BinaryReader(bytes)
  const first = from.u8()
  const version = first >> 1
  const hasPart = version === versions.withPart || version === versions.withPartAndKey
  const hasKey = version === versions.withKey || version === versions.withPartAndKey
  const keyBytes = bytes.length - textBytes - (hasPart ? partBytes : 0) - (hasKey ? fingerprintBytes : 0)
  const isKnown = hasPart || hasKey || version === versions.plain
  if (!isKnown || (hasKey ? keyBytes <= 0 : keyBytes !== 0)) throw notFound('it comes from an incompatible release')
  if (from.raw(clusterDigits / 2).toString('hex') !== clusterId.slice(0, clusterDigits)) {
    throw notFound('it comes from another cluster')
  }
  const id = from.raw(receiptIdBytes)
  const isDeduplicated = (first & 1) === 1
  const receipt: DecodedReceipt = {
    clusterId, id, deadline: from.u64(), keptUntil: from.u64(), after: from.u64(), isDeduplicated,
  }
  if (hasPart) receipt.part = from.u32()
  if (hasKey) receipt.idempotency = { fingerprint: from.raw(fingerprintBytes), key: from.raw(keyBytes).toString() }
  return receipt
}

/**
 * Returns the key in the column family `requests` for a write that can be sent more than once. The key starts with a
 * space, so it never equals the idempotency key of a client.
 */
export function receiptRequestKey (id: Buffer): string {
  return ` ${id.toString('hex')}`
}

function notFound (reason: string): Problem {
  return new Problem('RECEIPT_NOT_FOUND', { reason })
}
