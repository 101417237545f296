import assert from 'node:assert/strict'
import { test } from 'tap'
import type { Command, Operation } from '../../model/types.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { readKeys, readValue } from '../../storage/read/values.ts'
import { checksumOf } from '../../storage/rows/checksum.ts'
import { valueKey } from '../../storage/rows/keys.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { beginning, combinedWrites, housekeeping, tenantTrim, write } from '../support/database/arbitrary-commands.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

const place = { tenant: 'a', collection: 'c' }
const keys = ['k', 'l', 'ключ']
const put = (key: string, text: string): Operation => ({ type: 'put', ...place, key, data: Buffer.from(text) })
const writeOf = (then: Operation[]): Command => ({ kind: 'write', timestamp: 1, compare: [], then })

function apply (database: Database, commands: Command[]): Promise<unknown> {
  return database.apply(commands.map((command, at) => ({ index: database.applied.index + 1 + at, term: 1, command })))
}

async function storedChecksum ({ store }: Database): Promise<unknown> {
  const view = await store.view()
  return checksumOf(view).finally(() => view.release())
}

const key = fc.constantFrom(...keys)

/** Unlike most random writes, these writes usually succeed. */
const writeToCollection = fc.array(fc.oneof(
  { weight: 12, arbitrary: fc.tuple(key, fc.nat()).map(([name, value]) => [put(name, String(value))]) },
  { weight: 2, arbitrary: key.map((name): Operation[] => [{ type: 'put', ...place, key: name }]) },
  { weight: 3, arbitrary: key.map((name): Operation[] => [{ type: 'delete', ...place, key: name }]) },
  { weight: 1, arbitrary: fc.constant<Operation[]>([{ type: 'collection-delete', ...place, recursive: true }, { type: 'collection-create', ...place }]) }
), { minLength: 1, maxLength: 4 }).map((lists) => writeOf(lists.flat()))

const command = fc.oneof({ weight: 8, arbitrary: writeToCollection }, write, combinedWrites, housekeeping, tenantTrim)
const steps = fc.array(fc.oneof(
  { weight: 5, arbitrary: fc.array(command, { minLength: 1, maxLength: 3 }) },
  fc.constantFrom('crash' as const, 'crash' as const, 'image' as const, 'compare' as const)
), { maxLength: 25, size: 'max' })

test('has the same outcomes, values and rows with and without pending values', async (t) => {
  const root = tempDir(t)
  let run = 0
  const options = fc.record({ pendingValuesMax: fc.constantFrom(1, 2, 100), cacheBytes: fc.constantFrom(0, 3000, 1e6) })
  await holds(t, fc.asyncProperty(steps, options, async (list, limits) => {
    const [memory, number] = [new MemoryStore(), run++]
    // Opening RocksDB is slow, so most runs use the store in memory.
    const open = async (): Promise<Database> => (
      Database.open(number % 10 === 0 ? await openRocksStore(`${root}/${number}`) : memory, limits))
    const expected = await Database.open(new MemoryStore())
    let database = await open()
    try {
      for (const step of [[beginning], ...list, 'compare' as const]) {
        if (step === 'crash') {
          // `close` does not store the pending values.
          await database.close()
          database = await open()
        } else if (step === 'image') await installImage(database, (await createImage(await expected.store.view())).chunks)
        else if (step === 'compare') assert.deepEqual(await storedChecksum(database), await storedChecksum(expected))
        else assert.deepEqual(await apply(database, step), await apply(expected, step))
        for (const { id, tenant } of expected.catalog.tenant('a')?.collections.values() ?? []) {
          const read = ({ cache }: Database) => Promise.all(keys.map((name) => readValue(cache, tenant, id, name)))
          assert.deepEqual(await read(database), await read(expected))
        }
      }
    } finally {
      await database.close()
    }
  }), { numRuns: 400 })
})

test('has the same checksum with and without a restart before a trim removes gaps', async (t) => {
  const checksums = []
  for (const restarts of [false, true]) {
    const store = new MemoryStore()
    let database = await Database.open(store)
    await apply(database, [beginning, writeOf([{ type: 'tenant-create', tenant: 'b' }])])
    for (const revision of [3, 1]) await apply(database, [{ kind: 'trim-tenants', timestamp: 1, revisions: [revision] }])
    if (restarts) database = await Database.open(store)
    await apply(database, [{ kind: 'trim', timestamp: 1, firstRevision: 4 }])
    checksums.push(database.checksum)
  }
  t.strictSame(checksums[0], checksums[1])
})

test('stores the oldest values when their number or size reaches the limit', async (t) => {
  const store = new MemoryStore()
  const database = await Database.open(store, { pendingValuesMax: 2 })
  const stored = (): Promise<boolean[]> => Promise.all(keys.map(async (name) => (
    (await store.get('entries', valueKey(1, 2, name)))?.toString().endsWith('1') === true)))
  await apply(database, [beginning, writeOf(keys.map((name) => put(name, '0')))])
  await apply(database, [writeOf(keys.map((name) => put(name, '1')))])
  t.strictSame(await stored(), [true, false, false])
  for (let count = 0; count < 17; count++) await apply(database, [writeOf([put('ключ', '1'.repeat(1024 * 1024))])])
  t.strictSame(await stored(), [true, true, false])
})

test('keeps a new key in memory after storing it, if it has been read', async (t) => {
  const database = await Database.open(new MemoryStore(), { pendingValuesMax: 100 })
  await apply(database, [beginning, writeOf([put('read', '1'), put('unread', '2')])])
  const tenant = database.catalog.existingTenant(place.tenant)
  const ids = { tenant: tenant.id, collection: database.catalog.collection(tenant, place.collection)!.id }
  const row = await database.cache.load({ ...ids, key: 'read' })
  await database.storeValues()
  t.strictSame(['read', 'unread'].map((key) => database.cache.peek({ ...ids, key })), [row, undefined])
})

test('stores the new keys of a large batch at once, and keeps other values pending', async (t) => {
  const store = new MemoryStore()
  const database = await Database.open(store, { pendingValuesMax: 64 })
  await apply(database, [beginning])
  await apply(database, [writeOf([put('small', '1')])])
  await apply(database, [writeOf(keys.map((name) => put(name, '1')))])
  const rows = await store.getMany(['small', ...keys].map((name) => ({ family: 'entries', key: valueKey(1, 2, name) })))
  t.strictSame(rows.map((row) => row !== null), [false, true, true, true])
})

test('lists all keys of one atomic write while other writes are applied', async (t) => {
  const database = await Database.open(await openRocksStore(tempDir(t)), { pendingValuesMax: 1500 })
  t.teardown(() => database.close())
  const names = Array.from({ length: 2000 }, (_, at) => `key-${at}`)
  let round = 0
  const writeAll = async (): Promise<void> => {
    await apply(database, [writeOf(names.map((name) => put(name, String(round + 1))))])
    round++
  }
  await apply(database, [beginning])
  await writeAll()
  const stop = new AbortController()
  const writing = (async () => {
    while (!stop.signal.aborted) await writeAll().then(() => database.waitForWrites())
  })()
  for (let count = 0; count < 10; count++) {
    const before = round
    const { values } = await readKeys(database.store, 1, 2, { prefix: '', after: null, limit: 1e4, bytesMax: 1e9, scanMax: 1e4 })
    const rounds = [...new Set(values.map(({ data }) => Number(data)))]
    t.strictSame([values.length, rounds.length, rounds[0]! >= before], [names.length, 1, true])
  }
  stop.abort()
  await writing
})

test('keeps no slabs in memory for rejected writes', async (t) => {
  const database = await Database.open(new MemoryStore())
  const slabs = new Set<Buffer>()
  database.onChanges((changes) => { for (const { slab } of changes) slabs.add(slab) })
  await apply(database, [beginning])
  for (let round = 0; round < 30; round++) {
    const large = round % 2 === 0 ? [put('l', '1'.repeat(1e6))] : Array<Operation>(50).fill(put('l', '1'.repeat(2e4)))
    await apply(database, [writeOf([...large, { type: 'delete', ...place, key: 'missing' }]), writeOf([put('k', '1')])])
  }
  t.ok(slabs.size <= 2)
})
