import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { Database } from '../../storage/database/database.ts'
import { readCatalogHistory } from '../../storage/read/branch.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import { applyAll } from '../support/database/filled-database.ts'
import { databaseWith, randomHistory } from '../support/database/random-history.ts'
import fc, { holds } from '../support/fast-check.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

async function stateOf (database: Database): Promise<unknown> {
  const tenants = [...database.catalog.tenants()]
  return {
    tenants,
    totals: [0, ...tenants.map(({ id }) => id)].map((id) => database.usage.total(id)),
    usage: Array.from(database.usage.rows(), (row) => JSON.stringify(row)).sort(),
    steps: (await readCatalogHistory(database, null, 1)).steps,
  }
}

test('reads the same state from the cache as from the rows, and deletes the cache', async (t) => {
  const catalogCache = join(tempDir(t), 'cache')
  await holds(t, fc.asyncProperty(randomHistory, async (steps) => {
    const database = await databaseWith(steps)
    await database.writeCatalogCache(catalogCache)
    const expected = await stateOf(await Database.open(database.store))
    const batch = database.store.batch()
    batch.deleteRange('catalog', allKeys)
    await batch.write()
    assert.deepEqual(await stateOf(await Database.open(database.store, { catalogCache })), expected)
    assert.equal(existsSync(catalogCache), false)
  }), { numRuns: Number(process.env.RUNS ?? 10) })
})

test('ignores a cache that is damaged or outdated', async (t) => {
  const catalogCache = join(tempDir(t), 'cache')
  const database = await databaseWith([])
  await database.writeCatalogCache(catalogCache)
  const file = await readFile(catalogCache, 'utf8')
  const assertIgnored = async (text: string): Promise<void> => {
    await writeFile(catalogCache, text)
    t.strictSame(await stateOf(await Database.open(database.store, { catalogCache })), await stateOf(database))
  }
  for (const text of ['', file.slice(0, 20), file.slice(0, -1), file.replace('"segment":"x"', '"segment":"y"')]) {
    await assertIgnored(text)
  }
  await applyAll(database, [{ kind: 'write', timestamp: database.timestamp, compare: [], then: [{ type: 'tenant-create', tenant: 'b' }] }])
  await assertIgnored(file)
})

test('writes the cache when a node with many tenants stops', async (t) => {
  const dataDir = tempDir(t)
  const first = await startNode(t, { dataDir })
  const changes = Array.from({ length: 2000 }, (_, at) => ({ type: 'tenant-create', tenant: `t${at}` }))
  t.equal((await first.post('/imports', { changes })).status, 200)
  await first.app.close()
  t.equal(existsSync(join(dataDir, 'db', 'catalog-cache')), true)
  const second = await startNode(t, { dataDir })
  t.equal(existsSync(join(dataDir, 'db', 'catalog-cache')), false)
  const names: string[] = []
  for (let after: string | null = 't'; after !== null;) {
    const page = (await second.get(`/tenants?limit=300&after=${after}`)).body as { tenants: Array<{ name: string }>, next: string | null }
    names.push(...page.tenants.map(({ name }) => name))
    after = page.next
  }
  t.strictSame(names, changes.map(({ tenant }) => tenant).sort())
})
