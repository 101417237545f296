import { Slices } from '../../../lib/pacing/slices.ts'
import type { ProposedChange } from '../../../model/proposal-record.ts'
import { sharingOf } from '../../../storage/plan/pending-write.ts'
import { firstRevisionOf } from '../../../storage/read/history-gaps.ts'
import { allChanges } from '../../../storage/read/history.ts'
import { readEffectiveValue, type CachedDatabase } from '../../../storage/read/inheritance.ts'
import { readLineage } from '../../../storage/read/lineage.ts'
import { sourcesOf } from '../../../storage/rows/sources.ts'

/** A key that a pending write changes for the readers of a tenant. Without `key`, all keys of the collection. */
export interface ReachedKey {
  collection: string
  key?: string
  /** The name of the changed tenant. */
  from: string
}

/** Returns true if the history can restore the state of some tenants at a revision. */
export function hasStateAt (database: CachedDatabase, tenants: readonly number[], revision: number): boolean {
  return tenants.every((tenant) => firstRevisionOf(database, { ...allChanges, tenant }) <= revision + 1)
}

/**
 * Yields the changes that would have reached a tenant at a revision. The present state cannot decide this: a collection
 * that is shared today can have been secret then. Yields nothing if the history no longer has this state.
 *
 * @param path tenant ids from the top level down
 */
export async function * reachedKeys (
  database: CachedDatabase, path: readonly number[], changes: readonly ProposedChange[], revision: number
): AsyncGenerator<ReachedKey> {
  const isKnown = (): boolean => hasStateAt(database, path, revision)
  if (!isKnown()) return
  const { catalog } = await readLineage(database, path, revision)
  const reader = catalog.tenantById(path.at(-1)!)
  if (reader === null) return
  const line = new Set(path.map((id) => catalog.tenantById(id)!.name))
  const near = changes.filter(({ tenant, collection }) => collection !== undefined && line.has(tenant))
  // The write that ends a sharing can already contain secrets.
  const closed = new Set(near.filter((change) => change.tenant !== reader.name && sharingOf(change) === false)
    .map(({ tenant, collection }) => `${tenant}\n${collection}`))
  const slices = new Slices()
  for (const change of near) {
    if (slices.isOver) await slices.next()
    if (await reaches(change) && isKnown()) {
      yield { collection: change.collection!, ...change.key !== undefined && { key: change.key }, from: change.tenant }
    }
  }

  async function reaches (change: ProposedChange): Promise<boolean> {
    const { type, tenant, collection, key } = change
    if (tenant === reader!.name) return key !== undefined || type === 'collection-delete'
    const sources = sourcesOf(catalog, reader!, collection!)
    const at = sources.findIndex((source) => source.tenant.name === tenant)
    if (at === -1) return sharingOf(change) === true
    if (key === undefined) return type === 'collection-delete' || sharingOf(change) === false
    if (closed.has(`${tenant}\n${collection}`)) return false
    return await readEffectiveValue(database, sources.slice(0, at), key, revision) === null
  }
}
