import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import { decodeChange, type Change, type Scope } from './change.ts'
import { versionKey } from './keys.ts'

/** Returns the key of the version row for a change, or null if the change has none. */
export function versionKeyOf ({ type, tenants, collection, key }: Scope, revision: number): Buffer | null {
  const isEvent = type === 'put' && key === null
  return tenants.length === 0 || isEvent ? null : versionKey(tenants.at(-1)!, collection, key ?? '', revision)
}

/**
 * Encodes the newest trimmed value of a key, which is stored as the version with revision 0: the revision of the
 * trimmed change, and its row.
 */
export function encodeTrimmedVersion (revision: number, changeRow: Buffer): Buffer {
  return new BinaryWriter().u64(revision).raw(changeRow).finish()
}

export function decodeTrimmedVersion (value: Buffer): Change {
  return decodeChange(new BinaryReader(value).u64(), value.subarray(8))
}
