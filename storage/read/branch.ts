import { rowOf, type Catalog, type Mutation } from '../rows/catalog.ts'
import { catalogRevisionRange } from '../rows/keys.ts'
import type { View } from '../rows/store.ts'
import { copyLineage } from './lineage.ts'

/** Selects a tenant and its ancestors. Reads of one tenant copy only this part, because a catalog can be large. */
export interface Branch {
  /** Tenant ids from the top level down. */
  path: readonly number[]
  /** Also selects the descendants of the tenant. */
  descendants: boolean
}

/** Returns the tenants of a branch with their collections. The ancestors have only their shared collections. */
export function copyBranch (catalog: Catalog, { path, descendants }: Branch): Catalog {
  const copy = copyLineage(catalog, path)
  if (!descendants) return copy
  const nodes = [...catalog.tenantById(path.at(-1)!)!.children.values()]
  for (const node of nodes) {
    copy.mutate({ kind: 'tenant', id: node.id, row: rowOf(node) })
    for (const row of node.collections.values()) copy.mutate({ kind: 'collection', tenant: node.id, name: row.name, row })
    for (const child of node.children.values()) nodes.push(child)
  }
  return copy
}

/** Undoes the changes in a range of revisions in a result of `copyBranch`, and returns this catalog. */
export async function undoInBranch (
  store: Pick<View, 'scanChunks'>, catalog: Catalog, { path, descendants }: Branch,
  { from, until }: { from: number, until: number }
): Promise<Catalog> {
  const isInBranch = (mutation: Mutation): boolean => {
    if (mutation.kind === 'collection') return catalog.tenantById(mutation.tenant) !== null
    if (catalog.tenantById(mutation.id) !== null) return true
    return descendants && catalog.tenantById(mutation.row?.parent ?? 0)?.path.includes(path.at(-1)!) === true
  }
  if (from > until) return catalog
  for await (const rows of store.scanChunks('history', catalogRevisionRange(from, until + 1), { reverse: true })) {
    for (const { value } of rows) {
      const mutations = JSON.parse(value.toString()) as Mutation[]
      for (const mutation of mutations) if (isInBranch(mutation)) catalog.mutate(mutation)
    }
  }
  return catalog
}
