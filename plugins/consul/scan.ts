import { Problem } from '../../model/problem.ts'
import type { CollectionRow } from '../../storage/rows/catalog.ts'
import { keysRange, valueKeyName } from '../../storage/rows/keys.ts'
import type { View } from '../../storage/rows/store.ts'
import { isLive, valueData, valueRevision } from '../../storage/rows/value.ts'
import { foldPath, keyPrefixIn, pathOf, selects } from './paths.ts'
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
export async function scanScope (view: View, { selection, collections }: Scope, limits: ScanLimits): Promise<Scan> {
  // In Latin-1, strings have the order of their bytes.
  const items = new Map<string, Item>()
  let newest = 0
  let bytes = 0
  for (const collection of collections.values()) {
    const range = keysRange(collection.tenant, collection.id, keyPrefixIn(selection, collection.name)!, null)
    for await (const rows of view.scanChunks('entries', range, selection.isPrefix ? {} : { limit: 1 })) {
      for (const row of rows) {
        const key = valueKeyName(row.key)
        if (!selects(selection, collection.name, key)) continue
        const path = foldPath(selection, pathOf(collection.name, key))
        const order = Buffer.from(path).toString('latin1')
        const isListed = items.has(order)
        // A listed key is overridden, but a listed folder has more keys that count for the index.
        if (isListed && !selection.separator) continue
        const revision = valueRevision(row.value)
        newest = Math.max(newest, revision)
        if (isListed || !isLive(row.value)) continue
        const data = selection.namesOnly ? noData : valueData(row.value)
        items.set(order, { path, collection, key, revision, data })
        bytes += row.key.length + data.length
      }
      if (selection.isPrefix) assertWithin(limits, items.size, bytes)
    }
  }
  return { items: [...items.keys()].sort().map((order) => items.get(order)!), revision: newest }
}

function assertWithin ({ pageBytesMax, pageScanMax }: ScanLimits, keys: number, bytes: number): void {
  if (keys <= pageScanMax && bytes <= pageBytesMax) return
  const [limit, setting] = keys > pageScanMax
    ? [`${pageScanMax} keys`, 'CHANGEWELL_PAGE_SCAN_MAX']
    : [`${pageBytesMax} bytes`, 'CHANGEWELL_PAGE_BYTES_MAX']
  throw new Problem('INVALID_FIELD', { field: 'path', reason: `selects more than ${limit}. Use a longer prefix, or raise ${setting}` })
}
