/* Finds the writes that can affect each other through inheritance. */
import type { ProposedChange } from '../../../../model/proposal-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { sourcesOf } from '../../../../storage/rows/sources.ts'

/**
 * Returns true if another change of a key would make this one outdated. One trial would hide the
 * other.
 */
export function dependsOn (
  { catalog }: Database, change: ProposedChange, other: { tenant: string }
): boolean {
  if (change.tenant === other.tenant) return true
  const inheritsBeforeOrAfter = change.before === undefined || change.type === 'delete'
  if (!inheritsBeforeOrAfter) return false
  const tenant = catalog.tenantByName(change.tenant)
  if (tenant === null) return false
  const sources = sourcesOf(catalog, tenant, change.collection!)
  return sources.some((source) => source.tenant.name === other.tenant)
}
