import type { Lineage } from '../../storage/read/lineage.ts'
import type { Catalog, Mutation } from '../../storage/rows/catalog.ts'
import { effectiveCollections, sourcesOf } from '../../storage/rows/sources.ts'

/**
 * Returns the revision of the first step that can change many effective values of a tenant at once, or null. A feed has
 * one change for each revision, so it cannot report such a step (docs/decisions/0098).
 *
 * @param collection ignores the collections with other names, unless it is null
 */
export function firstInheritanceChange (
  { catalog, steps }: Lineage, tenant: number, collection: string | null
): number | null {
  const undo: Mutation[][] = []
  const found = steps.find(({ mutations }) => {
    const before = mutations.map((mutation) => catalog.mutate(mutation))
    undo.push(before)
    return mutations.some((mutation, at) => (
      changedCollections(catalog, tenant, mutation, before[at]!).some((name) => name === (collection ?? name))))
  })
  for (const mutation of undo.flat().reverse()) catalog.mutate(mutation)
  return found?.revision ?? null
}

/** Returns the names of the collections whose inherited values a mutation has shown or hidden. */
function changedCollections (catalog: Catalog, id: number, after: Mutation, before: Mutation): string[] {
  const tenant = catalog.tenantById(id)
  if (tenant === null) return []
  if (after.kind === 'tenant' || before.kind === 'tenant') {
    const isCreation = after.row?.id === id && before.row === null
    return isCreation ? effectiveCollections(catalog, tenant).map(({ collection }) => collection.name) : []
  }
  const isChanged = after.tenant === id
    ? after.row === null && sourcesOf(catalog, tenant, after.name).length > 0
    : after.row?.shared !== before.row?.shared
  return isChanged ? [after.name] : []
}
