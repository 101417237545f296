import type { Operation } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'

/** Returns true for the deletion of an empty collection in a ring, as each stage leaves one (docs/decisions/0157). */
export function deletesLeftover ({ catalog, usage }: Database, { type, tenant, collection }: Operation): boolean {
  if (type !== 'collection-delete') return false
  const owner = catalog.tenantByName(tenant!)
  const row = owner?.ring === true ? owner.collections.get(collection!) : undefined
  return row !== undefined && !row.shared && !row.schemas?.length && usage.collection(row.tenant, row.id).keys === 0
}
