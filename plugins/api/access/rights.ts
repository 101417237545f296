import type { Static, TObject } from 'typebox'
import { tenantRoles, type Grant } from '../../../model/access.ts'
import { Type } from '../../../lib/schema-type.ts'
import { validateTenantPattern } from '../../../model/tenant-pattern.ts'
import { Problem } from '../../../model/problem.ts'
import { noRights, Rights } from '../../auth/rights/rights.ts'
import { checkFault } from '../../http/checks.ts'
import { tenantNameLimits } from '../../http/limits.ts'

const tenantsMax = 100

const describe = (role: string): string => `Tenants with the \`${role}\` role, which includes their child tenants. \`*\` means all ` +
  'tenants. In a pattern such as `*/staging`, a star stands for one segment.'

/** The roles that a response omits unless they are granted. */
export const laterRights = {
  propose: Type.Optional(Type.Array(Type.String(), { description: `${describe('propose')} \`write\` includes this role.` })),
  approve: Type.Optional(Type.Array(Type.String(), { description: `${describe('approve')} \`write\` with \`admin\` includes this role.` })),
  audit: Type.Optional(Type.Boolean({ description: 'True for the `audit` role, which reads the audit log, the rules and the list of tokens. `admin` includes this role.' })),
}

/** The rights in a response. */
export const rights = {
  read: Type.Array(Type.String(), { description: describe('read') }),
  write: Type.Array(Type.String(), { description: describe('write') }),
  admin: Type.Boolean({ description: 'True for the `admin` role.' }),
  metrics: Type.Boolean({ description: 'True for the `metrics` role.' }),
  ...laterRights,
}

const patterns = (role: string) => Type.Optional(
  Type.Array(Type.String({ limits: tenantNameLimits }), { maxItems: tenantsMax, description: describe(role) }))

/** The rights in a request. At least one right is required. */
export const newRights = Type.Object({
  read: patterns('read'),
  write: patterns('write'),
  admin: Type.Optional(rights.admin),
  metrics: Type.Optional(rights.metrics),
  propose: patterns('propose'),
  approve: patterns('approve'),
  audit: rights.audit,
})

/** @throws Problem INVALID_FIELD */
export function grantOf (requested: Static<typeof newRights>): Grant {
  for (const role of tenantRoles) {
    for (const [at, name] of requested[role]?.entries() ?? []) checkFault(validateTenantPattern(name), `/${role}/${at}`)
  }
  const granted = new Rights({ ...noRights, ...requested })
  if (granted.isNone) throw new Problem('INVALID_FIELD', { field: '/read', reason: 'must name a tenant, unless another field grants a role' })
  return granted.grant
}

export function renderRights ({ read, write, admin, metrics, propose, approve, audit }: Grant): ShownRights {
  return {
    read: [...read],
    write: [...write],
    admin,
    metrics,
    ...propose && { propose: [...propose] },
    ...approve && { approve: [...approve] },
    ...audit && { audit },
  }
}

type ShownRights = Static<TObject<typeof rights>>
