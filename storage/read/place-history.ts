import type { CollectionRow, TenantNode } from '../rows/catalog.ts'
import type { Change } from '../rows/change.ts'
import { revisionOfKey } from '../rows/keys.ts'
import { decodeTenantList, tenantListRange, type ListedChange } from '../rows/tenant-lists.ts'
import { readCatalogHistory, rewind } from './branch.ts'
import { findCutWrite } from './cut-write.ts'
import { oldestStateOf } from './history-gaps.ts'
import { readEach } from './history.ts'
import { findPastTenant } from './past-catalog.ts'
import type { ReadableDatabase } from './readable-database.ts'
import { writeStartOf } from './write-bounds.ts'

/** A tenant with its descendants, or a collection, while a name referred to it. */
export interface NameHolder {
  tenant: TenantNode
  /** Null for a tenant. */
  collection: CollectionRow | null
  /** The revision that created the place. */
  from: number
  /** The revision that deleted the place or took the name from it. Infinity for the current place. */
  until: number
}

/**
 * Returns the tenants or collections that a name refers to at any revision in the history, newest first.
 *
 * @param reference name or id of the tenant
 * @param name name of the collection, or undefined to find tenants
 */
export async function * placesNamed (
  database: ReadableDatabase, reference: string, name: string | undefined
): AsyncGenerator<NameHolder> {
  let oldest = Infinity
  function * ifOlder (tenant: TenantNode | null, until: number): Generator<NameHolder> {
    const collection = name === undefined ? null : tenant?.collections.get(name)
    if (tenant === null || collection === undefined) return
    const from = (collection ?? tenant).id
    if (from >= oldest) return
    yield { tenant, collection, from, until: Math.min(until, oldest - 1) }
    oldest = from
  }
  yield * ifOlder(database.catalog.tenant(reference), Infinity)
  const { catalog, steps } = await readCatalogHistory(database, { references: [reference] }, database.firstRevision)
  for (const step of steps) {
    yield * ifOlder(findPastTenant(database.catalog, rewind(catalog, [step]), reference), step.revision)
  }
}

/** The changes in one row of an index. */
export interface Step {
  /** Newest first. */
  changes: AsyncIterable<Change[]>
  /** Later steps contain only changes before this revision. */
  before: number
}

/**
 * Reads the changes of a place, newest first. The index of a tenant lists all its collections, so a step can be empty.
 *
 * @param first the oldest revision to read
 * @param last the newest revision to read
 */
export async function * placeHistory (
  { store }: ReadableDatabase, { tenant, collection, from, until }: NameHolder, first: number, last: number
): AsyncGenerator<Step> {
  const [low, high] = [Math.max(first, from), Math.min(last, until)]
  if (low > high) return
  // The deletion of a tenant is also the last change of its collections.
  const isInPlace = (change: ListedChange): boolean => collection === null || change.collection === collection.id ||
    (change.collection === 0 && change.revision === until)
  for await (const row of store.scan('history', tenantListRange(tenant.id, low, high + 1), { reverse: true })) {
    const revisions = decodeTenantList(row)
      .filter(({ revision }) => revision >= low && revision <= high)
      .filter(isInPlace).map(({ revision }) => revision)
    yield { changes: readEach(store, revisions.reverse()), before: Math.max(low, revisionOfKey(row.key)) }
  }
}

/** Returns the newest revision that is known to be before the atomic write that contains a change. */
export async function revisionBeforeWrite (database: ReadableDatabase, { revision }: Change): Promise<number> {
  const before = await writeStartOf(database.store, revision) - 1
  if (before < oldestStateOf(database, null)) return before
  return (await findCutWrite(database, before))?.previous ?? before
}
