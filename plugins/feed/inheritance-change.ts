import type { Lineage } from '../../storage/read/lineage.ts'
import type { Catalog, CollectionRow, Mutation } from '../../storage/rows/catalog.ts'
import { effectiveCollections, isSourceOf, sourcesOf } from '../../storage/rows/sources.ts'

export interface InheritanceChanges {
  /**
   * The revision of the first step that can change many effective values of the tenant at once, or null. A feed has one
   * change for each revision, so it cannot report such a step (docs/decisions/0098).
   */
  changed: number | null
  /** The collections that ancestors create up to this step, and that a ring inherits from their first key on. */
  created: CollectionRow[]
}

/**
 * Finds the steps of a lineage that change the sources of a tenant.
 *
 * @param collection ignores the collections with other names, unless it is null
 */
export function inheritanceChanges (
  { catalog, steps }: Lineage, tenant: number, collection: string | null
): InheritanceChanges {
  const isSelected = (name: string): boolean => name === (collection ?? name)
  const undo: Mutation[] = []
  const created: CollectionRow[] = []
  let changed: number | null = null
  for (const { revision, mutations } of steps) {
    const inverses = mutations.map((mutation) => catalog.mutate(mutation))
    for (const [at, after] of mutations.entries()) {
      const before = inverses[at]!
      undo.push(before)
      const isCreation = after.kind === 'collection' && after.tenant !== tenant && before.row === null
      if (isCreation && isSource(catalog, tenant, after.row) && isSelected(after.name)) created.push(after.row!)
      if (changedCollections(catalog, tenant, after, before).some(isSelected)) changed = revision
    }
    if (changed !== null) break
  }
  for (const mutation of undo.reverse()) catalog.mutate(mutation)
  return { changed, created }
}

/** Returns the names of the collections whose inherited values a mutation has shown or hidden. */
function changedCollections (catalog: Catalog, id: number, after: Mutation, before: Mutation): string[] {
  const tenant = catalog.tenantById(id)
  if (tenant === null) return []
  if (after.kind === 'tenant' || before.kind === 'tenant') {
    const isCreation = after.row?.id === id && before.row === null
    return isCreation ? effectiveCollections(catalog, tenant).map(({ collection }) => collection.name) : []
  }
  // A new collection has no values.
  if (before.row === null) return []
  const isChanged = after.tenant === id
    ? after.row === null && sourcesOf(catalog, tenant, after.name).length > 0
    : isSource(catalog, id, after.row) !== isSource(catalog, id, before.row)
  return isChanged ? [after.name] : []
}

function isSource (catalog: Catalog, id: number, row: CollectionRow | null): boolean {
  const tenant = catalog.tenantById(id)
  return tenant !== null && row !== null && isSourceOf(catalog, tenant, row)
}
