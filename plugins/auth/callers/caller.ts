import type { Database } from '../../../storage/database/database.ts'
import type { Change } from '../../../storage/rows/change.ts'
import { isDecimal } from '../../../model/names.ts'
import type { Person } from '../../../model/person.ts'
import { Problem } from '../../../model/problem.ts'
import type { Authored } from '../../../model/types.ts'
import type { Permissions, Standing } from './permissions.ts'
import type { Principal } from '../credentials/principal.ts'
import { usePrecisionMs, type TokenUses } from '../credentials/token-uses.ts'
import type { RouteRule } from '../rights/route-roles.ts'
import { describeRole, noRights, Rights, type DataRole, type Grant } from '../rights/rights.ts'
import { FeedView, type View } from '../visibility/feed-view.ts'
import { Visibility, type TenantAtRevision } from '../visibility/visibility.ts'

/** The permissions of the caller of one request. */
export interface Access {
  /** Null for an anonymous caller. */
  readonly identity: string | null
  /** The fields that name the caller in a command, as far as the cluster version has them. */
  readonly authored: Authored
  /** The people who can be behind the caller. Empty for an anonymous caller. */
  readonly people: Person[]
  /** True if the caller has the admin role. */
  readonly isAdmin: boolean
  /** True if the caller can read all tenants. Responses then need no filter. */
  readonly seesAll: boolean
  /** True if the caller can write to all tenants. */
  readonly writesAll: boolean
  /** The permissions as in the policy file. */
  readonly grant: Grant
  /** Hash of the read permissions. Callers that can read the same tenants have the same hash. */
  readonly readRightsHash: string
  /** Returns true if the caller has the role on the tenant with this name. */
  can: (role: DataRole, name: string) => boolean
  /** Returns true if the caller may see the data of a tenant at an earlier revision. */
  seesTenant: (tenant: TenantAtRevision) => boolean
  /** Returns true if the caller may see a change in the history of a tenant. */
  seesChange: (change: Change) => boolean
  /**
   * Checks that the caller has the role on a tenant. The error does not reveal whether the tenant exists.
   *
   * @param reference name or id of the tenant, or undefined to require the role on all tenants
   * @param pointer the rejected part of the request body
   * @throws Problem FORBIDDEN, UNAUTHENTICATED
   */
  assert: (role: DataRole, reference: string | undefined, pointer?: string) => void
  /**
   * Checks that the caller can create, rename or delete a tenant. This requires the write role on its parent, or on all
   * tenants for a top-level tenant.
   *
   * @param reference name or id of the tenant
   * @param pointer the rejected part of the request body
   * @param role replaces `write`
   * @throws Problem FORBIDDEN, UNAUTHENTICATED
   */
  assertWritesParent: (reference: string, pointer?: string, role?: DataRole) => void
  /**
   * Returns the filter for the changes that the caller can read.
   *
   * @param tenant id of the requested tenant, or null for all tenants
   * @param known the `readRightsHash` from an earlier response, if the request contains it
   * @throws Problem RIGHTS_CHANGED when the caller now has different read permissions
   */
  view: (tenant: number | null, known?: string) => View
}

/** The rights of a caller whose credentials were revoked. */
const revokedRights = new Rights(noRights)

export interface CallerContext {
  database: () => Database
  permissions: Permissions
  uses: TokenUses
  /** Requests a check of all readers at this time. */
  recheckAt: (time: number) => void
  /** Returns the authentication schemes for the `WWW-Authenticate` header. */
  schemes: () => string[]
  /** Receives the problem of each rejected request, so that the metrics can count it. */
  onDenied: (problem: Problem) => void
}

/**
 * The caller of one request, when access control is enabled. Each check uses the current credentials and policy,
 * because they can change while a request sends its body or waits for a revision.
 *
 * The end of a credential or of `Trust` causes errors, but hides no data. A response would otherwise be incomplete.
 */
export class Caller implements Access {
  readonly identity: string | null
  readonly principal: Principal
  readonly #context: CallerContext

  constructor (principal: Principal, context: CallerContext) {
    this.identity = principal.identity
    this.principal = principal
    this.#context = context
  }

  /** Returns the same caller, but the metrics do not count its denials. */
  uncounted (): Caller {
    return new Caller(this.principal, { ...this.#context, onDenied: () => {} })
  }

  /** Like `uncounted`, but a missing role is FORBIDDEN for anonymous callers too, and so names the role. */
  unchallenged (): Caller {
    return new Caller(this.principal, { ...this.#context, onDenied: () => {}, schemes: () => [] })
  }

  /** Null if the credentials were revoked. */
  get standing (): Standing | null {
    return this.#context.permissions.standingOf(this.principal)
  }

  get authored (): Authored {
    if (this.identity === null) return {}
    const attribution = this.#context.database().clusterVersion >= 3 ? this.standing?.attribution : undefined
    return attribution === undefined ? { author: this.identity } : { author: this.identity, attribution }
  }

  get people (): Person[] {
    const { principal } = this
    if (principal.kind === 'issuer' && principal.credential.person !== undefined) return [principal.credential.person]
    return principal.identity === null ? [] : this.#context.permissions.records.peopleOf(principal.identity)
  }

  /** Requests a call of the listeners of `AccessControl.onChange` when the credential expires, or earlier. */
  recheckAtExpiry (): void {
    const expiresAt = this.standing?.expiresAt ?? 0
    if (expiresAt === Infinity) return
    const { permissions: { trust: { now } }, recheckAt } = this.#context
    if (expiresAt > now) recheckAt(Math.min(expiresAt, now + usePrecisionMs))
  }

  get #rights (): Rights {
    return this.#rightsOf(this.standing)
  }

  #rightsOf (standing: Standing | null): Rights {
    if (standing === null) return revokedRights
    const { rights, withoutTrust } = standing
    return withoutTrust === null || this.#context.permissions.trust.isValid ? rights : withoutTrust
  }

  /** Returns the problem if a token has expired or needs the trust. Otherwise, records the use of the token. */
  #endProblem (standing: Standing | null): Problem | null {
    if (standing === null || standing.withoutTrust !== null) return null
    const { permissions: { trust }, uses } = this.#context
    const { now } = trust
    if (now >= standing.expiresAt) return new Problem('CREDENTIAL_EXPIRED', { expiredAt: new Date(standing.expiresAt).toISOString() })
    if (!trust.isValid) return trust.problem
    if (standing.token !== undefined) uses.add(standing.token, now)
    return null
  }

  /** @throws Problem CREDENTIAL_EXPIRED, NOT_READY */
  #checkedRights (): Rights {
    const { standing } = this
    const problem = this.#endProblem(standing)
    if (problem === null) return this.#rightsOf(standing)
    this.#context.onDenied(problem)
    throw problem
  }

  /** True if a rule gives the caller more than the files, but does not apply because the trust has ended. */
  get #lacksRule (): boolean {
    const { standing } = this
    return standing !== null && !standing.rights.equals(this.#rightsOf(standing))
  }

  get #visibility (): Visibility {
    return new Visibility(this.#rights, () => this.#context.database().catalog)
  }

  get isAdmin (): boolean {
    return this.#rights.admin
  }

  get seesAll (): boolean {
    return this.#rights.coversAll('read')
  }

  get writesAll (): boolean {
    // Writes skip `assert` for such a caller, and an upload can last longer than its token.
    const { standing } = this
    return this.#rightsOf(standing).coversAll('write') && this.#endProblem(standing) === null
  }

  get grant (): Grant {
    return this.#rights.grant
  }

  get readRightsHash (): string {
    return this.#rights.readRightsHash
  }

  can (role: DataRole, name: string): boolean {
    return this.#rights.covers(role, name)
  }

  seesTenant (tenant: TenantAtRevision): boolean {
    return this.#visibility.seesTenant(tenant)
  }

  seesChange (change: Change): boolean {
    return this.#visibility.seesChange(change)
  }

  /**
   * Checks the rule of a route. The route itself must check tenants that are not in its path.
   *
   * @throws Problem FORBIDDEN, UNAUTHENTICATED
   */
  authorize (rule: RouteRule, params: unknown): void {
    if (rule.tenant === 'path') return this.assert(rule.role, (params as { tenant: string }).tenant)
    if (rule.tenant === 'parent') return this.assertWritesParent((params as { tenant: string }).tenant)
    const { role } = rule
    const rights = this.#checkedRights()
    if (role === 'any' ? rights.isNone : role !== 'open' && !rights.has(role)) throw this.#denied(role, null)
    // The response would lack the tenants of the rule.
    if (rule.tenant === 'visible' && !rights.coversAll('read') && this.#lacksRule) throw this.#denied(role, null)
  }

  assert (role: DataRole, reference: string | undefined, pointer?: string): void {
    const rights = this.#checkedRights()
    if (rights.coversAll(role)) return
    if (reference === undefined) throw this.#denied(role, '*', pointer)
    // Rights refer to names, so an id is replaced with the current name of its tenant.
    const name = this.#context.database().catalog.tenant(reference)?.name ?? reference
    if (!rights.covers(role, name)) throw this.#denied(role, reference, pointer)
  }

  assertWritesParent (reference: string, pointer?: string, role: DataRole = 'write'): void {
    // The error below contains the name of the parent. A caller who knows only the id of a tenant, and has no rights on
    // the tenant, must not learn the name of the parent.
    if (isDecimal(reference)) this.assert(role, reference, pointer)
    const name = this.#context.database().catalog.tenant(reference)?.name ?? reference
    const end = name.lastIndexOf('/')
    this.assert(role, end > 0 ? name.slice(0, end) : undefined, pointer)
  }

  view (tenant: number | null, known?: string): View {
    const rights = this.#rights
    if (tenant === null) assertSameRights(this.identity, rights, known)
    return new FeedView({
      identity: this.identity,
      rights,
      catalog: () => this.#context.database().catalog,
      tenant,
      callerProblem: () => this.#readerProblem(rights),
    })
  }

  /** @param rights the rights at the start of the read */
  #readerProblem (rights: Rights): Problem | null {
    const { standing } = this
    const { permissions: { trust }, recheckAt } = this.#context
    if (standing === null || !this.#rightsOf(standing).equals(rights)) {
      return this.#lacksRule ? trust.problem : new Problem('RIGHTS_CHANGED', { identity: this.identity })
    }
    const problem = this.#endProblem(standing)
    // An open stream also counts as a use of its token.
    if (problem === null && standing.withoutTrust === null) {
      recheckAt(Math.min(standing.expiresAt, trust.now + usePrecisionMs))
    }
    return problem
  }

  /** @param tenant a name or an id, or null for any tenant */
  #mayPropose (tenant: string | null): boolean {
    if (tenant === null) return this.#rights.has('propose')
    return this.can('propose', this.#context.database().catalog.tenant(tenant)?.name ?? tenant)
  }

  #denied (role: string, tenant: string | null, pointer?: string): Problem {
    const { permissions, onDenied } = this.#context
    if (this.#lacksRule) return permissions.trust.problem
    const schemes = this.#context.schemes()
    const certificate = this.principal.kind === 'anonymous' ? this.principal.certificate : undefined
    const reason = this.identity === null
      ? `anonymous callers do not have ${describeRole(role, tenant)}`
      : this.standing !== null ? null : 'the credentials are no longer valid'
    const hint = role === 'write' && this.#mayPropose(tenant) && { mayPropose: true as const }
    const problem = reason !== null && schemes.length > 0
      ? new Problem('UNAUTHENTICATED', { reason, schemes, certificate }, { pointer: pointer || undefined })
      : new Problem('FORBIDDEN', { identity: this.identity, role, tenant, certificate, ...hint }, { pointer: pointer || undefined })
    onDenied(problem)
    return problem
  }
}

/** @throws Problem RIGHTS_CHANGED */
export function assertSameRights (identity: string | null, { readRightsHash }: Rights, known?: string): void {
  if (known !== undefined && known !== readRightsHash) throw new Problem('RIGHTS_CHANGED', { identity })
}
