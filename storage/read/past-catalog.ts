import type { Catalog, CollectionRow, TenantNode } from '../rows/catalog.ts'
import { readCatalogHistory, rewind } from './branch.ts'
import type { ReadableDatabase } from './readable-database.ts'
import { isDecimal, segmentsMax } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { readU64 } from '../../lib/binary.ts'
import type { Filter } from './history.ts'
import { oldestStateOf } from './history-gaps.ts'
import { timestampOf, decodeChange, type Change } from '../rows/change.ts'
import { changeRange } from '../rows/keys.ts'
import { firstRow, type Store } from '../rows/store.ts'

/**
 * Returns the tenants and collections at a revision.
 *
 * @param reference limits the result to the tenants that `findPastTenant` needs for this name or id
 */
export async function readPastCatalog (
  database: ReadableDatabase, revision: number, reference?: string
): Promise<Catalog> {
  const branches = reference === undefined ? null : { references: [reference] }
  const { catalog, steps } = await readCatalogHistory(database, branches, revision + 1)
  return rewind(catalog, steps)
}

interface Found {
  tenant: TenantNode
  collection: CollectionRow | null
}

/**
 * Finds the last deleted tenant or collection with a name.
 *
 * @param tenant name or id
 * @param collection name of the collection, or undefined to find a tenant
 * @returns null if the history contains no such deletion
 */
export async function findDeleted (
  database: ReadableDatabase, tenant: string, collection?: string
): Promise<Found | null> {
  const branches = { references: [tenant] }
  const { catalog, steps } = await readCatalogHistory(database, branches, database.firstRevision, { at: [] })
  const past = catalog.copy()
  const find = (): Found | null => {
    const { tenant: node, collection: row } = findIn(past, tenant, collection ?? '')
    if (node === null || (collection !== undefined && row === null)) return null
    const current = catalog.tenantById(node.id)
    const exists = row === null ? current !== null : current?.collections.get(row.name)?.id === row.id
    return exists ? null : { tenant: node, collection: row }
  }
  for (const step of steps) {
    rewind(past, [step])
    const found = find()
    if (found !== null) return found
  }
  return null
}

/**
 * Finds a tenant in an earlier catalog. A name refers to the current tenant with this name, if it existed at that time.
 * Otherwise, it refers to the tenant that had this name, or to a child of the tenant that the parent's name refers to.
 *
 * @param reference name or id
 */
export function findPastTenant (now: Catalog, past: Catalog, reference: string): TenantNode | null {
  if (isDecimal(reference)) return past.tenant(reference)
  let [name, found] = ['', null as TenantNode | null]
  for (const [depth, segment] of reference.split('/', segmentsMax + 1).entries()) {
    name += depth === 0 ? segment : `/${segment}`
    found = past.tenantById(now.tenantByName(name)?.id ?? 0) ?? past.tenantByName(name) ??
      found?.children.get(segment) ?? null
  }
  return found
}

/**
 * Finds a collection at a revision, in the tenant from `findPastTenant`.
 *
 * @param collection name of the collection
 * @throws Problem TENANT_NOT_FOUND, COLLECTION_NOT_FOUND
 */
export async function findPastCollection (
  database: ReadableDatabase, revision: number,
  { tenant: reference, collection }: { tenant: string, collection: string }
): Promise<{ tenant: TenantNode, collection: CollectionRow }> {
  const current = findIn(database.catalog, reference, collection)
  if (current.collection !== null && current.collection.id <= revision) {
    return { tenant: current.tenant!, collection: current.collection }
  }
  const past = await readPastCatalog(database, revision, reference)
  const tenant = findPastTenant(database.catalog, past, reference)
  if (tenant === null) throw new Problem('TENANT_NOT_FOUND', { tenant: reference, revision })
  const row = past.collection(tenant, collection)
  if (row === null) throw new Problem('COLLECTION_NOT_FOUND', { tenant: reference, collection, revision })
  return { tenant, collection: row }
}

function findIn (
  catalog: Catalog, reference: string, collection: string
): { tenant: TenantNode | null, collection: CollectionRow | null } {
  const tenant = catalog.tenant(reference)
  return { tenant, collection: tenant === null ? null : catalog.collection(tenant, collection) }
}

/**
 * Checks that data can be read at a revision.
 *
 * @param filter selects the tenants that will be read. Null ignores the history limits of single tenants.
 * @throws Problem REVISION_NOT_FOUND if the revision does not exist yet; REVISION_TRIMMED if the history no longer
 * contains all changes since; NOT_READY while the indexes are built after an upgrade
 */
export function assertReadableAt (database: ReadableDatabase, revision: number, filter: Filter | null): void {
  const { revision: lastRevision, indexedSince } = database
  if (revision > lastRevision) throw new Problem('REVISION_NOT_FOUND', { revision, lastRevision })
  database.assertNotLost(revision)
  if (indexedSince === null) throw new Problem('NOT_READY', { reason: 'the indexes of the history are being built after an upgrade' })
  const oldest = oldestStateOf(database, filter)
  if (revision < oldest) throw new Problem('REVISION_TRIMMED', { revision, oldest })
}

/**
 * Returns the revision of the last change at or before a time.
 *
 * @param time milliseconds since 1970
 * @throws Problem TIME_TRIMMED if the time is before the first change in a trimmed history
 */
export async function revisionAt (database: ReadableDatabase, time: number): Promise<number> {
  const { store, firstRevision, revision } = database
  if (time >= database.timestamp) return revision
  // Changes have ascending times. `low` is the last revision that is known to be early enough, or the one before the
  // history.
  let [low, high] = [firstRevision - 1, revision]
  while (low < high) {
    const middle = Math.ceil((low + high) / 2)
    const change = await firstChange(database, middle, high)
    if (change === null) high = middle - 1
    else if (timestampOf(change) <= time) low = change.revision
    else high = middle - 1
  }
  if (low >= firstRevision || firstRevision === 1) return low
  const first = await firstChange({ store }, firstRevision, revision)
  throw new Problem('TIME_TRIMMED', {
    time: new Date(time).toISOString(), oldest: first === null ? null : new Date(timestampOf(first)).toISOString(),
  })
}

/** Returns the first change in a range of revisions, or null. */
export async function firstChange (
  { store }: Pick<ReadableDatabase, 'store'>, from: number, to: number
): Promise<Change | null> {
  const row = await firstRow(store, 'changes', changeRange(from, to + 1))
  return row === null ? null : decodeChange(readU64(row.key, 0), row.value)
}

/** Returns the last change at or before a revision, or null. */
export async function lastChangeUntil (store: Store, revision: number): Promise<Change | null> {
  const row = await firstRow(store, 'changes', changeRange(0, revision + 1), { reverse: true })
  return row === null ? null : decodeChange(readU64(row.key, 0), row.value)
}
