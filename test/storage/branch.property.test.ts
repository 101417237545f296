import assert from 'node:assert/strict'
import { gunzipSync } from 'node:zlib'
import { test } from 'tap'
import type { Command, Operation } from '../../model/types.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { Database } from '../../storage/database/database.ts'
import { readCatalogHistory, rewind } from '../../storage/read/branch.ts'
import { readLineage } from '../../storage/read/lineage.ts'
import { findDeleted, findPastTenant } from '../../storage/read/past-catalog.ts'
import { placesNamed } from '../../storage/read/place-history.ts'
import { planRevert } from '../../storage/plan/revert.ts'
import type { Catalog, Mutation } from '../../storage/rows/catalog.ts'
import { catalogRevisionRange, metaKeys } from '../../storage/rows/keys.ts'
import { decodePosition, encodePosition } from '../../storage/rows/meta.ts'
import { effectiveCollections } from '../../storage/rows/sources.ts'
import type { View } from '../../storage/rows/store.ts'
import { createDump } from '../../storage/snapshots/dump.ts'
import { createPart } from '../support/backup/create-part.ts'
import { applyAll } from '../support/database/filled-database.ts'
import { databaseWith, randomHistory, tenantNames } from '../support/database/random-history.ts'
import fc, { holds } from '../support/fast-check.ts'

const numRuns = Number(process.env.RUNS ?? 15)

test('finds the same earlier tenants in a branch as in the whole catalog', async (t) => {
  const choices = fc.record({ choice: fc.nat(), descendants: fc.boolean(), isReopened: fc.boolean() })
  await holds(t, fc.asyncProperty(randomHistory, choices, async (steps, { choice, descendants, isReopened }) => {
    const written = await databaseWith(steps)
    const database = isReopened ? await Database.open(written.store) : written
    const from = database.firstRevision + choice % (database.revision - database.firstRevision + 2)
    const whole = database.catalog.copy()
    for await (const { value } of database.store.scan('history', catalogRevisionRange(from, database.revision + 1), { reverse: true })) {
      for (const mutation of JSON.parse(String(value)) as Mutation[]) whole.mutate(mutation)
    }
    for (const reference of [...tenantNames, 'b/x', 'b/y/z', ...Array.from(whole.tenants(), ({ id }) => String(id))]) {
      const { catalog, steps } = await readCatalogHistory(database, { references: [reference], descendants }, from)
      const describe = (past: Catalog): unknown => {
        const top = findPastTenant(database.catalog, past, reference)
        return top && (descendants ? [...past.tenants(top)] : [top]).map((node) => (
          [node.id, node.name, effectiveCollections(past, node).map(({ collection }) => collection)]))
      }
      assert.deepEqual(describe(rewind(catalog, steps)), describe(whole))
    }
  }), { numRuns })
})

test('writes the same backup of a tenant from the indexes as from all rows', async (t) => {
  await holds(t, fc.asyncProperty(randomHistory, fc.boolean(), async (steps, isTrimmed) => {
    const database = await databaseWith(steps)
    const tenants = Array.from(database.catalog.tenants(), ({ name }) => name)
    const linesOf = async (view: View, tenant: string, source?: Database): Promise<string[]> => {
      const chunks: Buffer[] = []
      for await (const chunk of (await createBackup(view, { release: '1', tenant, database: source })).chunks) chunks.push(chunk)
      return String(gunzipSync(Buffer.concat(chunks))).split('\n')
    }
    const views = await Promise.all(tenants.map(() => Promise.all([1, 2, 3].map(() => database.store.view()))))
    // The database is ahead of the views.
    const { timestamp } = database
    const later: Operation[] = [{ type: 'tenant-rename', tenant: 'a', name: 'e' }, { type: 'tenant-delete', tenant: 'b', recursive: true }]
    await applyAll(database, later.map((operation): Command => ({ kind: 'write', timestamp, compare: [], then: [operation] })))
    if (isTrimmed) await applyAll(database, [{ kind: 'trim', timestamp, firstRevision: database.firstRevision + 5 }])
    for (const [at, tenant] of tenants.entries()) {
      const [first, second, third] = views[at] as [View, View, View]
      const lines = await linesOf(first, tenant, database)
      assert.deepEqual(lines, await linesOf(second, tenant))
      const changesOf = (all: string[]): string[] => all.filter((line) => !/^\{"(backup|undo|trimmed)"/.test(line))
      assert.deepEqual(changesOf(lines), changesOf(await linesOf(withoutIndexes(third), tenant)))
    }
  }), { numRuns })
})

test('reads few rows for a small tenant among many others', async (t) => {
  const database = await databaseWith([])
  const { timestamp, revision: early } = database
  const others = Array.from({ length: 300 }, (_, at): Operation[] => [
    { type: 'tenant-create', tenant: `t${at}` },
    { type: 'collection-create', tenant: `t${at}`, collection: 'c' },
    { type: 'put', tenant: `t${at}`, collection: 'c', key: 'k', data: Buffer.from('1') },
    { type: 'put', tenant: 'a', collection: 'c', key: `k${at}`, data: Buffer.from('1') },
    { type: 'tenant-rename', tenant: `t${at}`, name: `u${at}` },
  ]).flat()
  const then: Operation[] = [...others, { type: 'tenant-delete', tenant: 'a/x/z', recursive: true }]
  await applyAll(database, [{ kind: 'write', timestamp, compare: [], then }, { kind: 'trim', timestamp, firstRevision: 3 }])
  const rowsRead = countRows(database)
  const tenant = 'a/x'
  const queries: Record<string, () => Promise<unknown>> = {
    history: async () => { for await (const place of placesNamed(database, tenant, 'c')) void place },
    'deleted tenant': () => findDeleted(database, 'a/x/z'),
    'missing tenant': () => findDeleted(database, 'none'),
    lineage: () => readLineage(database, database.catalog.tenant(tenant)!.path, early),
    revert: () => planRevert(database, { tenant: 'a/x/z', descendants: true }, early),
    dump: async () => (await createDump(await database.store.view(), { tenant: 'a/x/z', revision: early, database })).discard(),
    backup: () => createPart(database, { tenant }),
  }
  for (const [name, query] of Object.entries(queries)) {
    const before = rowsRead()
    await query()
    t.ok(rowsRead() - before < 100, `${name}: ${rowsRead() - before} rows`)
  }
})

/** Makes a view look like one of a database that an earlier release wrote. */
function withoutIndexes (view: View): View {
  return {
    scan: (...args) => view.scan(...args),
    scanChunks: (...args) => view.scanChunks(...args),
    release: () => view.release(),
    async get (family, key) {
      const row = await view.get(family, key)
      return key === metaKeys.applied ? encodePosition({ ...decodePosition(row), indexedSince: null }) : row
    },
  }
}

/** Returns a function that returns the number of rows that scans and `getMany` have read so far. */
function countRows ({ store }: Database): () => number {
  let count = 0
  const watch = <Source extends Pick<View, 'scanChunks'>>(source: Source): Source => {
    const scanChunks = source.scanChunks.bind(source)
    source.scanChunks = async function * (...args) {
      for await (const rows of scanChunks(...args)) {
        count += rows.length
        yield rows
      }
    }
    return source
  }
  const [view, getMany] = [store.view.bind(store), store.getMany.bind(store)]
  watch(store).view = () => view().then(watch)
  store.getMany = (rows) => {
    count += rows.length
    return getMany(rows)
  }
  return () => count
}
