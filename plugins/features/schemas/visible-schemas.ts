import type { Catalog } from '../../../storage/rows/catalog.ts'
import { isSourceOf } from '../../../storage/rows/sources.ts'
import type { Access } from '../../auth/callers/caller.ts'
import type { BoundValue } from './bindings.ts'

/** Removes the schemas that the list of schemas would not show to the caller. */
export function withVisibleSchemas (catalog: Catalog, access: Access, value: BoundValue): BoundValue {
  const reader = catalog.tenantByName(value.tenant)
  const isVisible = (from: string): boolean => {
    if (access.can('read', from)) return true
    const row = catalog.tenantByName(from)?.collections.get(value.collection)
    return row !== undefined && isSourceOf(catalog, reader, row)
  }
  return { ...value, sources: value.sources.filter(({ from }) => isVisible(from)) }
}
