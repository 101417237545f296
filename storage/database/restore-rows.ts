import { allKeys, metaKeys } from '../rows/keys.ts'
import { families, type FamilyRow, type Store } from '../rows/store.ts'

/** All rows of a database, in chunks. */
type NewRows = AsyncIterable<FamilyRow[]>

const emptyValue = Buffer.alloc(0)

/**
 * Replaces all rows of a store.
 *
 * A row in the `meta` family marks the store as incomplete. This mark is flushed before any other row changes. The last
 * batch deletes the mark and writes the new `meta` rows. After a crash or power failure, a store without the
 * mark therefore has either all old rows or all new rows.
 *
 * @throws the error of the rows or of the store. After an error, the store keeps the mark.
 */
export async function restoreRows (store: Store, rows: NewRows): Promise<void> {
  const mark = store.batch()
  mark.put('meta', metaKeys.incomplete, emptyValue)
  await mark.write()
  await store.flush()
  const clear = store.batch()
  for (const family of families) clear.deleteRange(family, allKeys)
  clear.put('meta', metaKeys.incomplete, emptyValue)
  await clear.write()
  const meta: FamilyRow[] = []
  for await (const chunk of rows) {
    const batch = store.batch()
    for (const row of chunk) {
      if (row.family === 'meta') meta.push(row)
      else batch.put(row.family, row.key, row.value)
    }
    await batch.write()
  }
  await store.flush()
  const last = store.batch()
  for (const { key, value } of meta) last.put('meta', key, value)
  last.delete('meta', metaKeys.incomplete)
  await last.write()
  await store.flush()
}
