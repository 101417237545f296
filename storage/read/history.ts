import { readU64 } from '../../lib/binary.ts'
import { decodeChange, type Change, type StoredChange } from '../rows/change.ts'
import {
  changeKey, changeRange, renameTag, revisionOfKey, tagRange, tenantChangeRange, versionRange,
} from '../rows/keys.ts'
import { isLeftover } from '../rows/leftovers.ts'
import { decodeTenantList, lastListed, tenantListRange, type ListedChange } from '../rows/tenant-lists.ts'
import type { Family, Range, Row, Store, View } from '../rows/store.ts'
import type { ReadableDatabase } from './readable-database.ts'

/** Selects changes of the global feed. Contains the ids of tenants and collections, so a rename has no effect. */
export interface Filter {
  /** 0 selects all tenants. */
  tenant: number
  /** Include the descendants of the tenant. */
  descendants: boolean
  collection: number
  key: string | null
  /** Selects changes with any of these tags. An empty list selects all changes. */
  tags: string[]
  /** Null selects the changes of all authors. */
  author: string | null
  /** Returns true if the reader has permission to see the change. Null if the reader can see all changes. */
  isVisible: ((change: Change) => boolean) | null
  /**
   * Returns true for a rename that changes which tenants the reader can see. Such a rename always matches the filter.
   * Null if no rename can change what the reader can see.
   */
  isAccessChange: ((change: Change) => boolean) | null
  /** Returns true if the reader can see a tenant with this name. Null if the reader can see all tenants. */
  canReadTenant: ((name: string) => boolean) | null
  /** True if the reader accepts that the history limits of tenants other than `tenant` have removed changes. */
  skipsGaps?: boolean
}

export const allChanges: Filter = {
  tenant: 0,
  descendants: false,
  collection: 0,
  key: null,
  tags: [],
  author: null,
  isVisible: null,
  isAccessChange: null,
  canReadTenant: null,
}

/**
 * A change matches if it is inside the filtered tenant, collection or key, or if it creates or deletes one of them. A
 * client that follows a key therefore sees the deletion of its collection.
 */
export function matches (filter: Filter, change: Change): boolean {
  if (matchesAll(filter)) return true
  if (filter.isAccessChange?.(change) === true) return true
  if (filter.isVisible !== null && !filter.isVisible(change)) return false
  const { scope } = change
  if (filter.tags.length > 0 && !hasAnyTag(scope.tags, filter.tags)) return false
  if (filter.author !== null && filter.author !== scope.author) return false
  if (filter.tenant === 0) return true
  if (filter.descendants ? !scope.tenants.includes(filter.tenant) : scope.tenants.at(-1) !== filter.tenant) return false
  if (filter.collection === 0) return true
  if (scope.type.startsWith('tenant-')) return true
  if (scope.collection !== filter.collection) return false
  return filter.key === null || scope.key === filter.key || scope.type.startsWith('collection-')
}

/** A query can have more than a thousand tags. */
const tagSets = new WeakMap<string[], Set<string>>()

function hasAnyTag (tags: string[], wanted: string[]): boolean {
  const set = tagSets.get(wanted) ?? tagSets.set(wanted, new Set(wanted)).get(wanted)!
  return tags.some((tag) => set.has(tag))
}

/** Returns true if the filter matches every change. */
function matchesAll ({ tenant, tags, author, isVisible }: Filter): boolean {
  return tenant === 0 && tags.length === 0 && author === null && isVisible === null
}

export interface PageQuery {
  /** The page starts after this revision. */
  since: number
  /** Last revision to read, inclusive. */
  until: number
  filter: Filter
  limit: number
  bytesMax: number
  /** Maximum number of rows to read, including those that the filter drops. */
  scanMax: number
  /** False if the indexes of the history are missing. The read then scans all changes. The default is true. */
  isIndexed?: boolean
  /** Skips changes in the list of a tenant without reading them. It must accept all changes that match the filter. */
  isListed?: (change: ListedChange) => boolean
}

export interface Page {
  changes: Change[]
  /** All changes up to this revision were read. The next page continues here. */
  lastRevision: number
  /** True if `lastRevision` was the newest revision when the read started. Not all reads set it. */
  atEnd?: boolean
}

/** Reads a page of the global history, ordered by revision. */
export function readHistory (store: Store, query: PageQuery): Promise<Page> {
  const indexes = indexesOf(query)
  return indexes.length > 0 ? readIndexed(store, indexes, query) : collect(scanHistory(store, query), query)
}

type TenantFeedQuery = Omit<PageQuery, 'filter'> & { filter?: Filter }

/** Reads a page of the feed of a tenant. This feed contains only the newest change of each key. */
export function readTenantFeed (database: ReadableDatabase, tenant: number, query: TenantFeedQuery): Promise<Page> {
  const { since, until, filter = allChanges } = query
  const limit = matchesAll(filter) ? query.limit : Infinity
  const rows = scanTenantFeed(database.store, tenant, { since, until, limit })
  return collect(withoutLeftovers(database, rows), { ...query, filter })
}

/** Returns the stored feed of a tenant, including leftovers. For `limit`, see `ScanSize`. */
export function scanTenantFeed (
  store: Store, tenant: number, { since, until, limit }: Pick<PageQuery, 'since' | 'until' | 'limit'>
): AsyncGenerator<Change[]> {
  return scanBySize(store, 'tenant_changes', (from) => tenantChangeRange(tenant, from, until + 1), { since, limit, revisionAt: 8 })
}

/** Leftovers do not count for `scanMax`, so a page is the same before and after their removal. */
async function * withoutLeftovers (
  database: ReadableDatabase, source: AsyncIterable<Change[]>
): AsyncGenerator<Change[]> {
  for await (const changes of source) yield changes.filter((change) => !isLeftover(database.catalog, change))
}

/** Returns one change, or null if it is not in the history. */
export async function readChange (store: Store, revision: number): Promise<StoredChange | null> {
  const row = await store.get('changes', changeKey(revision))
  return row === null ? null : decodeChange(revision, row)
}

/** Returns the changes from one revision to another. Includes both. */
export async function readChanges (store: Pick<View, 'scan'>, from: number, until: number): Promise<Change[]> {
  const changes: Change[] = []
  for await (const { key, value } of store.scan('changes', changeRange(from, until + 1))) {
    changes.push(decodeChange(revisionOfKey(key), value))
  }
  return changes
}

function scanHistory (store: Store, { since, until, filter, limit }: PageQuery): AsyncGenerator<Change[]> {
  const rowsMax = matchesAll(filter) ? limit : Infinity
  return scanBySize(store, 'changes', (from) => changeRange(from, until + 1), { since, limit: rowsMax, revisionAt: 0 })
}

/** Number of rows in the first read. The average size of these rows determines how many rows the next read gets. */
const firstRows = 8

/** Approximate size of each later read, in bytes. */
const targetBytes = 256 * 1024

interface ScanSize {
  since: number
  /** Number of rows that the caller expects to need. The scan continues if the caller asks for more. */
  limit: number
  /** Offset of the revision in the key of a row. */
  revisionAt: number
}

/** Reads the changes of a range in chunks of about `targetBytes`, because the size of changes varies a lot. */
async function * scanBySize (
  store: Store, family: Family, rangeFrom: (revision: number) => Range, { since, limit, revisionAt }: ScanSize
): AsyncGenerator<Change[]> {
  if (limit === 0) return
  let rows = Math.min(firstRows, limit)
  let revision = since
  let [left, count, bytes] = [limit, 0, 0]
  for (;;) {
    let found = 0
    for await (const piece of store.scanChunks(family, rangeFrom(revision + 1), { limit: rows })) {
      for (const { key, value } of piece) bytes += key.length + value.length
      found += piece.length
      revision = readU64(piece.at(-1)!.key, revisionAt)
      yield piece.map(({ key, value }) => decodeChange(readU64(key, revisionAt), value))
    }
    count += found
    left -= found
    if (found < rows) return
    if (left === 0) left = Infinity
    rows = Math.min(left, Math.max(1, Math.floor(targetBytes / (bytes / count))))
  }
}

async function collect (source: AsyncIterable<Change[]>, query: PageQuery): Promise<Page> {
  const changes: Change[] = []
  let bytes = 0
  let scanned = 0
  let lastRevision = query.since
  for await (const piece of source) {
    for (const change of piece) {
      lastRevision = change.revision
      scanned++
      if (matches(query.filter, change)) {
        changes.push(change)
        bytes += change.bytes
      }
      if (changes.length === query.limit || bytes >= query.bytesMax || scanned === query.scanMax) {
        return { changes, lastRevision }
      }
    }
  }
  return { changes, lastRevision: Math.max(query.until, query.since) }
}

/** Rows that list revisions in ascending order. */
interface Index {
  family: Family
  /** Returns the rows of the revisions from `from` to `to`, excluding `to`. */
  range: (from: number, to: number) => Range
  /** Returns the matching revisions in a row, and the last revision that the row can list. */
  read: (row: Row) => { revisions: number[], last: number }
}

/** Returns the indexes that together list all matching changes. An empty list means that every change must be read. */
function indexesOf ({ filter, isIndexed = true, isListed }: PageQuery): Index[] {
  const { tenant, descendants, collection, key, tags, isAccessChange } = filter
  const renames = isAccessChange === null ? [] : [tagIndex(renameTag)]
  if (tags.length > 0) return [...new Set(tags)].map(tagIndex).concat(renames)
  if (tenant === 0 || !isIndexed) return []
  if (key !== null) {
    // The empty key stands for changes to the collection, and to the tenant.
    return [versionIndex(tenant, collection, key), versionIndex(tenant, collection, ''), versionIndex(tenant, 0, ''), ...renames]
  }
  const isMatch = (change: ListedChange): boolean => descendants ||
    (change.tenant === tenant && (collection === 0 || change.collection === 0 || change.collection === collection))
  return [{
    family: 'history',
    range: (from, to) => tenantListRange(tenant, from, to),
    read: (row) => ({
      revisions: decodeTenantList(row).filter(isListed ?? isMatch).map(({ revision }) => revision),
      last: lastListed(revisionOfKey(row.key)),
    }),
  }, ...renames]
}

function tagIndex (tag: string): Index {
  return { family: 'tags', range: (from, to) => tagRange(tag, from, to), read: readOneRevision }
}

function versionIndex (tenant: number, collection: number, key: string): Index {
  return {
    family: 'history', range: (from, to) => versionRange(tenant, collection, key, from, to), read: readOneRevision,
  }
}

function readOneRevision ({ key }: Row): { revisions: number[], last: number } {
  const revision = revisionOfKey(key)
  return { revisions: [revision], last: revision }
}

/** Number of indexes that are searched at the same time. */
const indexesPerRead = 16

/** Finds the revisions of matching changes in the indexes, and reads only these changes. */
async function readIndexed (store: Store, indexes: Index[], query: PageQuery): Promise<Page> {
  const part = { ...query, scanMax: Math.ceil(query.scanMax / indexes.length) }
  const found: IndexedRevisions[] = []
  for (let at = 0; at < indexes.length; at += indexesPerRead) {
    const group = indexes.slice(at, at + indexesPerRead)
    found.push(...await Promise.all(group.map((index) => readIndex(store, index, part))))
  }
  // If the search in an index stops at the row limit, its later revisions are unknown. The page must then end at the
  // last known revision.
  const until = Math.min(query.until, ...found.map(({ completeUntil }) => completeUntil))
  const revisions = [...new Set(found.flatMap((one) => one.revisions))].filter((revision) => revision <= until)
    .sort((a, b) => a - b)
  const [first = 0, last = 0] = [revisions[0], revisions.at(-1)]
  // A scan is faster than reads of single changes if it skips only a few changes.
  const isDense = last - first < revisions.length * 2
  const changes = isDense && revisions.length > 0
    ? scanHistory(store, { ...query, since: first - 1, until: last })
    : readEach(store, revisions)
  return collect(changes, { ...query, until })
}

interface IndexedRevisions {
  revisions: number[]
  /** The index has no other revisions up to this one. */
  completeUntil: number
}

async function readIndex (
  store: Store, { family, range, read }: Index, { since, until, limit, scanMax }: PageQuery
): Promise<IndexedRevisions> {
  const rowsMax = Math.min(scanMax, Math.max(limit, 1000))
  const revisions: number[] = []
  let rows = 0
  for await (const chunk of store.scanChunks(family, range(since + 1, until + 1), { limit: rowsMax })) {
    for (const row of chunk) {
      const found = read(row)
      for (const revision of found.revisions) if (revision > since && revision <= until) revisions.push(revision)
      // A row can list several revisions.
      if (++rows === rowsMax || revisions.length >= rowsMax) return { revisions, completeUntil: found.last }
    }
  }
  return { revisions, completeUntil: until }
}

/** Number of changes that one request reads. */
const changesPerRead = 64

/** Reads the changes with these revisions, in the same order. */
export async function * readEach (store: Store, revisions: number[]): AsyncGenerator<Change[]> {
  for (let at = 0; at < revisions.length; at += changesPerRead) {
    const wanted = revisions.slice(at, at + changesPerRead)
    const rows = await store.getMany(wanted.map((revision) => ({ family: 'changes', key: changeKey(revision) })))
    // Rows can be missing if the history was trimmed during the read. The caller therefore checks `firstRevision` after
    // the read.
    yield wanted.flatMap((revision, place) => rows[place] == null ? [] : [decodeChange(revision, rows[place])])
  }
}
