/* Finds the writes that can affect each other through inheritance. */
import { parentOf } from '../../../../model/names.ts'
import type { ProposedChange } from '../../../../model/proposal-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { sourcesOf } from '../../../../storage/rows/sources.ts'

/** Returns true if a tenant of one list is a tenant of the other, or its descendant. */
export function areRelated (some: readonly string[], others: readonly string[]): boolean {
  return isAnyWithin(some, new Set(others)) || isAnyWithin(others, new Set(some))
}

function isAnyWithin (names: readonly string[], tops: Set<string>): boolean {
  return names.some((name) => {
    while (name !== '' && !tops.has(name)) name = parentOf(name)
    return name !== ''
  })
}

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
