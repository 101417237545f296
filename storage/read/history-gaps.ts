import type { Catalog } from '../rows/catalog.ts'
import type { Change } from '../rows/change.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import type { Filter } from './history.ts'
import type { ReadableDatabase } from './readable-database.ts'

type Trimmed = Pick<ReadableDatabase, 'catalog' | 'firstRevision' | 'gaps'>

/** Returns the first revision from which the history has all changes that match a filter. */
export function firstRevisionOf ({ catalog, firstRevision, gaps }: Trimmed, filter: Filter): number {
  let first = firstRevision
  for (const gap of gaps.values()) {
    if (gap.until >= first && concerns(filter, gap, catalog)) first = gap.until + 1
  }
  return first
}

/** Returns true if the history limit of its tenant has removed a change. The memory of the feed can still have it. */
export function isInGap ({ gaps }: Trimmed, { revision, scope }: Change): boolean {
  return revision <= (gaps.get(scope.tenants.at(-1) ?? 0)?.until ?? 0)
}

/**
 * Returns the oldest revision with a state of the filtered tenants that the history can supply. The history can start
 * inside an atomic write, so this can be later than the revision before `firstRevisionOf`.
 *
 * @param filter null ignores the history limits of single tenants
 */
export function oldestStateOf (database: Trimmed & Pick<ReadableDatabase, 'indexedSince'>, filter: Filter | null): number {
  let oldest = Math.max(database.firstRevision - 1, database.indexedSince ?? 0)
  if (filter === null) return oldest
  for (const gap of database.gaps.values()) {
    const end = gap.writeEnd ?? gap.until
    if (end > oldest && concerns(filter, gap, database.catalog)) oldest = end
  }
  return oldest
}

function concerns (filter: Filter, { tenants }: HistoryGap, catalog: Catalog): boolean {
  const { tenant, descendants, canReadTenant, skipsGaps } = filter
  if (skipsGaps === true) return tenants.at(-1) === tenant
  if (tenant !== 0) return descendants ? tenants.includes(tenant) : tenants.at(-1) === tenant
  if (canReadTenant === null) return true
  const nodes = tenants.map((id) => catalog.tenantById(id))
  // If a tenant was deleted or renamed, assume that the reader had access to it before.
  return nodes.some((node) => node === null || node.revision !== node.id) || canReadTenant(nodes.at(-1)!.name)
}
