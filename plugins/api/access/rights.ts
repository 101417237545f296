import type { Static } from 'typebox'
import type { Grant } from '../../../model/access.ts'
import { Type } from '../../../model/schema-type.ts'
import { validateTenantPattern } from '../../../model/tenant-pattern.ts'
import { Problem } from '../../../model/problem.ts'
import { Rights } from '../../auth/rights/rights.ts'
import { checkFault } from '../../http/checks.ts'
import { tenantNameLimits } from '../../http/limits.ts'

const tenantsMax = 100

const describe = (role: string): string => `Tenants with the \`${role}\` role, which includes their child tenants. \`*\` means all ` +
  'tenants. In a pattern such as `*/staging`, a star stands for one segment.'

/** The rights in a response. */
export const rights = {
  read: Type.Array(Type.String(), { description: describe('read') }),
  write: Type.Array(Type.String(), { description: describe('write') }),
  admin: Type.Boolean({ description: 'True for the `admin` role.' }),
  metrics: Type.Boolean({ description: 'True for the `metrics` role.' }),
}

const patterns = (role: string) => Type.Optional(
  Type.Array(Type.String({ limits: tenantNameLimits }), { maxItems: tenantsMax, description: describe(role) }))

/** The rights in a request. At least one right is required. */
export const newRights = Type.Object({
  read: patterns('read'), write: patterns('write'), admin: Type.Optional(rights.admin), metrics: Type.Optional(rights.metrics),
})

/** @throws Problem INVALID_FIELD */
export function grantOf ({ read = [], write = [], admin = false, metrics = false }: Static<typeof newRights>): Grant {
  for (const [role, names] of Object.entries({ read, write })) {
    for (const [at, name] of names.entries()) checkFault(validateTenantPattern(name), `/${role}/${at}`)
  }
  const granted = new Rights({ read, write, admin, metrics })
  if (granted.isNone) throw new Problem('INVALID_FIELD', { field: '/read', reason: 'must name a tenant, unless write, admin or metrics grants a role' })
  return granted.grant
}

export function renderRights ({ read, write, admin, metrics }: Grant): Required<Static<typeof newRights>> {
  return { read: [...read], write: [...write], admin, metrics }
}
