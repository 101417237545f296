/** Searches the history from new to old changes. The feed of all tenants reads only from old to new ones. */
import type { ChangePage } from '../../presentation/responses.ts'
import { ApiError, get } from './call.ts'
import type { Change } from './change.ts'
import { callExact } from './exact.ts'

/** Query parameters of `GET /changes` that select changes */
export type Filter = Record<string, string>

interface Page {
  changes: Change[]
  /** The page covers the revisions after `since` up to `lastRevision`. */
  since: number
  lastRevision: number
  /** True if the node has removed the changes up to `since`. */
  isTrimmed: boolean
  /** The history limits of single tenants have removed some changes up to this revision. */
  gapEnd?: number
}

/** Every node accepts this page size. */
const pageSize = 100

/** A range with more changes is made smaller. */
const rangeChangesMax = 1000

export async function newestRevision (signal: AbortSignal): Promise<number> {
  return (await get<ChangePage>('changes?since=now&limit=1', signal)).lastRevision
}

/** Reads the changes after a revision, or after the nearest revision that the node still has. */
async function readPage (
  filter: Filter, since: number, limit: number, signal: AbortSignal, isTrimmed = false
): Promise<Page> {
  try {
    const query = new URLSearchParams({ ...filter, since: String(since), limit: String(limit) })
    const { changes, lastRevision } = await callExact<ChangePage<string>>(`changes?${query}`, { signal })
    return { changes, since, lastRevision, isTrimmed }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    const { code, facts } = error
    if (code === 'HISTORY_GONE' && filter.skipGaps === undefined) {
      const page = await readPage({ ...filter, skipGaps: 'true' }, since, limit, signal, isTrimmed)
      const gapEnd = Number(facts.firstRevision) - 1
      return gapEnd > page.since ? { ...page, gapEnd } : page
    }
    if (code === 'HISTORY_GONE') return readPage(filter, Number(facts.firstRevision) - 1, limit, signal, true)
    // The data was restored from a backup, and the revisions after the backup do not exist.
    if (code === 'REVISION_LOST' && !isTrimmed) return readPage(filter, Number(facts.restored), limit, signal)
    // A tenant was renamed, and this changes what the caller can read. The feed continues after the rename.
    if (code === 'RIGHTS_CHANGED') return { changes: [], since, lastRevision: Math.max(Number(facts.revision), since + 1), isTrimmed }
    throw error
  }
}

/**
 * Finds the border between early and late changes by a binary search. Returns a revision up to which all changes of the
 * filter are early, and after which all are late. Changes that were removed from the history count as early.
 *
 * @param last highest possible result
 */
export async function lastEarlyRevision (
  filter: Filter, isEarly: (change: Change) => boolean, last: number, signal: AbortSignal
): Promise<number> {
  let [low, high] = [0, last]
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    let page = await readPage(filter, middle, 1, signal)
    if (page.isTrimmed) {
      low = Math.min(page.since, high)
      continue
    }
    while (page.changes.length === 0 && page.lastRevision < high) {
      page = await readPage(filter, page.lastRevision, 1, signal)
    }
    const [change] = page.changes
    if (change !== undefined && change.revision <= high && isEarly(change)) low = change.revision
    else high = middle
  }
  return low
}

export interface Range {
  /** All changes of the filter in the range, newest first */
  changes: Change[]
  /** The range starts after this revision. */
  after: number
  /** True if the node has removed the changes before the range. */
  isTrimmed: boolean
  /** See `Page`. */
  gapEnd?: number | undefined
}

export interface SearchOptions {
  filter: Filter
  /** The search ends after this revision. */
  after: number
  /** The search starts at this revision. */
  last: number
  /** Makes the copy of a change that is kept. */
  shorten: (change: Change) => Change
  signal: AbortSignal
}

/** Yields adjacent ranges of the history, from new to old. The ranges grow while they contain few changes. */
export async function * searchBackwards (options: SearchOptions): AsyncGenerator<Range> {
  for (let { last } = options, span = pageSize; last > options.after;) {
    const range = await readRange({ ...options, after: Math.max(options.after, last - span), last })
    if (range === null) {
      span = Math.ceil(span / 8)
      continue
    }
    yield range
    if (range.isTrimmed) return
    last = range.after
    if (range.changes.length < pageSize) span *= 4
  }
}

/** Returns null if the range has too many changes. */
async function readRange ({ filter, after, last, shorten, signal }: SearchOptions): Promise<Range | null> {
  const range: Range = { changes: [], after, isTrimmed: false }
  for (let since = after; since < last;) {
    if (range.changes.length > rangeChangesMax) return null
    const page = await readPage(filter, since, pageSize, signal)
    // The history can also be trimmed between two pages.
    if (page.isTrimmed) Object.assign(range, { changes: [], after: Math.min(page.since, last), isTrimmed: true })
    else range.after = Math.min(range.after, page.since)
    range.gapEnd ??= page.gapEnd
    range.changes.unshift(...page.changes.filter(({ revision }) => revision <= last).map(shorten).reverse())
    since = page.lastRevision
  }
  return range
}
