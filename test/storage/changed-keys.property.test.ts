import assert from 'node:assert/strict'
import fc from 'fast-check'
import { test } from 'tap'
import type { Database } from '../../storage/database/database.ts'
import { copyBranch, undoInBranch } from '../../storage/read/branch.ts'
import { allChanges } from '../../storage/read/history.ts'
import { firstRevisionOf } from '../../storage/read/history-gaps.ts'
import { readPastCatalog } from '../../storage/read/past-catalog.ts'
import { planRevert } from '../../storage/read/revert.ts'
import type { Catalog, TenantNode } from '../../storage/rows/catalog.ts'
import { tenantListKey } from '../../storage/rows/keys.ts'
import { effectiveCollections } from '../../storage/rows/sources.ts'
import type { Row } from '../../storage/rows/store.ts'
import { databaseWith, randomHistory } from '../support/database/random-history.ts'

const numRuns = Number(process.env.RUNS ?? 30)

test('plans the same revert from the changed keys as from all keys', async () => {
  await fc.assert(fc.asyncProperty(randomHistory, fc.nat(), fc.boolean(), async (steps, choice, descendants) => {
    const database = await databaseWith(steps)
    const plans = async (): Promise<unknown[]> => Promise.all([...database.catalog.tenants()].map(({ id, name }) => (
      planRevert(database, { tenant: name, descendants }, readableRevision(database, id, choice)).catch(String))))
    const quick = await plans()
    lengthenTenantLists(database)
    assert.deepEqual(quick, await plans())
  }), { numRuns })
})

test('reads the same earlier tenants from a branch as from the whole catalog', async () => {
  await fc.assert(fc.asyncProperty(randomHistory, fc.nat(), fc.boolean(), async (steps, choice, descendants) => {
    const database = await databaseWith(steps)
    const revision = readableRevision(database, 0, choice)
    const whole = await readPastCatalog(database, revision)
    for (const { id, path } of [...database.catalog.tenants()].filter(({ id }) => id <= revision)) {
      const branch = { path, descendants }
      const part = copyBranch(database.catalog, branch)
      await undoInBranch(database.store, part, branch, { from: revision + 1, until: database.revision })
      const describe = (catalog: Catalog, tenants: TenantNode[]): unknown => tenants.map((node) => (
        [node.id, node.name, effectiveCollections(catalog, node).map(({ collection }) => collection)]))
      const top = whole.tenantById(id)!
      const expected = describe(whole, descendants ? [...whole.tenants(top)] : [top])
      assert.deepEqual(describe(part, [...part.tenants(part.tenantById(id)!)]), expected)
    }
  }), { numRuns })
})

/** Chooses a revision since which the history has all changes of a tenant, or of all tenants. */
function readableRevision (database: Database, tenant: number, choice: number): number {
  const oldest = firstRevisionOf(database, { ...allChanges, tenant, descendants: true }) - 1
  return oldest + choice % (database.revision - oldest + 1)
}

/** Makes the list of each tenant too long for the search of changed keys. */
function lengthenTenantLists ({ store }: Database): void {
  const scanChunks = store.scanChunks.bind(store)
  store.scanChunks = async function * (family, range, options) {
    const isSearch = family === 'history' && range.start[0] === tenantListKey(0, 0)[0] && options?.reverse !== true
    if (isSearch) yield new Array<Row>(1_000_000)
    else yield * scanChunks(family, range, options)
  }
}
