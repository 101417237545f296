import { Problem } from '../../model/problem.ts'
import type { TenantLimits } from '../../model/types.ts'
import type { Staging } from './staging.ts'

const quotas = [['keysMax', 'keys'], ['bytesMax', 'bytes']] as const

/**
 * For each list of limits, caches a map from the tenant name or id to its limits. A change of the settings creates a
 * new list, so the cache is never outdated.
 */
const byTenant = new WeakMap<readonly TenantLimits[], Map<string, TenantLimits>>()

/**
 * Checks the limits of all tenants that a write changes. A write that makes a tenant smaller is always accepted.
 *
 * @param start result of `usage.mark` at the start of the write
 * @throws Problem QUOTA_EXCEEDED
 */
export function assertQuotas ({ limits, usage, catalog }: Staging, start: number): void {
  if (limits.length === 0) return
  let limitsOf = byTenant.get(limits)
  if (limitsOf === undefined) byTenant.set(limits, limitsOf = new Map(limits.map((one) => [one.tenant, one])))
  for (const [id, growth] of usage.growthSince(start)) {
    const tenant = catalog.tenantById(id)
    if (tenant === null) continue
    for (const reference of [tenant.name, String(id)]) {
      for (const [limit, amount] of quotas) {
        const max = limitsOf.get(reference)?.[limit] ?? Infinity
        const total = usage.total(id)[amount]
        if (growth[amount] <= 0 || total <= max) continue
        const [added, current] = [growth[amount], total - growth[amount]]
        throw new Problem('QUOTA_EXCEEDED', { tenant: tenant.name, limit, max, current, added })
      }
    }
  }
}
