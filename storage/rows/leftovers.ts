/*
 * A leftover is the change of a key that is still in `tenant_changes` after the deletion of its collection
 * (docs/decisions/0079). Every reader of this family must skip leftovers.
 */
import { BinaryWriter, readU64 } from '../../lib/binary.ts'
import type { Catalog } from './catalog.ts'
import type { Change } from './change.ts'
import { prefixRange } from './keys.ts'

const markerKind = 0x64

/** The empty rows in `history` that name the collections with leftovers. */
export const leftoverMarkers = prefixRange(Buffer.of(markerKind))

export function leftoverMarkerKey (tenant: number, collection: number): Buffer {
  return new BinaryWriter().u8(markerKind).u64(tenant).u64(collection).finish()
}

export function decodeLeftoverMarker (key: Buffer): { tenant: number, collection: number } {
  return { tenant: readU64(key, 1), collection: readU64(key, 9) }
}

/** @param catalog must not be older than the change */
export function isLeftover (catalog: Catalog, { scope }: Change): boolean {
  return scope.key !== null && !catalog.hasCollection(scope.collection)
}
