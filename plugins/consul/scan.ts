import { Problem } from '../../model/problem.ts'
import type { CollectionRow } from '../../storage/rows/catalog.ts'
import { keysRange, valueKeyName } from '../../storage/rows/keys.ts'
import type { View } from '../../storage/rows/store.ts'
import { isLive, valueData, valueRevision } from '../../storage/rows/value.ts'
import { keyPrefixIn, pathOf, selects } from './paths.ts'
import type { Scope } from './scope.ts'

/** The effective value of a key. */
export interface Item {
  path: string
  /** The collection that has the value. */
  collection: CollectionRow
  key: string
  revision: number
  data: Buffer
}

export interface Scan {
  /** Ordered by the bytes of their paths. */
  items: Item[]
  /** The newest revision among the values and the remaining deletions. Overridden keys of ancestors do not count. */
  revision: number
}

export interface ScanLimits {
  pageBytesMax: number
  pageScanMax: number
}

/**
 * Reads all keys of a scope.
 *
 * @throws Problem INVALID_FIELD above the limits, because a client would take a part of the list for all of it
 */
export async function scanScope (view: View, { selection, collections }: Scope, limits: ScanLimits): Promise<Scan> {
  // In Latin-1, strings have the order of their bytes.
  const items = new Map<string, Item>()
  let [newest, rowCount, bytes] = [0, 0, 0]
  for (const collection of collections.values()) {
    const range = keysRange(collection.tenant, collection.id, keyPrefixIn(selection, collection.name)!, null)
    for await (const rows of view.scanChunks('entries', range, selection.isPrefix ? {} : { limit: 1 })) {
      for (const row of rows) {
        rowCount++
        bytes += row.key.length + row.value.length
        const key = valueKeyName(row.key)
        const path = pathOf(collection.name, key)
        const order = Buffer.from(path).toString('latin1')
        if (items.has(order) || !selects(selection, collection.name, key)) continue
        const revision = valueRevision(row.value)
        newest = Math.max(newest, revision)
        const data = valueData(row.value)
        if (isLive(row.value)) items.set(order, { path, collection, key, revision, data })
      }
      if (selection.isPrefix) assertWithin(limits, rowCount, bytes)
    }
  }
  return { items: [...items.keys()].sort().map((order) => items.get(order)!), revision: newest }
}

function assertWithin ({ pageBytesMax, pageScanMax }: ScanLimits, rows: number, bytes: number): void {
  if (rows <= pageScanMax && bytes <= pageBytesMax) return
  const [limit, setting] = rows > pageScanMax
    ? [`${pageScanMax} current and deleted keys`, 'CHANGEWELL_PAGE_SCAN_MAX']
    : [`${pageBytesMax} bytes`, 'CHANGEWELL_PAGE_BYTES_MAX']
  throw new Problem('INVALID_FIELD', { field: 'path', reason: `selects more than ${limit}. Use a longer prefix, or raise ${setting}` })
}
