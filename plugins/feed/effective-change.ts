import { bypassOf } from '../../model/proposal-record.ts'
import { readEffectiveValue, type CachedDatabase, type EffectiveValue } from '../../storage/read/inheritance.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { dataOf, expiryMembers, headOf, type Change, type Scope } from '../../storage/rows/change.ts'
import { sourcesOf } from '../../storage/rows/sources.ts'

/** The reader's tenant at one revision. */
export interface Moment {
  /** Tenant ids from the top level down to the tenant. */
  path: number[]
  /** Its lineage. The caller may change it as soon as `effectiveChange` has returned its promise. */
  catalog: Catalog
  revision: number
}

/**
 * Returns a change of a tenant, or of a collection that it inherits, as the readers of this tenant see it. Returns null
 * if the change has no effect for them.
 */
export async function effectiveChange (
  database: CachedDatabase, { path, catalog, revision }: Moment, change: Change
): Promise<Change | null> {
  const {
    revision: _, timestamp, type, tenant: written, collection, key, writeEnd,
    ttlSeconds, expiresAt, previousJson, lease, expired, ...notes
  } = headOf(change.text)
  const writer = change.scope.tenants.at(-1)!
  const isOwn = writer === path.at(-1)
  const node = catalog.tenantById(path.at(-1)!)
  if (node === null && !isOwn) return null
  const tenant = node?.name ?? written
  const from = catalog.tenantById(writer)?.name ?? written
  const sources = node === null || collection === undefined ? [] : sourcesOf(catalog, node, collection)
  // The oldest source stands for the effective collection. A second creation would make readers clear their copy.
  const oldest = sources.reduce((id, source) => Math.min(id, source.collection.id), change.scope.collection)
  let data = dataOf(change.text)
  let uncovered: EffectiveValue | null = null
  if (type === 'collection-create') {
    if (change.scope.collection !== oldest) return null
    if (!isOwn) data = Buffer.from(`{"id":"${oldest}"}`)
  } else if (key !== undefined && sources.length > 1) {
    const at = sources.findIndex((source) => source.tenant.id === writer)
    const [nearer, farther] = await Promise.all([sources.slice(0, at), type === 'delete' ? sources.slice(at + 1) : []]
      .map((others) => readEffectiveValue(database, others, key, revision)))
    if (nearer !== null) return null
    uncovered = farther!
  }
  const scope: Scope = {
    // Tags, authors and messages of an ancestor are not shared.
    ...(isOwn ? change.scope : { key: change.scope.key, tags: [] }),
    type: uncovered === null ? type : 'put',
    tenants: path,
    collection: oldest,
  }
  const head = JSON.stringify({
    revision: change.revision,
    timestamp,
    type: scope.type,
    tenant,
    collection,
    key,
    from: uncovered?.from ?? from,
    valueRevision: uncovered?.revision,
    writeEnd,
    ...(uncovered === null && { ttlSeconds, expiresAt, previousJson, lease }),
    expired,
    // Every reader learns that a change has bypassed a protection.
    ...(isOwn ? notes : bypassOf(notes)),
  }).slice(0, -1) + expiryMembers(uncovered ?? {})
  data = uncovered?.data ?? data
  const text = data === undefined ? Buffer.from(`${head}}`) : Buffer.concat([Buffer.from(`${head},"data":`), data, closing])
  return { revision: change.revision, scope, text, bytes: text.length }
}

const closing = Buffer.from('}')
