import { Type } from '../../../lib/schema-type.ts'
import { validateReference } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import type { TenantLimits } from '../../../model/types.ts'
import { referenceLimits } from '../../http/limits.ts'

const tenantsMax = 10_000

const limit = (description: string) => Type.Optional(
  Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description }))

const tenantLimits = Type.Object({
  tenant: Type.String({ description: 'Name or id of the tenant. An id remains valid after a rename.', limits: referenceLimits }),
  keysMax: limit('Maximum number of keys.'),
  bytesMax: limit('Maximum size of all values, in bytes.'),
  historyDays: limit('Maximum age of the changes in the history, in days.'),
  historyChanges: limit('Maximum number of changes in the history.'),
  historyBytes: limit('Maximum size of the changes in the history, in bytes.'),
}, { additionalProperties: false })

export const tenants = Type.Array(tenantLimits, {
  maxItems: tenantsMax,
  description: 'Limits for tenants. Each limit includes all child tenants. An update replaces the whole list.',
})

/** @throws Problem INVALID_FIELD */
export function checkTenantLimits (limits: readonly TenantLimits[]): void {
  const known = new Set<string>()
  limits.forEach(({ tenant }, at) => {
    const fault = known.has(tenant) ? 'is already in the list' : validateReference(tenant)
    if (fault !== null) throw new Problem('INVALID_FIELD', { field: `/tenants/${at}/tenant`, reason: fault })
    known.add(tenant)
  })
}
