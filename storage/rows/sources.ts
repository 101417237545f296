import type { Collection } from '../../model/types.ts'
import type { Catalog, CollectionRow, TenantNode, TenantRow } from './catalog.ts'

/** A collection from which a tenant gets values. */
export interface Source {
  tenant: TenantNode
  collection: CollectionRow
}

/**
 * The rule of inheritance: a tenant gets values from its own collections, and from the shared ones of its ancestors.
 * A ring also gets everything that its parent gets (docs/decisions/0157).
 *
 * @param reader null for a tenant that does not exist
 * @param collection belongs to the reader or to one of its ancestors
 */
export function isSourceOf (
  catalog: Catalog, reader: TenantRow | null, collection: Pick<CollectionRow, 'tenant' | 'shared'>
): boolean {
  if (collection.shared === true || collection.tenant === reader?.id) return true
  return reader?.ring === true && isSourceOf(catalog, catalog.tenantById(reader.parent), collection)
}

/** Returns the tenant's own collection of this name, then those that it inherits, nearest first. */
export function sourcesOf (catalog: Catalog, tenant: TenantNode, name: string): Source[] {
  const sources: Source[] = []
  for (let node: TenantNode | null = tenant; node !== null; node = catalog.tenantById(node.parent)) {
    const collection = node.collections.get(name)
    if (collection === undefined) continue
    if (isSourceOf(catalog, tenant, collection)) sources.push({ tenant: node, collection })
  }
  return sources
}

/**
 * The nearest tenant wins: returns the value of the first source that has one, and the position of this source.
 *
 * @param sources one item for each source, nearest first
 * @param valueOf returns null if a source lacks the key, or has deleted it
 * @param start skips the sources before this position, to find the value that a nearer one overrides
 */
export function nearestValue<Item, Value> (
  sources: readonly Item[], valueOf: (source: Item, at: number) => Value | null, start = 0
): { value: Value, at: number } | null {
  for (let at = start; at < sources.length; at++) {
    const value = valueOf(sources[at]!, at)
    if (value !== null) return { value, at }
  }
  return null
}

/** Returns the nearest source of each collection that a tenant has or inherits, sorted by name. */
export function effectiveCollections (catalog: Catalog, tenant: TenantNode): Source[] {
  const nearest = new Map<string, Source>()
  for (const id of tenant.path) {
    const node = catalog.tenantById(id)!
    for (const collection of node.collections.values()) {
      if (isSourceOf(catalog, tenant, collection)) nearest.set(collection.name, { tenant: node, collection })
    }
  }
  return [...nearest.values()].sort((a, b) => a.collection.name < b.collection.name ? -1 : 1)
}

export interface CollectionJson extends Omit<Collection, 'id'> {
  id: string
  shared?: true
  from?: string
}

/** Returns a collection as the API shows it to the readers of a tenant. */
export function describeCollection ({ tenant, collection }: Source, reader: TenantNode): CollectionJson {
  const json = { id: String(collection.id), name: collection.name, tenant: reader.name, revision: collection.revision }
  if (tenant !== reader) return { ...json, from: tenant.name }
  return collection.shared === true ? { ...json, shared: true } : json
}
