/* Finds the items of a tree. A change affects one item. */
import { hashOf, present, type ItemName } from '../../../formats/mark/item.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import type { Tree } from '../tree.ts'

/** Returns the permanent content of an item as JSON, or undefined if the tree lacks it. */
export function contentIn (tree: Tree, { tenant, collection, key, pattern, shared }: ItemName): Buffer | undefined {
  if (collection === undefined) return tree.has(tenant) ? present : undefined
  const content = tree.get(tenant)?.get(collection)
  if (pattern !== undefined) return content?.schemas.get(pattern)
  if (key === undefined) return content !== undefined && (shared === undefined || content.shared) ? present : undefined
  const value = content?.values.get(key)
  if (value === undefined || !isTemporary(value)) return value?.data
  return value.previousJson === undefined ? undefined : Buffer.from(value.previousJson)
}

export function hashIn (tree: Tree, item: ItemName): string {
  return hashOf(contentIn(tree, item))
}

/** Returns the revision of a permanent value in a tree of the cluster. */
export function revisionIn (tree: Tree, { tenant, collection, key }: ItemName): number | undefined {
  const value = key === undefined ? undefined : tree.get(tenant)?.get(collection!)?.values.get(key)
  return value === undefined || isTemporary(value) ? undefined : value.revision
}

export function * itemsOf (tree: Tree): Generator<ItemName> {
  for (const [tenant, collections] of tree) {
    yield { tenant }
    for (const [collection, { values, schemas, shared }] of collections) {
      yield { tenant, collection }
      if (shared) yield { tenant, collection, shared }
      for (const pattern of schemas.keys()) yield { tenant, collection, pattern }
      for (const key of values.keys()) yield { tenant, collection, key }
    }
  }
}

/** Returns the collection and the tenants that contain an item, the nearest first. */
export function * containersOf ({ tenant, collection, key, pattern, shared }: ItemName): Generator<ItemName> {
  if ((key ?? pattern ?? shared) !== undefined) yield { tenant, collection: collection! }
  if (collection !== undefined) yield { tenant }
  for (let end = tenant.lastIndexOf('/'); end > 0; end = tenant.lastIndexOf('/', end - 1)) yield { tenant: tenant.slice(0, end) }
}
