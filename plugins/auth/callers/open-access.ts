import type { FastifyRequest } from 'fastify'
import type { AccessMode } from '../../../model/access.ts'
import type { Person } from '../../../model/person.ts'
import { Problem } from '../../../model/problem.ts'
import type { Authored } from '../../../model/types.ts'
import type { Change } from '../../../storage/rows/change.ts'
import { allRights, Rights, type DataRole, type Grant } from '../rights/rights.ts'
import type { RouteRule } from '../rights/route-roles.ts'
import type { View } from '../visibility/feed-view.ts'
import type { TenantAtRevision } from '../visibility/visibility.ts'
import { assertSameRights, type Access, type Caller } from './caller.ts'
import type { MissingRoles, Need } from './missing-roles.ts'

export interface OpenContext {
  mode: () => AccessMode
  missingRoles: MissingRoles
  /** Returns the name of a tenant, or the reference if the tenant does not exist. */
  nameOf: (reference: string) => string
}

/** A request of the fast path lacks most fields. */
type Request = Partial<Pick<FastifyRequest, 'caller' | 'ip' | 'headers' | 'query' | 'routeOptions'>>

const fullRights = new Rights(allRights)

/**
 * The permissions of a request that starts before roles are enforced (docs/decisions/0205). It has
 * all permissions until then, and those of its caller afterwards, because a stream can last long.
 */
export class OpenAccess implements Access {
  readonly #caller: Caller
  readonly #request: Request
  readonly #context: OpenContext

  constructor (caller: Caller, request: Request, context: OpenContext) {
    this.#caller = caller
    this.#request = request
    this.#context = context
  }

  get #isOff (): boolean {
    return this.#context.mode() === 'off'
  }

  get #isOpen (): boolean {
    return this.#context.mode() !== 'enforced'
  }

  get identity (): string | null {
    return this.#isOff ? null : this.#caller.identity
  }

  get authored (): Authored {
    return this.#isOff ? {} : this.#caller.authored
  }

  get people (): Person[] {
    return this.#isOff ? [] : this.#caller.people
  }

  get isAdmin (): boolean {
    return this.#isOpen || this.#caller.isAdmin
  }

  get seesAll (): boolean {
    return this.#isOpen || this.#caller.seesAll
  }

  /** With true, a write skips `assert`, which finds the missing roles. */
  get writesAll (): boolean {
    return this.#isOff || (this.#caller.writesAll && this.#caller.seesAll)
  }

  get grant (): Grant {
    return this.#isOpen ? allRights : this.#caller.grant
  }

  get readRightsHash (): string {
    return (this.#isOpen ? fullRights : this.#caller).readRightsHash
  }

  can (role: DataRole, name: string): boolean {
    return this.#isOpen || this.#caller.can(role, name)
  }

  seesTenant (tenant: TenantAtRevision): boolean {
    return this.#isOpen || this.#caller.seesTenant(tenant)
  }

  seesChange (change: Change): boolean {
    return this.#isOpen || this.#caller.seesChange(change)
  }

  authorize (rule: RouteRule, params: unknown): void {
    this.#check((caller) => caller.authorize(rule, params))
  }

  assert (role: DataRole, reference: string | undefined, pointer?: string): void {
    this.#check((caller) => caller.assert(role, reference, pointer))
  }

  assertWritesParent (reference: string, pointer?: string, role?: DataRole): void {
    this.#check((caller) => caller.assertWritesParent(reference, pointer, role))
  }

  /** The read continues under roles if the caller can still read all that it has requested. */
  view (tenant: number | null, known?: string): View {
    if (!this.#isOpen) return this.#caller.view(tenant, known)
    const { identity } = this
    if (tenant === null) assertSameRights(identity, fullRights, known)
    const isInstance = this.#request.headers?.['changewell-consumer'] !== undefined
    let enforced: View | null = null
    const view: View = {
      isVisible: null,
      isAccessChange: null,
      accessChangeProblem: (revision) => (
        new Problem('RIGHTS_CHANGED', { identity: this.identity, revision })),
      mustReopen: () => isInstance && this.identity !== identity,
      revokedProblem: () => {
        if (this.#isOff) return null
        if (enforced !== null) return enforced.revokedProblem()
        const missing = this.#missingForRead(tenant)
        if (this.#isOpen) {
          if (missing !== null) this.#note(missing)
          return this.#expiryProblem()
        }
        if (missing !== null) return new Problem('RIGHTS_CHANGED', { identity: this.identity })
        enforced = this.#caller.view(tenant)
        view.isAccessChange = enforced.isAccessChange
        return enforced.revokedProblem()
      },
    }
    return view
  }

  #missingForRead (tenant: number | null): Need | null {
    const { query, routeOptions } = this.#request
    // A download has the view of all tenants, even if it contains only one.
    const reference = tenant?.toString() ?? (query as { tenant?: string }).tenant ?? '*'
    const name = this.#context.nameOf(reference)
    if (!this.#caller.can('read', name)) return { role: 'read', tenant: name }
    const lacksAdmin = !this.#caller.isAdmin && routeOptions?.config.role === 'admin'
    return lacksAdmin ? { role: 'admin', tenant: null } : null
  }

  #expiryProblem (): Problem | null {
    const problem = this.#caller.view(null).revokedProblem()
    return problem?.code === 'CREDENTIAL_EXPIRED' ? problem : null
  }

  #check (check: (caller: Caller) => void): void {
    if (this.#isOff) return
    if (!this.#isOpen) return check(this.#caller)
    try {
      check(this.#caller.unchallenged())
    } catch (error) {
      if (!(error instanceof Problem) || error.code === 'CREDENTIAL_EXPIRED') throw error
      if (error.code === 'FORBIDDEN') this.#note((error as Problem<'FORBIDDEN'>).params)
    }
  }

  #note ({ role, tenant }: Need): void {
    const { missingRoles, nameOf } = this.#context
    const need = { role, tenant: tenant === null ? null : nameOf(tenant) }
    missingRoles.add(this.#caller.principal, this.#request.ip, need)
  }
}
