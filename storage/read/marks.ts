import type { MarkName, MarkRecord } from '../../model/mark.ts'
import type { Catalog } from '../rows/catalog.ts'
import { prefixRange } from '../rows/keys.ts'
import { isLeftBehind, markContentKey, markRecordKey, markRecordRows, Marks } from '../rows/marks.ts'
import type { View } from '../rows/store.ts'

export async function readMarks (view: Pick<View, 'scanChunks'>): Promise<Marks> {
  const marks = new Marks()
  for await (const rows of view.scanChunks('catalog', markRecordRows)) {
    for (const { value } of rows) {
      const record = JSON.parse(value.toString()) as MarkRecord
      marks.set(record, record)
    }
  }
  return marks
}

/**
 * Returns no mark of an earlier tenant with the name. While the name is free, such a mark has an empty content.
 * A write between the two reads gives an outdated version, which the next write of the caller detects.
 */
export async function readMark (
  { store, catalog }: { store: Pick<View, 'get'>, catalog: Catalog }, name: MarkName
): Promise<{ version: number, content: string | null }> {
  const row = await store.get('catalog', markRecordKey(name))
  if (row === null) return { version: 0, content: null }
  const record = JSON.parse(row.toString()) as MarkRecord
  if (isLeftBehind(record, catalog)) return { version: 0, content: catalog.tenantByName(name.tenant) === null ? '' : null }
  const content = await store.get('catalog', markContentKey(name))
  return { version: record.version, content: content?.toString() ?? null }
}

/** Returns the version in the record of a mark, without reading its content. */
export async function readMarkVersion (store: Pick<View, 'get'>, name: MarkName): Promise<number> {
  const row = await store.get('catalog', markRecordKey(name))
  return row === null ? 0 : (JSON.parse(row.toString()) as MarkRecord).version
}

/** Returns the names of the descendants that have a mark, parents before their children. */
export async function readMarkedDescendants (
  store: Pick<View, 'scanChunks'>, { tenant, kind }: MarkName
): Promise<string[]> {
  const names: string[] = []
  const range = prefixRange(markRecordKey({ tenant: `${tenant}/`, kind }))
  for await (const rows of store.scanChunks('catalog', range)) {
    for (const { value } of rows) names.push((JSON.parse(value.toString()) as MarkRecord).tenant)
  }
  return names
}
