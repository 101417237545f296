import { decodeValue, isLive } from '../rows/value.ts'
import { keysRange, valueKeyName } from '../rows/keys.ts'
import type { RowCache } from '../engine/row-cache.ts'
import type { Store, View } from '../rows/store.ts'
import type { CollectionIds, StoredValue } from '../../model/types.ts'

/** Returns the current value of a key, or null. */
export async function readValue (
  cache: RowCache, tenant: number, collection: number, key: string
): Promise<StoredValue | null> {
  const row = await cache.load({ tenant, collection, key })
  return row === null || !isLive(row) ? null : decodeValue(key, row)
}

export interface KeysQuery {
  prefix: string
  /** Return only keys after this key. Null for the first page. */
  after: string | null
  limit: number
  bytesMax: number
  /** Maximum number of rows to read, including rows of deleted keys. */
  scanMax: number
}

export interface KeysPage {
  values: StoredValue[]
  /** The key after which the next page starts. Null for the last page. */
  next: string | null
}

/** Reads existing keys of a collection, ordered by their UTF-8 bytes. */
export async function readKeys (store: Store, tenant: number, collection: number, query: KeysQuery): Promise<KeysPage> {
  const values: StoredValue[] = []
  let bytes = 0
  let scanned = 0
  let last: string | null = null
  for await (const { key, value } of store.scan('entries', keysRange(tenant, collection, query.prefix, query.after))) {
    if (values.length === query.limit || bytes >= query.bytesMax || scanned === query.scanMax) {
      return { values, next: last }
    }
    const decoded = decodeValue(valueKeyName(key), value)
    last = decoded.key
    scanned++
    if (!isLive(value)) continue
    values.push(decoded)
    bytes += value.length
  }
  return { values, next: null }
}

export type KeyRange = Partial<Pick<KeysQuery, 'prefix' | 'after'>>

/** Returns the values of a collection, ordered by key. */
export async function * currentValues (
  view: Pick<View, 'scanChunks'>, { tenant, collection }: CollectionIds, { prefix = '', after = null }: KeyRange = {}
): AsyncGenerator<StoredValue> {
  for await (const rows of view.scanChunks('entries', keysRange(tenant, collection, prefix, after))) {
    for (const { key, value } of rows) if (isLive(value)) yield decodeValue(valueKeyName(key), value)
  }
}
