import { crc32c } from '@node-rs/crc32'
import { recordsOf, StoredChange } from './change.ts'
import { allKeys, metaKeys } from './keys.ts'
import { decodePosition } from './meta.ts'
import { checksumText } from '../../lib/crc32c.ts'
import { families, type Family, type RowOperation, type View } from './store.ts'

const numbers = Object.fromEntries(families.map((family, at) => [family, at << 2])) as Record<Family, number>
const kinds = { put: 0, delete: 1, deleteRange: 2 }

/** Size of the header of a row operation: its kind and two lengths. */
const headBytes = 9
/** Rows up to this size are copied into one buffer, because one native call is faster than many. */
const copiedBytesMax = 8192

const scratch = Buffer.allocUnsafeSlow(64 * 1024)

/**
 * Adds the effects of applied commands to a checksum. The result does not depend on how the commands were batched.
 * Skips the families whose rows contain only data that is also in a change.
 */
export function chainEffects (effects: readonly RowOperation[], before: number): number {
  return chainChecksum(effects.filter(({ family }) => (
    family !== 'history' && family !== 'entries' && family !== 'tenant_changes' && family !== 'tags')), before)
}

/**
 * Adds row operations to a CRC32C checksum. The kind and the lengths of each operation precede its bytes, so that
 * different operations never produce the same input.
 */
export function chainChecksum (operations: readonly RowOperation[], before: number): number {
  let checksum = before
  let filled = 0
  const flush = (): void => {
    if (filled > 0) checksum = crc32c(scratch.subarray(0, filled), checksum)
    filled = 0
  }
  const add = (bytes: Buffer): void => {
    if (bytes.length > copiedBytesMax || filled + bytes.length > scratch.length) flush()
    if (bytes.length > copiedBytesMax) checksum = crc32c(bytes, checksum)
    else {
      scratch.set(bytes, filled)
      filled += bytes.length
    }
  }
  for (let at = 0; at < operations.length;) {
    const start = at
    const operation = operations[at++]!
    if (operation instanceof StoredChange) {
      // A record contains its own length and revision.
      while (at < operations.length && operations[at] instanceof StoredChange) at++
      recordsOf(operations.slice(start, at) as StoredChange[]).forEach(add)
      continue
    }
    const isRange = 'range' in operation
    const first = isRange ? operation.range.start : operation.key
    const second = isRange ? operation.range.end : operation.value
    const kind = isRange ? kinds.deleteRange : second === null ? kinds.delete : kinds.put
    if (filled + headBytes > scratch.length) flush()
    scratch[filled] = numbers[operation.family] | kind
    scratch.writeUInt32BE(first.length, filled + 1)
    scratch.writeUInt32BE(second?.length ?? 0, filled + 5)
    filled += headBytes
    add(first)
    if (second !== null) add(second)
  }
  flush()
  return checksum
}

/**
 * Computes a checksum over all stored rows, including `meta`. Nodes that applied the same entries have the same
 * checksum once they have no leftovers. Reads the whole database. The caller must release the view.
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
