import assert from 'node:assert/strict'
import { test } from 'tap'
import { readBackup } from '../../formats/backup/read.ts'
import type { Command, Operation } from '../../model/types.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { readTenantFeed } from '../../storage/read/history.ts'
import { allKeys, versionRows } from '../../storage/rows/keys.ts'
import { leftoverMarkers } from '../../storage/rows/leftovers.ts'
import type { Family, Store } from '../../storage/rows/store.ts'
import { rebuild } from '../../storage/salvage/rebuild.ts'
import { installImage } from '../../storage/snapshots/image.ts'
import { createPart } from '../support/backup/create-part.ts'
import { beginning, version3 } from '../support/database/arbitrary-commands.ts'
import { applyAll, imageChunks, streamed } from '../support/database/filled-database.ts'
import { verifyStore } from '../support/database/verify.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

const tenant = 'a'
const data = Buffer.from('1')
const writeOf = (then: Operation[]): Command => ({ kind: 'write', timestamp: 1, compare: [], then })
const create = (collection: string): Operation => ({ type: 'collection-create', tenant, collection })
const drop = (collection: string): Operation => ({ type: 'collection-delete', tenant, collection, recursive: true })
const fill = (collection: string, length: number): Command => (
  writeOf(Array.from({ length }, (_, at) => ({ type: 'put', tenant, collection, key: `k${at}`, data }))))
const trim = (firstRevision: number): Command => ({ kind: 'trim', timestamp: 1, firstRevision })

/** Collection `c` is too large to leave the feed at once. It shares blocks with `d`. */
const start = [beginning, writeOf([create('d')]), fill('c', 1010), fill('d', 20)]
const noPause = async (): Promise<void> => {}

async function rowsOf (store: Store, family: Family, range = allKeys): Promise<string[]> {
  const found: string[] = []
  for await (const rows of store.scanChunks(family, range)) {
    found.push(...rows.map(({ key, value }) => `${key.toString('hex')} ${value.toString('latin1')}`))
  }
  return found
}

async function assertSameRows (found: Store, expected: Store): Promise<void> {
  for (const family of ['tenant_changes', 'entries', 'changes', 'history'] as const) {
    assert.deepEqual(await rowsOf(found, family), await rowsOf(expected, family))
  }
}

async function pagesOf (database: Database, limit: number): Promise<unknown[]> {
  const pages = []
  const query = { until: database.revision, limit, bytesMax: 1e9, scanMax: 500 }
  for (let since = 0; since < query.until;) {
    const { changes, lastRevision } = await readTenantFeed(database, 1, { ...query, since })
    pages.push([changes.map(({ revision }) => revision), lastRevision])
    since = lastRevision
  }
  return pages
}

async function restored (database: Database, only: string | undefined): Promise<Store> {
  const store = new MemoryStore()
  await restoreBackup(store, readBackup(streamed([await createPart(database, { tenant: only })])), { now: 1 })
  return store
}

async function withLeftovers (): Promise<Database> {
  const database = await Database.open(new MemoryStore())
  await applyAll(database, [version3, ...start])
  await applyAll(database, [writeOf([drop('c')])])
  return database
}

const collection = fc.constantFrom('c', 'd')
const place = fc.record({ tenant: fc.constant(tenant), collection, key: fc.constantFrom('k0', 'k17', 'new') })
const keyWrite = fc.oneof(
  place.map((where) => writeOf([{ type: 'put', ...where, data }])),
  place.map((where) => writeOf([{ type: 'delete', ...where }])),
  collection.map((name) => writeOf([{ type: 'put', tenant, collection: name, data }])),
  // This write is rejected.
  fc.constant(writeOf([drop('c'), drop('missing')]))
)
const command = fc.oneof(
  { weight: 8, arbitrary: keyWrite },
  { weight: 2, arbitrary: collection.map((name) => writeOf([drop(name), create(name)])) },
  { weight: 4, arbitrary: fc.constantFrom(500, 5000).map(trim) },
  { weight: 1, arbitrary: fc.constant(writeOf([{ type: 'tenant-delete', tenant, recursive: true }])) }
)
const runs = fc.record({
  before: fc.array(keyWrite, { maxLength: 4 }),
  deleted: fc.constantFrom(['c'], ['c'], ['c', 'd'], ['d', 'c']),
  steps: fc.array(fc.oneof(
    fc.array(command, { minLength: 1, maxLength: 3 }),
    fc.constantFrom(...['crash', 'image', 'interrupted removal', 'backup', 'backup of the tenant'] as const)
  ), { minLength: 3, maxLength: 6 }),
  limit: fc.constantFrom(3, 1000),
})

test('has the same feeds, backups and final rows as a database that removes all rows at once', async (t) => {
  const root = tempDir(t)
  let run = 0
  await holds(t, fc.asyncProperty(runs, async ({ before, deleted, steps, limit }) => {
    const directory = `${root}/${run++}`
    const open = async () => Database.open(await openRocksStore(directory), { pendingValuesMax: 100 })
    let database = await open()
    const expected = await Database.open(new MemoryStore())
    const applyBoth = (commands: Command[]) => Promise.all([database, expected].map((one) => applyAll(one, commands)))
    try {
      await applyAll(database, [version3])
      await applyAll(expected, [{ kind: 'cluster-version', timestamp: 1, version: 2 }])
      for (const commands of [start, before, [writeOf([...deleted.map(drop), create('c')])]]) await applyBoth(commands)
      assert.notDeepEqual(await rowsOf(database.store, 'history', leftoverMarkers), [])
      for (const step of steps) {
        if (Array.isArray(step)) await applyBoth(step)
        else if (step === 'image') await installImage(database, streamed(await imageChunks(database)))
        else if (step === 'crash') {
          // `close` does not store the pending values.
          await database.close()
          database = await open()
        } else if (step === 'interrupted removal') {
          const stop = new Error('stopped')
          let pauses = 0
          await database.removeLeftovers(async () => { if (pauses++ > 0) throw stop })
            .catch((error) => assert.equal(error, stop))
        } else {
          const only = step === 'backup' ? undefined : database.catalog.tenant(tenant)?.name
          await assertSameRows(await restored(database, only), await restored(expected, only))
        }
        assert.deepEqual(await pagesOf(database, limit), await pagesOf(expected, limit))
      }
      await database.removeLeftovers(async () => { await applyBoth([fill('c', 2), fill('d', 2)]) })
      await assertSameRows(database.store, expected.store)
    } finally {
      await database.close()
    }
  }), { numRuns: 15 })
})

test('has the same checksum whether or not a node leaves leftovers', async (t) => {
  const leaving = await withLeftovers()
  const other = await Database.open(new MemoryStore())
  // The keys are still pending when their collection is deleted.
  await applyAll(other, [version3, ...start, writeOf([drop('c')])])
  t.strictSame(await rowsOf(other.store, 'history', leftoverMarkers), [])
  t.equal((await rowsOf(leaving.store, 'history', leftoverMarkers)).length, 1)
  t.strictSame(leaving.checksum, other.checksum)
})

test('starts the removal again after a snapshot has brought leftovers back', async (t) => {
  const database = await withLeftovers()
  const image = await imageChunks(database)
  await t.rejects(database.removeLeftovers(async () => {
    const isLastStep = (await rowsOf(database.store, 'tenant_changes')).length === 23
    if (isLastStep) await installImage(database, streamed(image))
  }), { code: 'NOT_READY' })
  await database.removeLeftovers(noPause)
  await verifyStore(database.store)
})

test('neither indexes nor salvages leftovers after the history has lost the deletion', async (t) => {
  const database = await withLeftovers()
  await applyAll(database, [trim(5000), trim(5000)])
  await database.buildHistoryIndex()
  t.equal((await rowsOf(database.store, 'history', versionRows)).length, 20)
  const salvaged = new MemoryStore()
  await rebuild(database.store, salvaged, () => {})
  t.strictSame(await rowsOf(salvaged, 'entries'), await rowsOf(database.store, 'entries'))
})
