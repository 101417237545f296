import { crc32c } from '@node-rs/crc32'
import { allKeys, metaKeys } from './keys.ts'
import { checksumText, decodePosition } from './meta.ts'
import { families, type Family, type RowOperation, type View } from '../engine/store.ts'

const numbers = Object.fromEntries(families.map((family, at) => [family, at << 2])) as Record<Family, number>
const kinds = { put: 0, delete: 1, deleteRange: 2 }

/** Size of the header of a row operation: its kind and two lengths. */
const headBytes = 9
/** Rows up to this size are copied into one buffer, because one native call is faster than many. */
const copiedBytesMax = 8192

const scratch = Buffer.allocUnsafeSlow(64 * 1024)

const none: ReadonlySet<Family> = new Set()

/**
 * Adds row operations to a CRC32C checksum. The kind and the lengths of each operation precede its bytes, so that
 * different operations never produce the same input.
 *
 * @param skipped ignores the operations of these families
 */
export function chainChecksum (operations: readonly RowOperation[], before: number, skipped = none): number {
  let checksum = before
  let filled = 0
  for (const operation of operations) {
    if (skipped.has(operation.family)) continue
    const isRange = 'range' in operation
    const first = isRange ? operation.range.start : operation.key
    const second = isRange ? operation.range.end : operation.value
    const kind = isRange ? kinds.deleteRange : second === null ? kinds.delete : kinds.put
    const length = first.length + (second?.length ?? 0)
    if (filled + headBytes + length > scratch.length) {
      if (filled > 0) checksum = crc32c(scratch.subarray(0, filled), checksum)
      filled = 0
    }
    scratch[filled] = numbers[operation.family] | kind
    scratch.writeUInt32BE(first.length, filled + 1)
    scratch.writeUInt32BE(second?.length ?? 0, filled + 5)
    filled += headBytes
    if (length <= copiedBytesMax) {
      scratch.set(first, filled)
      if (second !== null) scratch.set(second, filled + first.length)
      filled += length
    } else {
      checksum = crc32c(first, crc32c(scratch.subarray(0, filled), checksum))
      filled = 0
      if (second !== null) checksum = crc32c(second, checksum)
    }
  }
  return filled === 0 ? checksum : crc32c(scratch.subarray(0, filled), checksum)
}

/**
 * Computes a checksum over all stored rows, including `meta`. Nodes that applied the same entries have the same
 * checksum. Reads the whole database. The caller must release the view.
 *
 * @returns the position of the database, and the checksum as 8 hex digits
 */
export async function checksumOf (view: View): Promise<{ index: number, revision: number, value: string }> {
  const { index, revision } = decodePosition(await view.get('meta', metaKeys.applied))
  let checksum = 0
  for (const family of families) {
    for await (const rows of view.scanChunks(family, allKeys)) {
      checksum = chainChecksum(rows.map((row) => ({ family, ...row })), checksum)
    }
  }
  return { index, revision, value: checksumText(checksum) }
}
