import type { PlanNote } from '../../model/plan-note.ts'
import type { CollectionIds, StoredValue } from '../../model/types.ts'
import { idsOf, type Catalog, type TenantNode } from '../rows/catalog.ts'
import { versionKeyName } from '../rows/keys.ts'
import { isSourceOf } from '../rows/sources.ts'
import type { Store } from '../rows/store.ts'
import { sortedByBytes, type ChangedKeys } from '../read/changed-keys.ts'
import { oldestStateOf } from '../read/history-gaps.ts'
import { allChanges } from '../read/history.ts'
import { readPastValue, versionsAt } from '../read/past-values.ts'
import { nameNow } from './planned-changes.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'

/** Limits the comparison of one collection. */
const keysMax = 20_000

/** The catalog `now` at the revision `current`, and the catalog `past` at `revision`. */
export interface RevertStates {
  now: Catalog
  current: number
  past: Catalog
  revision: number
}

interface RevertScope {
  /** The reverted tenant, in the earlier catalog. */
  top: TenantNode
  descendants: boolean
  collection: string | undefined
  key: string | undefined
}

/** Finds the inherited values that differ from an earlier revision. A revert of the tenant does not change them. */
export async function * inheritedDifferences (
  database: ReadableDatabase, states: RevertStates, { top, descendants, collection: only, key: onlyKey }: RevertScope,
  changed: ChangedKeys
): AsyncGenerator<PlanNote> {
  if (top.parent === 0) return
  const { store } = database
  const { now, current, past, revision } = states
  const tenant = nameNow(states, top)
  const pastShared = inheritedBy(past, top)
  const parent = now.tenantByName(tenant.slice(0, tenant.lastIndexOf('/')))
  // The revert creates a deleted tenant again.
  const nowShared = inheritedBy(now, now.tenantByName(tenant) ?? { ...top, parent: parent?.id ?? 0 })
  const names = only === undefined ? new Set([...pastShared.keys(), ...nowShared.keys()]) : [only]
  const readers = descendants ? past.unsortedTenants(top) : [top]
  for (const collection of names) {
    const [before, after] = [pastShared.get(collection) ?? [], nowShared.get(collection) ?? []]
    const isTrimmed = before.some((ids) => oldestStateOf(database, { ...allChanges, tenant: ids.tenant }) > revision)
    const keys = onlyKey === undefined ? await candidates(before, after) : [onlyKey]
    if (isTrimmed || keys === null) {
      yield { type: 'inherited-unknown', tenant, collection }
      continue
    }
    const own = top.collections.get(collection)
    const overridesForAll = own !== undefined && readers.every((reader) => isSourceOf(past, reader, own))
    const overrides = overridesForAll ? [idsOf(own)] : []
    for (const key of keys) {
      if (await nearestValue(store, overrides, key, revision) !== null) continue
      const was = await nearestValue(store, before, key, revision)
      const is = await nearestValue(store, after, key, current)
      const isSame = was === null || is === null ? was === is : was.data.equals(is.data)
      if (!isSame) yield { type: 'inherited-differs', tenant, collection, key }
    }
  }

  /** Returns the keys whose inherited value can differ, or null if there are too many. */
  async function candidates (before: CollectionIds[], after: CollectionIds[]): Promise<string[] | null> {
    const hasSameSources = before.length === after.length &&
      before.every(({ collection }, at) => collection === after[at]!.collection)
    const written = hasSameSources ? await changed.find(top.id, before) : null
    if (written !== null) return written
    const keys = new Set<string>()
    for (const ids of [...before, ...after]) {
      for await (const versions of versionsAt(store, ids, current)) {
        for (const version of versions) keys.add(versionKeyName(version.key))
        if (keys.size > keysMax) return null
      }
    }
    return sortedByBytes(keys)
  }
}

/** Returns the collections that a tenant inherits by name, nearest first. */
function inheritedBy (catalog: Catalog, tenant: TenantNode): Map<string, CollectionIds[]> {
  const shared = new Map<string, CollectionIds[]>()
  for (let node = catalog.tenantById(tenant.parent); node !== null; node = catalog.tenantById(node.parent)) {
    for (const row of node.collections.values()) {
      if (isSourceOf(catalog, tenant, row)) shared.set(row.name, [...shared.get(row.name) ?? [], idsOf(row)])
    }
  }
  return shared
}

async function nearestValue (
  store: Store, sources: CollectionIds[], key: string, revision: number
): Promise<StoredValue | null> {
  for (const ids of sources) {
    const value = await readPastValue(store, ids, key, revision)
    if (value !== null) return value
  }
  return null
}
