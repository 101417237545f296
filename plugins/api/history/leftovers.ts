import type { Operation } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'

/**
 * Returns true for the deletion of an empty collection in a ring, as each stage leaves one
 * (docs/decisions/0157).
 */
export function deletesLeftover ({ catalog, usage }: Database, operation: Operation): boolean {
  if (operation.type !== 'collection-delete') return false
  const tenant = catalog.tenantByName(operation.tenant!)
  if (tenant?.ring !== true) return false
  const row = tenant.collections.get(operation.collection!)
  if (row === undefined) return false
  // A stage sets neither of these, so the collection has another purpose.
  const isConfigured = row.shared || (row.schemas?.length ?? 0) > 0
  if (isConfigured) return false
  return usage.collection(row.tenant, row.id).keys === 0
}
