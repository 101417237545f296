import { Catalog, rowOf, type Mutation } from '../rows/catalog.ts'
import { isSourceOf } from '../rows/sources.ts'
import { readCatalogHistory } from './branch.ts'
import type { ReadableDatabase } from './readable-database.ts'

/** A change to the tenants or collections of a lineage. */
export interface LineageStep {
  revision: number
  mutations: Mutation[]
}

/** A tenant and its ancestors at one revision. */
export interface Lineage {
  /** Contains these tenants, and at least the collections that the last one has or inherits. */
  catalog: Catalog
  /** The later changes, oldest first. Apply their mutations to advance `catalog`. */
  steps: LineageStep[]
}

/**
 * Returns the current lineage of a tenant. Later changes to the database do not affect the result.
 *
 * @param path tenant ids from the top level down
 */
export function copyLineage (catalog: Catalog, path: readonly number[]): Catalog {
  const copy = new Catalog()
  const reader = catalog.tenantById(path.at(-1)!)
  for (const id of path) {
    const node = catalog.tenantById(id)
    if (node === null) break
    copy.mutate({ kind: 'tenant', id, row: rowOf(node) })
    for (const row of node.collections.values()) {
      if (isSourceOf(catalog, reader, row)) copy.mutate({ kind: 'collection', tenant: id, name: row.name, row })
    }
  }
  return copy
}

/** Returns the lineage of a tenant at a revision, without old schemas. The history must contain all changes since. */
export async function readLineage (
  database: ReadableDatabase, path: readonly number[], revision: number
): Promise<Lineage> {
  const branches = { references: path.map(String) }
  const { catalog, steps } = await readCatalogHistory(database, branches, revision + 1, { at: [] })
  const inverses = steps.map(({ revision, mutations }) => (
    { revision, mutations: mutations.map((mutation) => catalog.mutate(mutation)).reverse() }))
  return { catalog, steps: inverses.reverse() }
}
