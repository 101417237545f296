import { Problem } from '../../model/problem.ts'
import type { TenantNode } from '../rows/catalog.ts'
import { lastOfWrite } from '../rows/change.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import { metaKeys } from '../rows/keys.ts'
import { decodeLostRanges } from '../rows/meta.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { oldestStateOf } from './history-gaps.ts'
import { allChanges, readChange } from './history.ts'
import { firstChange, lastChangeUntil } from './past-catalog.ts'
import type { ReadableDatabase } from './readable-database.ts'

/** An atomic write whose first changes the history limit of a tenant may have removed. */
export interface CutWrite {
  /** The newest revision that is known to be before the write. */
  previous: number
  /** The first change of the write that the history has. */
  first: number
  /** The last revision of the write. */
  end: number
}

/**
 * Returns the next write in the history if a removed revision can be a part of it
 * (docs/decisions/0207). Returns null if `writeEndOf` is right for all remaining changes.
 */
export async function findCutWrite (
  database: ReadableDatabase, revision: number
): Promise<CutWrite | null> {
  const { store } = database
  if (database.gaps.size === 0 || await readChange(store, revision) !== null) return null
  const next = await firstChange(database, revision + 1, database.revision)
  if (next === null) return null
  const first = next.revision
  const earlier = await lastChangeUntil(store, revision)
  const earlierEnd = earlier === null ? 0 : lastOfWrite(earlier)
  const restores = decodeLostRanges(await store.get('meta', metaKeys.lostRanges))
  // The gaps can grow during the reads above.
  const gaps = [...database.gaps.values()]
  if (!gaps.some((gap) => mayContinueAt(gap, first))) return null
  const knownEnds = [
    oldestStateOf(database, null),
    ...gaps.map(({ writeEnd = 0 }) => writeEnd),
    ...restores.map(({ until }) => until),
  ]
  const previous = knownEnds.filter((end) => end < first)
    .reduce((a, b) => Math.max(a, b), earlierEnd)
  return revision <= previous ? null : { previous, first, end: lastOfWrite(next) }
}

/** Returns true if a write can have started in a gap, and continue at a revision. */
function mayContinueAt (gap: HistoryGap, revision: number): boolean {
  const { until, writeEnd = until, splitAt = until } = gap
  return splitAt >= revision - 1 || (until < revision && revision <= writeEnd)
}

/**
 * Refuses a removed revision that can mean two different states of a tenant: the one before a
 * write, or the one after it.
 *
 * @param reference name or id of the tenant; undefined for all tenants
 * @throws Problem REVISION_TRIMMED
 */
export async function assertUnambiguous (
  database: ReadableDatabase, revision: number, reference: string | undefined
): Promise<void> {
  const write = await findCutWrite(database, revision)
  if (write === null) return
  const current = reference === undefined ? null : database.catalog.tenant(reference)
  // The name of a newer tenant can refer to any other one at this revision.
  const tenant = current !== null && current.id <= revision ? current : null
  if (tenant !== null && !await concerns(database, write, tenant)) return
  const filter = { ...allChanges, tenant: current?.id ?? 0, descendants: true }
  const isDeleted = reference !== undefined && current === null
  const oldest = oldestStateOf(database, isDeleted ? null : filter)
  throw new Problem('REVISION_TRIMMED', {
    revision,
    oldest: Math.max(oldest, write.end),
    ...write.previous >= oldest && { previous: write.previous },
  })
}

/** Returns true if the rest of a write changes a tenant, a descendant or an ancestor. */
async function concerns (
  { store, catalog }: ReadableDatabase, { first, end }: CutWrite, { id, path }: TenantNode
): Promise<boolean> {
  // A deleted tenant can have been a descendant.
  const isRelated = (other: number): boolean => (
    path.includes(other) || (catalog.tenantById(other)?.path.includes(id) ?? true))
  for await (const row of store.scan('history', tenantListRange(path[0]!, first, end + 1))) {
    const changes = decodeTenantList(row).filter(({ revision }) => (
      revision >= first && revision <= end))
    if (changes.some(({ tenant }) => isRelated(tenant))) return true
  }
  return false
}
