import { scanTenantFeed } from '../read/history.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { tenantChangeKey } from '../rows/keys.ts'
import { decodeLeftoverMarker, leftoverMarkerKey, leftoverMarkers } from '../rows/leftovers.ts'
import type { Family, Store } from '../rows/store.ts'

/** Maximum number of collections in one call. */
const markersMax = 1000

/**
 * Removes the leftovers of deleted collections from the feeds of their tenants. A marker goes last, so the next call
 * completes an interrupted removal.
 *
 * @param remove deletes some rows. It is called after each read, also without keys, so that it can pause or throw.
 */
export async function removeLeftovers (
  database: Pick<ReadableDatabase, 'store' | 'revision'>, remove: (family: Family, keys: Buffer[]) => Promise<void>
): Promise<void> {
  for (const [tenant, collections] of await readMarkers(database.store)) {
    // The id of a collection is the revision that created it.
    const range = { since: Math.min(...collections), until: database.revision, limit: Infinity }
    for await (const changes of scanTenantFeed(database.store, tenant, range)) {
      const leftovers = changes.filter(({ scope }) => scope.key !== null && collections.has(scope.collection))
      await remove('tenant_changes', leftovers.map(({ revision }) => tenantChangeKey(tenant, revision)))
    }
    await remove('history', [...collections].map((collection) => leftoverMarkerKey(tenant, collection)))
  }
}

/** Returns the ids of collections with leftovers, by tenant id. */
async function readMarkers (store: Store): Promise<Map<number, Set<number>>> {
  const tenants = new Map<number, Set<number>>()
  for await (const { key } of store.scan('history', leftoverMarkers, { limit: markersMax })) {
    const { tenant, collection } = decodeLeftoverMarker(key)
    tenants.set(tenant, (tenants.get(tenant) ?? new Set<number>()).add(collection))
  }
  return tenants
}
