import assert from 'node:assert/strict'
import { test } from 'tap'
import type { Command, Operation } from '../../model/types.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import type { Row, Store } from '../../storage/rows/store.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

const writeOf = (then: Operation[]): Command => ({ kind: 'write', timestamp: 1, compare: [], then })
const create = (tenant: string): Operation[] => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'c' }]
const beginning: Command[] = [{ kind: 'cluster-version', timestamp: 1, version: 2 }, writeOf([...create('a'), ...create('b')])]

function puts (tenant: string, first: number, count: number): Command {
  return writeOf(Array.from({ length: count }, (_, at) => (
    { type: 'put', tenant, collection: 'c', key: `key-${first + at}`, data: Buffer.from(`"${'value '.repeat(at % 50)}"`) })))
}

function apply (database: Database, commands: Command[]): Promise<unknown> {
  return database.apply(commands.map((command, at) => ({ index: database.applied.index + 1 + at, term: 1, command })))
}

async function rowsOf (store: Store): Promise<Row[]> {
  const rows: Row[] = []
  for (const family of ['changes', 'tenant_changes', 'entries', 'history'] as const) {
    for await (const chunk of store.scanChunks(family, allKeys)) rows.push(...chunk)
  }
  return rows
}

async function restore (from: Store, to: Store): Promise<Row[]> {
  const { chunks } = await createBackup(await from.view(), { release: 'test' })
  await restoreBackup(to, readBackup(chunks))
  return await rowsOf(to).finally(() => to.close())
}

const tenant = fc.constantFrom('a', 'a', 'b')
const revision = fc.integer({ min: 1, max: 300 })
const step = fc.oneof(
  { weight: 8, arbitrary: fc.tuple(tenant, fc.nat(200), fc.constantFrom(1, 3, 40, 70)).map((args) => puts(...args)) },
  { weight: 2, arbitrary: fc.tuple(tenant, fc.nat(200)).map(([name, at]) => writeOf([{ type: 'delete', tenant: name, collection: 'c', key: `key-${at}` }])) },
  tenant.map((name) => writeOf([{ type: 'collection-delete', tenant: name, collection: 'c', recursive: true }, create(name)[1]!])),
  tenant.map((name) => writeOf([{ type: 'tenant-delete', tenant: name, recursive: true }, ...create(name)])),
  revision.map((firstRevision): Command => ({ kind: 'trim', timestamp: 1, firstRevision })),
  fc.uniqueArray(revision).map((revisions): Command => ({ kind: 'trim-tenants', timestamp: 1, revisions })),
  { weight: 4, arbitrary: fc.constantFrom('crash' as const, 'compare' as const) })

test('has the rows of a store without blocks after batches, deletions, trims, crashes and a restore', async (t) => {
  const steps = fc.array(step, { minLength: 15, maxLength: 30 })
  await holds(t, fc.asyncProperty(steps, fc.constantFrom(0, 50, 1000), async (list, pendingValuesMax) => {
    const folder = tempDir(t)
    const open = async (): Promise<Database> => Database.open(await openRocksStore(`${folder}/db`), { pendingValuesMax })
    const expected = await Database.open(new MemoryStore())
    let database = await open()
    try {
      for (const one of [...beginning, ...list, 'compare' as const]) {
        if (one === 'crash') {
          // `close` does not store the pending values.
          await database.close()
          database = await open()
        } else if (one === 'compare') assert.deepEqual(await rowsOf(database.store), await rowsOf(expected.store))
        else assert.deepEqual(await apply(database, [one]), await apply(expected, [one]))
      }
      assert.deepEqual(
        await restore(database.store, await openRocksStore(`${folder}/restored`)),
        await restore(expected.store, new MemoryStore()))
    } finally {
      await database.close()
    }
  }), { numRuns: 8 })
})
