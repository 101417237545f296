import { createHash } from 'node:crypto'
import type { Grant } from '../../../model/access.ts'
import { segmentsMax } from '../../../model/names.ts'
import { intersectPatterns, patternCovers } from '../../../model/tenant-pattern.ts'

export { allRights, type Grant } from '../../../model/access.ts'

/** Roles that are granted on tenants. */
export type DataRole = 'read' | 'write'
export type Role = DataRole | 'admin' | 'metrics'

/** The rights of one identity. A right refers to a tenant by name, and the tenant does not have to exist. */
export class Rights {
  readonly admin: boolean
  readonly metrics: boolean
  /**
   * Hash of the readable tenants. When the hash changes, a client must discard its copy of the data and its position in
   * the feed.
   */
  readonly readRightsHash: string
  readonly #tenants: Record<DataRole, ReadonlySet<string>>
  /** The entries of `#tenants` that contain a star. */
  readonly #patterns: Record<DataRole, readonly string[]>
  readonly #serialized: string

  constructor ({ read, write, admin, metrics }: Grant) {
    this.admin = admin
    this.metrics = metrics
    this.#tenants = { read: new Set(read), write: new Set(write) }
    this.#patterns = { read: read.filter((name) => name.includes('*')), write: write.filter((name) => name.includes('*')) }
    const readable = this.#tenants.read.has('*') ? ['*'] : [...this.#tenants.read].sort()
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
    for (const role of ['read', 'write'] as const) {
      const missing = grant[role].find((name) => !this.covers(role, name))
      if (missing !== undefined) return describeRole(role, missing)
    }
    const missing = (['admin', 'metrics'] as const).find((role) => grant[role] && !this[role])
    return missing === undefined ? null : describeRole(missing, null)
  }

  /** Returns the part of a grant that these rights include. */
  limit (grant: Grant): Grant {
    const shared = (role: DataRole): string[] => grant[role].flatMap((name) => (
      this.covers(role, name) ? [name] : [...this.#tenants[role]].flatMap((own) => intersectPatterns(name, own) ?? [])))
    return { read: shared('read'), write: shared('write'), admin: grant.admin && this.admin, metrics: grant.metrics && this.metrics }
  }

  /** The tenant names on which the role is granted. */
  tenants (role: DataRole): ReadonlySet<string> {
    return this.#tenants[role]
  }

  /** Returns true if the identity has the role. For `read` and `write`, a grant on one tenant is enough. */
  has (role: Role): boolean {
    return role === 'admin' || role === 'metrics' ? this[role] : this.#tenants[role].size > 0
  }

  /** The rights as in the policy file, sorted and without duplicates. */
  get grant (): Grant {
    const { admin, metrics } = this
    return { read: [...this.#tenants.read].sort(), write: [...this.#tenants.write].sort(), admin, metrics }
  }

  get isNone (): boolean {
    return !this.admin && !this.metrics && !this.has('read') && !this.has('write')
  }

  equals (other: Rights): boolean {
    return this.#serialized === other.#serialized
  }
}

export const noRights: Grant = { read: [], write: [], admin: false, metrics: false }

export function mergeGrants (a: Grant, b: Grant): Grant {
  return {
    read: [...a.read, ...b.read],
    write: [...a.write, ...b.write],
    admin: a.admin || b.admin,
    metrics: a.metrics || b.metrics,
  }
}

/** Describes a missing role with a phrase that can follow "does not have". The tenant `*` stands for all tenants. */
export function describeRole (role: string, tenant: string | null): string {
  if (role === 'any') return 'any role'
  if (role !== 'read' && role !== 'write') return `the ${role} role`
  if (tenant === null) return `the ${role} role on any tenant`
  return `the ${role} role on ${tenant === '*' ? 'all tenants ("*")' : `tenant ${JSON.stringify(tenant)}`}`
}
