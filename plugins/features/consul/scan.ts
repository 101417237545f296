import { Problem } from '../../../model/problem.ts'
import { zipByKey } from '../../../storage/read/inheritance.ts'
import type { CollectionRow } from '../../../storage/rows/catalog.ts'
import { keysRange, valueKeyName } from '../../../storage/rows/keys.ts'
import { nearestValue } from '../../../storage/rows/sources.ts'
import type { View } from '../../../storage/rows/store.ts'
import { isLive, valueData, valueRevision } from '../../../storage/rows/value.ts'
import { foldPath, keyPrefixIn, pathOf, selects, type Selection } from './paths.ts'
import type { Scope } from './scope.ts'

/** The effective value of a key. With a separator, an item can be a folder with its first key. */
export interface Item {
  path: string
  /** The collection that has the value. */
  collection: CollectionRow
  key: string
  revision: number
  /** Empty if only names are selected. */
  data: Buffer
}

export interface Scan {
  /** Ordered by the bytes of their paths. */
  items: Item[]
  /** The newest revision among the values and the remaining deletions. Overridden keys count only with a separator. */
  revision: number
}

export interface ScanLimits {
  pageBytesMax: number
  pageScanMax: number
}

const noData = Buffer.alloc(0)

/**
 * Reads all keys of a scope. The limits apply to the result. Deleted keys and the keys inside a folder only take time,
 * in the turn of the caller.
 *
 * @throws Problem INVALID_FIELD above the limits, because a client would take a part of the list for all of it
 */
export async function scanScope (view: View, scope: Scope, limits: ScanLimits): Promise<Scan> {
  const { selection } = scope
  // In Latin-1, strings have the order of their bytes.
  const items = new Map<string, Item>()
  let newest = 0
  let bytes = 0
  for (const [name, collections] of scope.sources) {
    for await (const rows of zipByKey(collections.map((collection) => rowsOf(view, collection, selection)))) {
      const nearest = nearestValue(rows, (row) => row !== null && isLive(row.value) ? row : null)
      // An overridden key cannot change the result. In a folder, every key counts for the index.
      const counted = nearest === null || selection.separator ? rows : rows.slice(0, nearest.at + 1)
      for (const row of counted) if (row !== null) newest = Math.max(newest, valueRevision(row.value))
      if (nearest === null) continue
      const { key, value } = nearest.value
      const path = foldPath(selection, pathOf(name, key))
      const order = Buffer.from(path).toString('latin1')
      if (items.has(order)) continue
      const data = selection.namesOnly ? noData : valueData(value)
      items.set(order, { path, collection: collections[nearest.at]!, key, revision: valueRevision(value), data })
      bytes += order.length + data.length
      if (selection.isPrefix) assertWithin(limits, items.size, bytes)
    }
  }
  return { items: [...items.keys()].sort().map((order) => items.get(order)!), revision: newest }
}

/** Yields the selected rows of a collection, also those of deleted keys. */
async function * rowsOf (
  view: View, { tenant, id, name }: CollectionRow, selection: Selection
): AsyncGenerator<{ key: string, value: Buffer }> {
  const range = keysRange(tenant, id, keyPrefixIn(selection, name)!, null)
  for await (const row of view.scan('entries', range, selection.isPrefix ? {} : { limit: 1 })) {
    const key = valueKeyName(row.key)
    if (selects(selection, name, key)) yield { key, value: row.value }
  }
}

function assertWithin ({ pageBytesMax, pageScanMax }: ScanLimits, keys: number, bytes: number): void {
  if (keys <= pageScanMax && bytes <= pageBytesMax) return
  const [limit, setting] = keys > pageScanMax
    ? [`${pageScanMax} keys`, 'CHANGEWELL_PAGE_SCAN_MAX']
    : [`${pageBytesMax} bytes`, 'CHANGEWELL_PAGE_BYTES_MAX']
  throw new Problem('INVALID_FIELD', { field: 'path', reason: `selects more than ${limit}. Use a longer prefix, or raise ${setting}` })
}
