import type { Change } from '../../storage/rows/change.ts'
import type { Database } from '../../storage/database/database.ts'
import { firstRevisionOf, isInGap } from '../../storage/read/history-gaps.ts'
import { matches, readHistory, readTenantFeed, type Filter, type Page } from '../../storage/read/history.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Tail } from './tail.ts'

/** The changes that a request reads: the global history with a filter, or the feed of one tenant. */
export interface Source {
  /** Equal for sources that select the same changes. Null if the selection depends on the caller. */
  selection: string | null
  /** The ids from the top level down to the tenant of the request. Empty if any change can concern the reader. */
  path: readonly number[]
  /** True if readers get other changes than the stored ones. `matches` then selects all that can affect them. */
  isDerived: boolean
  matches: (change: Change) => boolean
  /**
   * Returns a problem if the tenant or collection of the request was deleted, and null otherwise. Also returns null
   * while some applied changes are not published yet: the reader must first get the change that reports the deletion.
   */
  deletedProblem: () => Problem | null
  /** Returns the oldest revision that the source can contain. */
  firstRevision: () => number
  /** @throws Problem HISTORY_GONE if changes after `since` were trimmed, because the reader would miss them */
  assertNoGap: (since: number) => void
  /**
   * Reads the changes after `since`. The page ends at `limit` changes, after `bytesMax` bytes, or at the newest
   * revision.
   *
   * @throws Problem HISTORY_GONE
   */
  read: (since: number, limit: number, bytesMax?: number) => Promise<Page>
}

export interface ReadLimits {
  pageBytesMax: number
  pageScanMax: number
}

/** @param findDeleted returns a problem if the tenant or collection of the filter was deleted, or null */
export function historySource (
  database: Database, tail: Tail, filter: Filter, findDeleted: () => Problem | null, limits: ReadLimits
): Source {
  const isMatch = (change: Change): boolean => (
    matches(filter, change) && !(filter.skipsGaps && isInGap(database, change)))
  const assertNoGap = (since: number): void => {
    const firstRevision = firstRevisionOf(database, filter)
    if (since + 1 < firstRevision) throw new Problem('HISTORY_GONE', { firstRevision })
  }
  const { tenant, descendants, collection, key, tags, author, isVisible, isAccessChange } = filter
  const isPersonal = isVisible !== null || isAccessChange !== null || filter.skipsGaps === true
  return {
    selection: isPersonal ? null : JSON.stringify(['history', tenant, descendants, collection, key, tags, author]),
    path: isAccessChange === null ? database.catalog.tenantById(tenant)?.path ?? [] : [],
    isDerived: false,
    matches: isMatch,
    deletedProblem: () => filter.tenant !== 0 && tail.lastRevision === database.revision ? findDeleted() : null,
    firstRevision: () => firstRevisionOf(database, filter),
    assertNoGap,
    async read (since, limit, bytesMax = limits.pageBytesMax) {
      assertNoGap(since)
      if (tail.covers(since)) return readTail(tail, since, limit, { ...limits, pageBytesMax: bytesMax }, isMatch)
      const page = await readHistory(database.store, {
        since,
        until: tail.lastRevision,
        filter,
        limit,
        bytesMax,
        scanMax: limits.pageScanMax,
        isIndexed: database.indexedSince !== null,
      })
      // The history may have been trimmed during the read.
      assertNoGap(since)
      return page
    },
  }
}

/**
 * The feed of one tenant: the newest change of each key. This feed is complete for readers that start at the beginning.
 * Other readers can miss deletions and events that are no longer in the history.
 *
 * @param reference the name or id of the tenant in the request, for errors
 * @param startedAt the newest revision when the reader started at the beginning of the feed
 */
export function tenantSource (
  database: Database, tail: Tail, tenant: number, reference: string, startedAt: number, limits: ReadLimits
): Source {
  const assertNoGap = (since: number): void => {
    const trimmed = database.catalog.tenantById(tenant)?.trimmedRevision ?? 0
    // The id of a tenant is the revision that created it. A reader that starts before this revision gets the complete
    // feed.
    if (since >= tenant && Math.max(since, startedAt) < trimmed) throw new Problem('HISTORY_GONE', { firstRevision: trimmed + 1 })
  }
  const findDeleted = (): Problem | null => (
    database.catalog.tenantById(tenant) === null ? new Problem('TENANT_NOT_FOUND', { tenant: reference }) : null)
  return {
    selection: `tenant ${tenant}`,
    path: database.catalog.tenantById(tenant)?.path ?? [],
    isDerived: false,
    matches: ({ scope }) => scope.tenants.at(-1) === tenant,
    deletedProblem: () => tail.lastRevision === database.revision ? findDeleted() : null,
    // The id of a tenant is the revision that created it.
    firstRevision: () => tenant,
    assertNoGap,
    async read (since, limit, bytesMax = limits.pageBytesMax) {
      assertNoGap(since)
      const page = await readTenantFeed(database, tenant, {
        since, until: tail.lastRevision, limit, bytesMax, scanMax: limits.pageScanMax,
      })
      const problem = findDeleted()
      if (problem !== null) throw problem
      // The feed may have been trimmed during the read.
      assertNoGap(since)
      return page
    },
  }
}

/** Reading the clock takes as long as reading a change. */
const changesPerCheck = 256

/** Reads a page from memory. The tail must cover `since`. */
export async function readTail (
  tail: Tail, since: number, limit: number, limits: ReadLimits, isMatch: (change: Change) => boolean,
  until = tail.lastRevision
): Promise<Page> {
  const { restarts } = tail
  const slices = new Slices()
  const changes: Change[] = []
  let bytes = 0
  const last = Math.min(tail.lastRevision, until, since + limits.pageScanMax)
  for (let revision = since + 1; revision <= last; revision++) {
    if ((revision - since) % changesPerCheck === 0 && slices.isOver) {
      await slices.next()
      if (tail.restarts !== restarts || !tail.covers(revision - 1)) return { changes, lastRevision: revision - 1 }
    }
    const { change } = tail.frame(revision)
    if (!isMatch(change)) continue
    changes.push(change)
    bytes += change.bytes
    if (changes.length === limit || bytes >= limits.pageBytesMax) return { changes, lastRevision: revision }
  }
  return { changes, lastRevision: Math.max(last, since) }
}
