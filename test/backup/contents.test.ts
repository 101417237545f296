import t from 'tap'
import { BackupContents } from '../../storage/backup/contents.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { readChanges } from '../../storage/read/history.ts'
import type { Store } from '../../storage/rows/store.ts'
import { createDump, type Dump } from '../../storage/snapshots/dump.ts'
import type { Operation } from '../../model/types.ts'
import { createPart } from '../support/backup/create-part.ts'
import { applyAll, streamed } from '../support/database/filled-database.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

/** Returns a database with two top-level tenants. One of them has a child tenant. */
async function threeTenants (): Promise<Database> {
  const database = await Database.open(new MemoryStore())
  const operations: Operation[] = ['a', 'a/x', 'b'].flatMap((tenant) => [
    { type: 'tenant-create', tenant },
    { type: 'collection-create', tenant, collection: 'c' },
    { type: 'put', tenant, collection: 'c', key: 'k', data: Buffer.from(`"old ${tenant}"`) },
    { type: 'put', tenant, collection: 'c', key: 'k', data: Buffer.from(`"new ${tenant}"`) },
  ])
  await applyAll(database, [
    { kind: 'bootstrap', timestamp: 1, clusterId: 'a' },
    { kind: 'write', timestamp: 1, compare: [], then: operations },
  ])
  return database
}

/** Returns all lines except the header and the end. */
async function linesOf ({ chunks }: Dump): Promise<string[]> {
  let text = ''
  for await (const chunk of chunks) text += chunk.toString()
  return text.split('\n').slice(1, -2)
}

t.test('returns the current data of all tenants or of one tenant from a backup', async (t) => {
  const database = await threeTenants()
  const first = await createPart(database)
  const continued = { clusterId: 'a', revision: database.revision }
  const then: Operation[] = [
    { type: 'delete', tenant: 'b', collection: 'c', key: 'k' }, { type: 'tenant-rename', tenant: 'a', name: 'd' },
  ]
  await applyAll(database, [{ kind: 'write', timestamp: 2, compare: [], then }])
  const contents = await BackupContents.open(readBackup(streamed([first, await createPart(database, { continued })])))
  t.teardown(() => contents.close())
  for (const tenant of [undefined, 'd', 'd/x']) {
    const expected = await linesOf(await createDump(await database.store.view(), { tenant }))
    t.strictSame(await linesOf(await contents.dump(tenant)), expected)
  }
  matches(t, await linesOf(await contents.dump('d/x')), [/"name":"d\/x"/, /"name":"c"/, /"data":"new a\/x"/])
  await t.rejects(contents.dump('a'), { code: 'TENANT_NOT_FOUND' })
})

t.test('a backup of one tenant has no data of other tenants', async (t) => {
  const database = await threeTenants()
  const part = await createPart(database, { tenant: 'a/x' })
  const store = new MemoryStore()
  const { restored } = await restoreBackup(store, readBackup(streamed([part])))
  const copy = await Database.open(store)
  t.strictSame([...copy.catalog.tenants()].map(({ name }) => name), ['a', 'a/x'], 'the parent exists, but is empty')
  t.equal([...copy.catalog.collections(copy.catalog.tenant('a')!)].length, 0)
  const [found, expected] = [copy, database].map(async ({ store }) => linesOf(await createDump(await store.view(), { tenant: 'a/x' })))
  t.strictSame(await found, await expected)
  // The global feed of the restored database is incomplete, so readers of the original feed must not continue here.
  for (const revision of [1, restored]) t.throws(() => copy.assertNotLost(revision), { code: 'REVISION_LOST' })
})

t.test('keeps the end of each write in a full part and in a later part', async (t) => {
  const database = await threeTenants()
  const create = (tenant: string): Operation[] => [
    { type: 'tenant-create', tenant }, { type: 'tenant-create', tenant: `${tenant}/x` },
    { type: 'collection-create', tenant, collection: 'c' }, { type: 'put', tenant, collection: 'c', key: 'k' },
    { type: 'put', tenant }, { type: 'tenant-delete', tenant: tenant === 'c' ? 'a' : 'c', recursive: true },
  ]
  await applyAll(database, [
    { kind: 'cluster-version', timestamp: 1, version: 2 }, { kind: 'write', timestamp: 2, compare: [], then: create('c') },
  ])
  const first = await createPart(database)
  const continued = { clusterId: 'a', revision: database.revision }
  await applyAll(database, [{ kind: 'write', timestamp: 3, compare: [], then: create('d') }])
  const store = new MemoryStore()
  await restoreBackup(store, readBackup(streamed([first, await createPart(database, { continued })])))
  const textsOf = async (from: Store) => (await readChanges(from, 13, 26)).map(({ text }) => text.toString())
  const texts = await textsOf(database.store)
  t.equal(texts.filter((text) => text.includes('"writeEnd"')).length, 12)
  t.strictSame(await textsOf(store), texts)
})
