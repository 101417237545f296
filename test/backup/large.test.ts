import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { test } from 'tap'
import type { Command, Operation } from '../../model/types.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import type { Family, Store } from '../../storage/rows/store.ts'
import { beginning } from '../support/database/arbitrary-commands.ts'
import { countRows } from '../support/store/count-rows.ts'
import { tempDir } from '../support/temp-dir.ts'

test('restores the same rows from long runs of current changes and from mixed tenants', async (t) => {
  const [original, restored] = [await openRocksStore(tempDir(t)), await openRocksStore(tempDir(t))]
  const database = await Database.open(original)
  const apply = (command: Command) => database.apply([{ index: database.applied.index + 1, term: 1, command }])
  const write = (then: Operation[]) => apply({ kind: 'write', timestamp: database.timestamp, compare: [], then })
  const puts = (count: number, placeOf: (at: number) => { tenant: string, key: string }) => write(
    Array.from({ length: count }, (_, at) => ({ type: 'put', collection: 'c', ...placeOf(at), data: Buffer.from(String(at)) })))
  await apply(beginning)
  for (const tenant of ['x', 'b', 'a']) await write([{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'c' }])
  // The feed of `x` ends with revision 16, and the 15th line of `b` has revision 31. These lines are not a block.
  await puts(25, (at) => ({ tenant: at === 9 ? 'x' : at > 9 && at < 21 ? 'a' : 'b', key: `first-${at}` }))
  await puts(300, (at) => ({ tenant: at % 3 === 0 ? 'a' : 'b', key: `replaced-${at % 40}` }))
  await puts(10_000, (at) => ({ tenant: 'b', key: `kept-${at}` }))
  await puts(300, (at) => ({ tenant: at % 2 === 0 ? 'a' : 'b', key: `replaced-${at % 50}` }))

  const chunks: Buffer[] = []
  const rows = await countRows(database.store, async () => {
    const backup = await createBackup(await database.store.view(), { release: 'test' })
    for await (const chunk of backup.chunks) chunks.push(chunk)
  })
  t.ok(rows < 1.5 * database.revision, `the backup reads ${rows} rows`)
  await restoreBackup(restored, readBackup(Readable.from(chunks)))
  for (const family of ['changes', 'tenant_changes', 'entries', 'history'] as const) {
    t.equal(await digestOf(restored, family), await digestOf(database.store, family), family)
  }
  await Promise.all([original.close(), restored.close()])
})

async function digestOf (store: Store, family: Family): Promise<string> {
  const hash = createHash('sha256')
  for await (const rows of store.scanChunks(family, allKeys)) {
    for (const { key, value } of rows) hash.update(key).update(value)
  }
  return hash.digest('hex')
}
