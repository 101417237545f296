import { Problem } from '../../model/problem.ts'
import type { StoredValue } from '../../model/types.ts'
import type { RowCache } from '../engine/row-cache.ts'
import { idsOf, type CollectionRow } from '../rows/catalog.ts'
import { nearestValue, type Source } from '../rows/sources.ts'
import type { View } from '../rows/store.ts'
import { decodeValue, isLive, valueRevision } from '../rows/value.ts'
import { pastValues, readPastValue } from './past-values.ts'
import type { ReadableDatabase } from './readable-database.ts'
import { currentValues, type KeyRange } from './values.ts'

export { sourcesOf } from '../rows/sources.ts'

export type CachedDatabase = ReadableDatabase & { readonly cache: RowCache }

/** The value of the nearest source that has the key. */
export interface EffectiveValue extends StoredValue {
  /** Name of the source tenant. */
  from: string
  /** Name of the next source tenant that has the key. */
  overrides: string | undefined
}

/** Returns the value of one source, null if it lacks the key, or undefined if the cache lacks the row. */
export function peekValue (
  cache: RowCache, { tenant, collection }: Source, key: string
): StoredValue | null | undefined {
  const row = cache.peek({ tenant: tenant.id, collection: collection.id, key })
  if (row === undefined) return undefined
  return row !== null && isLive(row) ? decodeValue(key, row) : null
}

/** Returns the effective value, null if no source has the key, or undefined if the cache lacks a row. */
export function peekEffectiveValue (
  cache: RowCache, sources: readonly Source[], key: string
): EffectiveValue | null | undefined {
  const values = sources.map((source) => peekValue(cache, source, key))
  return values.every((value) => value !== undefined) ? effective(values, namesOf(sources)) : undefined
}

/**
 * Returns the effective value of a key, or null. Reads all sources at the same revision.
 *
 * @param sources the sources at `revision`
 * @param revision the caller must check afterwards that the history reaches back to an earlier revision
 */
export async function readEffectiveValue (
  database: CachedDatabase, sources: readonly Source[], key: string, revision = database.revision
): Promise<EffectiveValue | null> {
  const cached = revision === database.revision ? peekEffectiveValue(database.cache, sources, key) : undefined
  if (cached !== undefined) return cached
  const names = namesOf(sources)
  const values = await Promise.all(sources.map(({ collection }) => readValueAt(database, collection, key, revision)))
  return effective(values, names)
}

/** Like `readEffectiveValue`, at the current revision. */
export async function readNewestEffectiveValue (
  database: CachedDatabase, sources: readonly Source[], key: string
): Promise<EffectiveValue | null> {
  for (;;) {
    const { revision } = database
    const found = await readEffectiveValue(database, sources, key, revision)
    if (canReadAt(database, sources.map(({ collection }) => collection), revision)) return found
  }
}

/** Returns false if a trim can have removed values that `readValueAt` needed for this revision. */
export function canReadAt (
  database: ReadableDatabase, collections: readonly CollectionRow[], revision: number
): boolean {
  if (database.firstRevision - 1 > revision) return false
  return collections.every(({ tenant }) => (database.gaps.get(tenant)?.until ?? 0) <= revision)
}

/** Reads the history only if the key has changed since the revision. */
export async function readValueAt (
  database: CachedDatabase, { tenant, id, name }: CollectionRow, key: string, revision: number
): Promise<StoredValue | null> {
  const ids = { tenant, collection: id }
  const row = await database.cache.load({ tenant, collection: id, key })
  const exists = database.catalog.tenantById(tenant)?.collections.get(name)?.id === id
  if (exists && row === null) return null
  if (exists && row !== null && valueRevision(row) <= revision) return isLive(row) ? decodeValue(key, row) : null
  if (database.indexedSince === null) throw new Problem('NOT_READY', { reason: 'the indexes of the history are being built after an upgrade' })
  return await readPastValue(database.store, ids, key, revision)
}

/**
 * Returns the effective values, ordered by the UTF-8 bytes of their keys.
 *
 * @param view must not change during the read, unless `revision` is set
 * @param revision an earlier revision, or null for the newest one of the view
 */
export function effectiveValues (
  view: Omit<View, 'release'>, sources: readonly Source[], range: KeyRange = {}, revision: number | null = null
): AsyncGenerator<EffectiveValue> {
  const lists = sources.map(({ collection }) => idsOf(collection)).map((ids) => (
    revision === null ? currentValues(view, ids, range) : pastValues(view, ids, revision, range)))
  return merge(lists, namesOf(sources))
}

async function * merge (lists: Array<AsyncGenerator<StoredValue>>, names: string[]): AsyncGenerator<EffectiveValue> {
  for await (const values of zipByKey(lists)) yield effective(values, names)!
}

/** Yields the item of each list, or null, for each key. The lists are ordered by the UTF-8 bytes of their keys. */
export async function * zipByKey<Item extends { key: string }> (
  lists: Array<AsyncGenerator<Item>>
): AsyncGenerator<Array<Item | null>> {
  const next = async (list: AsyncGenerator<Item>): Promise<Item | null> => (await list.next()).value ?? null
  try {
    const heads: Array<Item | null> = await Promise.all(lists.map(next))
    for (;;) {
      const [key] = heads.flatMap((head) => head?.key ?? []).sort((a, b) => Buffer.from(a).compare(Buffer.from(b)))
      if (key === undefined) return
      const items = heads.map((head) => head?.key === key ? head : null)
      yield items
      for (const [at, item] of items.entries()) if (item !== null) heads[at] = await next(lists[at]!)
    }
  } finally {
    await Promise.all(lists.map((list) => list.return(undefined)))
  }
}

/** @param values the value of one key in each source */
function effective (values: Array<StoredValue | null>, names: string[]): EffectiveValue | null {
  const nearest = nearestValue(values, (value) => value)
  if (nearest === null) return null
  const overridden = nearestValue(values, (value) => value, nearest.at + 1)
  const { value } = nearest
  const from = names[nearest.at]!
  const overrides = overridden === null ? undefined : names[overridden.at]
  const { key, revision, timestamp, data, expiresAt, lease } = value
  // A spread takes several times as long, and most values are permanent.
  if (expiresAt === undefined && lease === undefined) return { key, revision, timestamp, data, from, overrides }
  return { ...value, from, overrides }
}

/** Call this function before a read, because a tenant can get a hidden name during the read. */
function namesOf (sources: readonly Source[]): string[] {
  return sources.map(({ tenant }) => tenant.name)
}
