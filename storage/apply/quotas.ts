import { Problem } from '../../model/problem.ts'
import type { TenantLimits } from '../../model/types.ts'
import { schemaBytesOf } from '../rows/catalog.ts'
import type { Workspace } from './workspace.ts'

type Savepoint = ReturnType<Workspace['savepoint']>

const quotas = [['keysMax', 'keys'], ['bytesMax', 'bytes']] as const

/**
 * For each list of limits, caches a map from the tenant name or id to its limits. A change of the settings creates a
 * new list, so the cache is never outdated.
 */
const byTenant = new WeakMap<readonly TenantLimits[], Map<string, TenantLimits>>()

/**
 * Checks the limits of all tenants that a write changes. A write that makes a tenant smaller is always accepted.
 * From cluster version 3, schemas count as bytes.
 *
 * @param start the start of the write
 * @throws Problem QUOTA_EXCEEDED
 */
export function assertQuotas (workspace: Workspace, start: Savepoint): void {
  const { settings: { tenants: limits }, usage, catalog } = workspace
  if (limits.length === 0) return
  let limitsOf = byTenant.get(limits)
  if (limitsOf === undefined) byTenant.set(limits, limitsOf = new Map(limits.map((one) => [one.tenant, one])))
  const countsSchemas = workspace.clusterVersion >= 3
  const changesCatalog = workspace.mutations.length > start.mutations
  const schemaGrowth = countsSchemas && changesCatalog ? schemaGrowthSince(workspace, start) : null
  // Each change of a tenant adds to the usage of its history, so the loop visits all changed tenants.
  for (const [id, { keys, bytes }] of usage.growthSince(start.usage)) {
    const tenant = catalog.tenantById(id)
    if (tenant === null) continue
    const growth = { keys, bytes: bytes + (schemaGrowth?.get(id) ?? 0) }
    const values = usage.total(id)
    const totals = { keys: values.keys, bytes: values.bytes + (countsSchemas ? tenant.schemaBytes : 0) }
    for (const reference of [tenant.name, String(id)]) {
      for (const [limit, amount] of quotas) {
        const max = limitsOf.get(reference)?.[limit] ?? Infinity
        const total = totals[amount]
        if (growth[amount] <= 0 || total <= max) continue
        const [added, current] = [growth[amount], total - growth[amount]]
        throw new Problem('QUOTA_EXCEEDED', { tenant: tenant.name, limit, max, current, added })
      }
    }
  }
}

/** Returns, by tenant id, the bytes that a write has added to the schemas of the tenant and its descendants. */
function schemaGrowthSince (workspace: Workspace, start: Savepoint): Map<number, number> {
  const inverses = workspace.inversesSince(start)
  // The catalog lacks the tenants that the write has deleted.
  const parents = new Map(inverses.flatMap(({ kind, row }) => kind === 'tenant' && row !== null ? [[row.id, row.parent]] : []))
  const parentOf = (id: number): number => workspace.catalog.tenantById(id)?.parent ?? parents.get(id)!
  const growth = new Map<number, number>()
  for (const [mutations, sign] of [[workspace.mutations.slice(start.mutations), 1], [inverses, -1]] as const) {
    for (const mutation of mutations) {
      if (mutation.kind !== 'collection') continue
      const bytes = sign * schemaBytesOf(mutation.row)
      for (let id = mutation.tenant; id !== 0; id = parentOf(id)) growth.set(id, (growth.get(id) ?? 0) + bytes)
    }
  }
  return growth
}
