import { readU64 } from '../../lib/binary.ts'
import type { Catalog } from '../rows/catalog.ts'
import type { Store, View } from '../rows/store.ts'
import { decodeChange } from '../rows/change.ts'
import { allKeys, metaKeys, usageKey, usageRows } from '../rows/keys.ts'
import { encodePosition, type Position } from '../rows/meta.ts'
import { decodeUsage, encodeUsage, type UsageRow } from '../rows/usage.ts'
import { isLive, keyStateOf } from '../rows/value.ts'

export async function readUsage (store: Pick<View, 'scanChunks'>): Promise<UsageRow[]> {
  const rows: UsageRow[] = []
  for await (const chunk of store.scanChunks('catalog', usageRows)) {
    for (const { key, value } of chunk) {
      const { tenants, usage } = decodeUsage(value)
      rows.push({ tenants, usage, collection: readU64(key, key.length - 8) })
    }
  }
  return rows
}

/** Interval between calls of `onProgress`. */
const progressMs = 5000

/**
 * Computes the usage from all values and changes, and stores all usage rows in one atomic batch. If the node crashes
 * before this write, the next start computes the usage again.
 *
 * @param onProgress called every few seconds with the number of rows read so far
 */
export async function computeUsage (
  store: Store, catalog: Catalog, position: Position, onProgress: (rows: number) => void
): Promise<UsageRow[]> {
  const found = new Map<string, UsageRow>()
  const rowOf = (tenants: readonly number[], collection: number): UsageRow => {
    const name = `${tenants.at(-1) ?? 0} ${collection}`
    let row = found.get(name)
    if (row === undefined) {
      row = { tenants, collection, usage: { keys: 0, bytes: 0, historyChanges: 0, historyBytes: 0 } }
      found.set(name, row)
    }
    return row
  }
  let rowsRead = 0
  let reportedAt = performance.now()
  const report = (rows: number): void => {
    rowsRead += rows
    if (performance.now() - reportedAt < progressMs) return
    reportedAt = performance.now()
    onProgress(rowsRead)
  }
  for await (const rows of store.scanChunks('entries', allKeys)) {
    for (const { key, value } of rows) {
      if (!isLive(value)) continue
      const { usage } = rowOf(catalog.tenantById(readU64(key, 0))!.path, readU64(key, 8))
      usage.keys++
      usage.bytes += keyStateOf(value).dataBytes
    }
    report(rows.length)
  }
  for await (const rows of store.scanChunks('changes', allKeys)) {
    for (const { key, value } of rows) {
      const { scope } = decodeChange(readU64(key, 0), value)
      const { usage } = rowOf(scope.tenants, scope.collection)
      usage.historyChanges++
      usage.historyBytes += value.length
    }
    report(rows.length)
  }
  const batch = store.batch()
  batch.deleteRange('catalog', usageRows)
  for (const { tenants, collection, usage } of found.values()) {
    batch.put('catalog', usageKey(tenants.at(-1) ?? 0, collection), encodeUsage(tenants, usage))
  }
  batch.put('meta', metaKeys.applied, encodePosition({ ...position, hasUsage: true }))
  await batch.write()
  return [...found.values()]
}
