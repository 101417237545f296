import assert from 'node:assert/strict'
import { test } from 'tap'
import { readDump } from '../../cli/api/read-dump.ts'
import type { Database } from '../../storage/database/database.ts'
import { allChanges } from '../../storage/read/history.ts'
import { firstRevisionOf } from '../../storage/read/history-gaps.ts'
import { readPastCatalog } from '../../storage/read/past-catalog.ts'
import { planRevert } from '../../storage/plan/revert.ts'
import { tenantListKey } from '../../storage/rows/keys.ts'
import type { Row } from '../../storage/rows/store.ts'
import { createDump, type DumpOptions } from '../../storage/snapshots/dump.ts'
import { databaseWith, randomHistory, tenantNames } from '../support/database/random-history.ts'
import fc, { holds } from '../support/fast-check.ts'

const numRuns = Number(process.env.RUNS ?? 30)

test('plans the same revert from the changed keys as from all keys', async (t) => {
  await holds(t, fc.asyncProperty(randomHistory, fc.nat(), fc.boolean(), async (steps, choice, descendants) => {
    const database = await databaseWith(steps)
    const plans = async (): Promise<unknown[]> => Promise.all([...database.catalog.tenants()].map(({ id, name }) => (
      planRevert(database, { tenant: name, descendants }, readableRevision(database, id, choice)).catch(String))))
    const quick = await plans()
    lengthenTenantLists(database)
    assert.deepEqual(quick, await plans())
  }), { numRuns })
})

test('finds the same differences in compared snapshots as in whole ones', async (t) => {
  let omitted = 0
  const choices = fc.tuple(fc.nat(), fc.nat())
  await fc.assert(fc.asyncProperty(randomHistory, choices, fc.boolean(), async (steps, [one, other], inherits) => {
    const database = await databaseWith(steps)
    const [a, b] = [readableRevision(database, 0, one), readableRevision(database, 0, other)]
    const existing = await readPastCatalog(database, b)
    for (const { id } of (await readPastCatalog(database, a)).tenants()) {
      if (existing.tenantById(id) === null) continue
      const read = (options: DumpOptions) => linesOf(database, { tenant: String(id), inherits, ...options })
      const whole = [await read({ revision: a }), await read({ revision: b })] as const
      const first = await read({ revision: a, comparedTo: b, database })
      const second = await read({ revision: b, comparedTo: a, database })
      assert.deepEqual([onlyIn(first, second), onlyIn(second, first)], [onlyIn(...whole), onlyIn(whole[1], whole[0])])
      omitted += whole[0].length - first.length
    }
  }), { numRuns })
  t.ok(omitted > 0)
})

test('finds the same collection in its own snapshot as in that of its tenant', async (t) => {
  await holds(t, fc.asyncProperty(randomHistory, fc.nat(), fc.boolean(), async (steps, choice, inherits) => {
    const database = await databaseWith(steps)
    for (const tenant of tenantNames) {
      const options = { tenant, inherits, revision: readableRevision(database, 0, choice) }
      const expected = await linesOf(database, options)
        .then((lines) => lines.filter((line) => /^(tenant {2}|\w+ {2}c )/.test(line)), String)
      assert.deepEqual(await linesOf(database, { ...options, collection: 'c', database }).catch(String), expected)
    }
  }), { numRuns })
})

/** Returns the records of a dump. The names of tenants are relative to the first one, as in `changewell diff`. */
async function linesOf (database: Database, options: DumpOptions): Promise<string[]> {
  const { chunks } = await createDump(await database.store.view(), options)
  const lines: string[] = []
  let top: string | undefined
  for await (const { tenant, collection, value } of readDump(chunks, 'the dump')) {
    top ??= tenant
    const kind = value !== undefined ? 'value' : collection !== undefined ? 'collection' : 'tenant'
    lines.push([kind, tenant.slice(top.length), collection, value?.key, value?.revision, value?.data].join(' '))
  }
  return lines
}

function onlyIn (lines: string[], others: string[]): string[] {
  return lines.filter((line) => !others.includes(line))
}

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
