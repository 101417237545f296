import { Slices } from '../../../lib/pacing/slices.ts'
import { tenantRoles } from '../../../model/access.ts'
import { isWithin } from '../../../model/names.ts'
import type { GuardedTenant } from '../../../model/protection.ts'
import { patternIsBelow } from '../../../model/tenant-pattern.ts'
import type { Catalog, TenantNode } from '../../../storage/rows/catalog.ts'
import type { Access } from './caller.ts'

/**
 * Returns the protections or freezes of the tenants on which a caller has a role, and those of their ancestors. A star
 * fits every name, so it reveals an ancestor only if the pattern matches an existing descendant.
 */
export async function visibleGuards<Entry extends GuardedTenant> (
  access: Access, catalog: Catalog, entries: Entry[]
): Promise<Entry[]> {
  if (access.isAdmin) return entries
  const patterns = [...new Set(tenantRoles.flatMap((role) => access.grant[role] ?? []))]
  const slices = new Slices()

  async function isVisible ({ tenant, path }: Entry): Promise<boolean> {
    if (tenantRoles.some((role) => access.can(role, tenant))) return true
    for (const pattern of patterns) {
      if (slices.isOver) await slices.next()
      if (isWithin(pattern, tenant)) return true
      if (!patternIsBelow(pattern, tenant)) continue
      // By now, another tenant can have the name.
      const node = catalog.tenantById(path.at(-1)!)
      if (node?.name === tenant && hasMatch(node, pattern.split('/'))) return true
    }
    return false
  }

  const visible: Entry[] = []
  for (const entry of entries) {
    if (await isVisible(entry)) visible.push(entry)
  }
  return visible
}

/** @param segments those of a pattern whose start matches the tenant */
function hasMatch ({ path, children }: TenantNode, segments: string[]): boolean {
  const segment = segments[path.length]
  if (segment === undefined) return true
  const candidates = segment === '*' ? [...children.values()] : [children.get(segment)]
  return candidates.some((child) => child !== undefined && hasMatch(child, segments))
}
