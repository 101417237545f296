import { createHash } from 'node:crypto'
import { clusterRoles, tenantRoles, type Grant } from '../../../model/access.ts'
import { segmentsMax } from '../../../model/names.ts'
import { intersectPatterns, patternCovers } from '../../../model/tenant-pattern.ts'

export { allRights, type Grant } from '../../../model/access.ts'

/** Roles that are granted on tenants. */
export type DataRole = typeof tenantRoles[number]
export type Role = DataRole | typeof clusterRoles[number]

/**
 * The rights of one identity. A right refers to a tenant by name, and the tenant does not have to exist.
 *
 * `write` includes `propose`. `admin` includes `audit`, and `approve` where the identity can write, so the
 * administrators of earlier releases can grant these roles.
 */
export class Rights {
  readonly admin: boolean
  readonly metrics: boolean
  readonly audit: boolean
  /** The rights as in the policy file, sorted, without duplicates and without included roles. */
  readonly grant: Grant
  /**
   * Hash of the readable tenants. When the hash changes, a client must discard its copy of the data and its position in
   * the feed.
   */
  readonly readRightsHash: string
  readonly #tenants: Record<DataRole, ReadonlySet<string>>
  /** The entries of `#tenants` that contain a star. */
  readonly #patterns: Record<DataRole, readonly string[]>
  readonly #serialized: string

  constructor (grant: Grant) {
    const { read, write, propose = [], approve = [], admin, metrics, audit = false } = grant
    this.admin = admin
    this.metrics = metrics
    this.audit = audit || admin
    this.grant = grantOf((role) => [...new Set(grant[role])].sort(), (role) => grant[role] === true)
    const names = { read, write, propose: [...propose, ...write], approve: admin ? [...approve, ...write] : approve }
    this.#tenants = byRole((role) => new Set(names[role]))
    this.#patterns = byRole((role) => names[role].filter((name) => name.includes('*')))
    const readable = this.#tenants.read.has('*') ? ['*'] : this.grant.read
    this.readRightsHash = createHash('sha256').update(JSON.stringify(readable)).digest('base64url').slice(0, 16)
    this.#serialized = JSON.stringify(this.grant)
  }

  /** Returns true if the role is granted on all tenants and on data without a tenant. */
  coversAll (role: DataRole): boolean {
    return this.#tenants[role].has('*')
  }

  /** Returns true if the role is granted on this tenant or on one of its ancestors. `name` can also be a pattern. */
  covers (role: DataRole, name: string): boolean {
    const names = this.#tenants[role]
    if (names.has('*') || names.has(name)) return true
    // The name is not validated yet, and can have thousands of segments.
    for (let end = 0, left = segmentsMax; left > 0 && (end = name.indexOf('/', end + 1)) !== -1; left--) {
      if (names.has(name.slice(0, end))) return true
    }
    return this.#patterns[role].some((pattern) => patternCovers(pattern, name))
  }

  /** Describes the first right of a grant that these rights do not include. Returns null if they include all. */
  missingFrom (grant: Grant): string | null {
    for (const role of tenantRoles) {
      const missing = grant[role]?.find((name) => !this.covers(role, name))
      if (missing !== undefined) return describeRole(role, missing)
    }
    const missing = clusterRoles.find((role) => grant[role] && !this[role])
    return missing === undefined ? null : describeRole(missing, null)
  }

  /** Returns the part of a grant that these rights include. */
  limit (grant: Grant): Grant {
    const shared = (role: DataRole): string[] => (grant[role] ?? []).flatMap((name) => (
      this.covers(role, name) ? [name] : [...this.#tenants[role]].flatMap((own) => intersectPatterns(name, own) ?? [])))
    return grantOf(shared, (role) => grant[role] === true && this[role])
  }

  /** The tenant names on which the role is granted. */
  tenants (role: DataRole): ReadonlySet<string> {
    return this.#tenants[role]
  }

  /** Returns true if the identity has the role. For a role on tenants, one tenant is enough. */
  has (role: Role): boolean {
    return isTenantRole(role) ? this.#tenants[role].size > 0 : this[role]
  }

  get isNone (): boolean {
    return !tenantRoles.some((role) => this.has(role)) && !clusterRoles.some((role) => this.has(role))
  }

  equals (other: Rights): boolean {
    return this.#serialized === other.#serialized
  }
}

export const noRights: Grant = { read: [], write: [], admin: false, metrics: false }

export function mergeGrants (a: Grant, b: Grant): Grant {
  return grantOf((role) => [...a[role] ?? [], ...b[role] ?? []], (role) => a[role] === true || b[role] === true)
}

/** Omits the later roles unless they are granted, because nodes of cluster version 2 do not know them. */
function grantOf (tenantsOf: (role: DataRole) => string[], has: (role: Exclude<Role, DataRole>) => boolean): Grant {
  const { read, write, propose, approve } = byRole(tenantsOf)
  return {
    read,
    write,
    admin: has('admin'),
    metrics: has('metrics'),
    ...propose.length > 0 && { propose },
    ...approve.length > 0 && { approve },
    ...has('audit') && { audit: true },
  }
}

function byRole<Value> (valueOf: (role: DataRole) => Value): Record<DataRole, Value> {
  return { read: valueOf('read'), write: valueOf('write'), propose: valueOf('propose'), approve: valueOf('approve') }
}

export function isTenantRole (role: string): role is DataRole {
  return (tenantRoles as readonly string[]).includes(role)
}

/** Describes a missing role with a phrase that can follow "does not have". The tenant `*` stands for all tenants. */
export function describeRole (role: string, tenant: string | null): string {
  if (role === 'any') return 'any role'
  if (!isTenantRole(role)) return `the ${role} role`
  if (tenant === null) return `the ${role} role on any tenant`
  return `the ${role} role on ${tenant === '*' ? 'all tenants ("*")' : `tenant ${JSON.stringify(tenant)}`}`
}
