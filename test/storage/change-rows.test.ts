import { test } from 'tap'
import { encodeCollectionUpdate, type CollectionUpdate } from '../../model/collection-update.ts'
import type { Command, Operation } from '../../model/types.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { readCatalog } from '../../storage/read/catalog.ts'
import { readPastValue } from '../../storage/read/past-values.ts'
import { readValue } from '../../storage/read/values.ts'
import { allKeys, metaKeys } from '../../storage/rows/keys.ts'
import { decodePosition, encodePosition } from '../../storage/rows/meta.ts'
import type { Family, Store } from '../../storage/rows/store.ts'
import { rebuild } from '../../storage/salvage/rebuild.ts'
import { createPart } from '../support/backup/create-part.ts'
import { allRows, applyAll, streamed } from '../support/database/filled-database.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const place = { tenant: 'a', collection: 'c' }
const write = (timestamp: number, ...then: Operation[]): Command => ({ kind: 'write', timestamp, author: 'ann', compare: [], then })
const put = (key: string, data: string): Operation => ({ type: 'put', ...place, key, data: Buffer.from(data) })

const update = (data: CollectionUpdate): Operation => ({ type: 'collection-update', ...place, data: encodeCollectionUpdate(data) })
const promotedFrom = { tenant: 'a"s', revision: 3 }
const schema = '{"maximum":12345678901234567890,"schema":1}'

const first = write(1000, { type: 'tenant-create', tenant: 'a' }, { type: 'collection-create', ...place }, put('k', '1'), put('gone', '2'))

/** Every field of a value must appear in these writes. */
const later = [
  write(2000, put('k', '3'), { ...put('k', '{"data":4}'), tags: ['red'], message: ',"data":5', promotedFrom }),
  write(3000, { type: 'delete', ...place, key: 'gone' }, { type: 'put', ...place, key: 'no data' }, put('ключ,', '"é"')),
  write(3500, update({ pattern: 'x', schema: 'true' }), update({ pattern: ',"schema":*', schema }), update({ shared: true })),
  write(3600, update({ pattern: 'x', schema: null })),
  write(4000, { type: 'put', ...place, data: Buffer.from('"event"') }, { type: 'put' }, { type: 'tenant-rename', tenant: 'a', name: 'b' }),
]

async function written (store = new MemoryStore()): Promise<Database> {
  const database = await Database.open(store)
  await applyAll(database, [first, ...later])
  return database
}

async function rowsOf (store: Store, families: Family[] = ['changes', 'tenant_changes', 'entries', 'tags', 'history']): Promise<string[]> {
  return (await allRows(store)).filter((row) => families.some((family) => row.startsWith(`${family} `)))
}

async function collectionsOf (store: Store): Promise<object[]> {
  return [...(await readCatalog(store)).tenantById(1)!.collections.values()]
}

async function restored (parts: Buffer[]): Promise<Store> {
  const store = new MemoryStore()
  await restoreBackup(store, readBackup(streamed(parts)))
  return store
}

test('stores the flags, revision, timestamp and data of each value', async (t) => {
  const hex = (text: string): string => Buffer.from(text).toString('hex')
  const u64 = (number: number): string => number.toString(16).padStart(16, '0')
  const row = (key: string, flags: string, revision: number, timestamp: number, data: string): string => (
    `entries ${u64(1)}${u64(2)}${hex(key)} ${flags}${u64(revision)}${u64(timestamp)}${hex(data)}`)
  t.strictSame(await rowsOf((await written()).store, ['entries']), [
    row('gone', '01', 7, 3000, ''),
    row('k', '00', 6, 2000, '{"data":4}'),
    row('no data', '00', 8, 3000, 'null'),
    row('ключ,', '00', 9, 3000, '"é"'),
  ])
})

test('stores the sharing and the exact text of the schemas with the collection', async (t) => {
  t.strictSame(await collectionsOf((await written()).store), [
    { id: 2, tenant: 1, name: 'c', revision: 2, shared: true, schemas: [{ pattern: ',"schema":*', revision: 11, text: schema }] },
  ])
})

test('keeps the timestamp of a write from a clock that is past the year 9999', async (t) => {
  const database = await written()
  const timestamp = Date.UTC(10_000, 0, 1, 0, 0, 0, 123)
  await applyAll(database, [write(timestamp, { ...put('k', '1'), tenant: 'b' })])
  t.equal((await readValue(database.cache, 1, 2, 'k'))?.timestamp, timestamp)
})

test('reads the same value from the history as from the row of the key', async (t) => {
  const { store, cache, revision } = await written()
  for (const key of ['k', 'gone', 'no data', 'ключ,']) {
    const past = await readPastValue(store, { tenant: 1, collection: 2 }, key, revision)
    t.strictSame(past, await readValue(cache, 1, 2, key))
  }
})

test('recovers the rows of a write after a crash', async (t) => {
  const expected = await rowsOf((await written()).store)
  const store = new MemoryStore()
  await applyAll(await Database.open(store), [first])
  await applyAll(await Database.open(store, { pendingValuesMax: 1000 }), later)
  t.strictNotSame(await rowsOf(store), expected)
  await Database.open(store)
  t.strictSame(await rowsOf(store), expected)
})

test('restores the rows of a write from the first and from a later part of a backup', async (t) => {
  const database = await Database.open(new MemoryStore())
  await applyAll(database, [first])
  const start = await createPart(database)
  const continued = { clusterId: null, revision: database.revision }
  await applyAll(database, later)
  const expected = await rowsOf(database.store)
  for (const parts of [[await createPart(database)], [start, await createPart(database, { continued })]]) {
    const store = await restored(parts)
    t.strictSame(await rowsOf(store), expected)
    t.strictSame(await collectionsOf(store), await collectionsOf(database.store))
  }
})

test('salvages the rows of a write from the history alone', async (t) => {
  const [damaged, salvaged] = [new MemoryStore(), new MemoryStore()]
  await written(damaged)
  const expected = await rowsOf(damaged, ['changes', 'entries'])
  const collections = await collectionsOf(damaged)
  const batch = damaged.batch()
  batch.deleteRange('entries', allKeys)
  batch.deleteRange('catalog', allKeys)
  await batch.write()
  t.strictSame(await rebuild(damaged, salvaged, () => {}), [])
  t.strictSame(await rowsOf(salvaged, ['changes', 'entries']), expected)
  t.strictSame(await collectionsOf(salvaged), collections)
})

test('salvages the rows after an outdated position if the log cannot replace them', async (t) => {
  const damaged = new MemoryStore()
  await written(damaged)
  const expected = await rowsOf(damaged, ['changes', 'entries'])
  const batch = damaged.batch()
  batch.put('meta', metaKeys.applied, encodePosition({ ...decodePosition(await damaged.get('meta', metaKeys.applied)), revision: 1 }))
  await batch.write()
  const [whole, cut] = [new MemoryStore(), new MemoryStore()]
  await rebuild(damaged, whole, () => {}, () => false)
  await rebuild(damaged, cut, () => {}, () => true)
  t.strictSame(await rowsOf(whole, ['changes', 'entries']), expected)
  t.strictNotSame(await rowsOf(cut, ['changes', 'entries']), expected)
})
