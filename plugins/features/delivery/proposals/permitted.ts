/* The rules for seeing a proposal, and for each action on it. */
import { isSamePerson } from '../../../../model/person.ts'
import { Problem, type ProblemCode } from '../../../../model/problem.ts'
import type { NewEvent, ProposalState } from '../../../../model/proposal-record.ts'
import type { AccessRecords } from '../../../../storage/rows/access-records.ts'
import type { Access } from '../../../auth/callers/caller.ts'
import type { DataRole } from '../../../auth/rights/rights.ts'
import { peopleOf } from './author.ts'
import { errorCodeOf, pauseCauseOf } from '../../../../model/rollout/causes.ts'
import type { LocatedProposal } from './locate.ts'

export const proposalActions = ['approve', 'reject', 'withdraw', 'renew', 'undo', 'pause', 'resume', 'abort', 'finish'] as const

export type ProposalAction = typeof proposalActions[number]

/** `roles` are alternatives. `write` includes `propose`. */
const rules: Record<ProposalAction, { states: ProposalState[], roles: DataRole[] }> = {
  approve: { states: ['open'], roles: ['approve'] },
  reject: { states: ['open', 'outdated'], roles: ['approve', 'write'] },
  withdraw: { states: ['open', 'outdated'], roles: [] },
  renew: { states: ['open', 'outdated', 'undone', 'rejected', 'withdrawn', 'expired', 'aborted'], roles: ['propose'] },
  undo: { states: ['applied'], roles: ['write', 'propose', 'approve'] },
  pause: { states: ['running', 'paused'], roles: ['propose', 'approve'] },
  resume: { states: ['paused'], roles: ['propose', 'approve'] },
  abort: { states: ['running', 'paused'], roles: ['propose', 'approve'] },
  finish: { states: ['running', 'paused'], roles: ['write', 'approve'] },
}

/** These errors can quote the schema of an ancestor. */
const schemaCodes: ReadonlyArray<ProblemCode | undefined> = ['SCHEMA_VIOLATED', 'SCHEMA_TOO_SLOW', 'INVALID_SCHEMA']

/** These errors describe the settings of the cluster. */
const settingCodes: typeof schemaCodes = ['WRITE_REJECTED', 'HOOK_FAILED', 'QUOTA_EXCEEDED']

/** A text of `findProposalConflict`, possibly shortened. An undo also depends on tenants that it does not change. */
const tenantConflict = /^the tenant (.*?)(?: was deleted| was renamed|\.\.\.)$/

export function isVisible (access: Access, record: LocatedProposal): boolean {
  return access.seesAll || (record.moved ?? record).tenants.every((tenant) => access.can('read', tenant))
}

/** The relation of one caller to one proposal. */
export class Permitted {
  readonly #access: Access
  readonly #record: LocatedProposal
  readonly #names: Pick<LocatedProposal, 'tenants' | 'scope'>
  readonly #isAuthor: boolean

  constructor (access: Access, records: AccessRecords, record: LocatedProposal) {
    this.#access = access
    this.#record = record
    this.#names = record.moved ?? record
    const roots = access.identity === null ? [] : records.rootsOf(access.identity)
    this.#isAuthor = roots.some((root) => record.author.roots.includes(root))
  }

  get actions (): ProposalAction[] {
    const isFrozen = pauseCauseOf(this.#record) === 'frozen'
    return proposalActions.filter((action) => !(isFrozen && action === 'finish') && (
      this.#fitsState(action) && this.#hasRole(action) && this.#personalRefusal(action) === null))
  }

  /** True if the caller may learn how all schemas, hooks and quotas answer the write (docs/decisions/0076). */
  get seesChecks (): boolean {
    return (this.roleFor('approve') ?? this.roleFor('renew')) !== undefined
  }

  /** Returns the reason of an event, or a general text if the reason has facts that the caller may not see. */
  reasonOf (event: NewEvent): string | undefined {
    const access = this.#access
    const { reason, identity } = event
    if (reason === undefined || identity !== undefined || access.seesAll) return reason
    const named = tenantConflict.exec(reason)?.[1]
    if (named !== undefined && !access.can('read', named)) return 'another tenant was renamed or deleted'
    const code = errorCodeOf(event)
    const hasHiddenAncestor = (tenant: string): boolean => !access.can('read', tenant.split('/', 1)[0]!)
    const isRestricted = schemaCodes.includes(code)
      ? this.#names.tenants.some(hasHiddenAncestor)
      : settingCodes.includes(code)
    if (!isRestricted || this.seesChecks) return reason
    return 'the next write did not pass a check. The details need the role write, propose or approve'
  }

  /** Returns the first role that permits an action on all tenants of the proposal. */
  roleFor (action: ProposalAction): DataRole | undefined {
    const { needsApproval } = this.#record
    // Only an approved change can be undone without a second person.
    const roles: DataRole[] = action === 'undo' && !needsApproval ? ['write'] : rules[action].roles
    return roles.find((role) => this.#names.scope.every((tenant) => this.#access.can(role, tenant)))
  }

  /** @throws Problem FORBIDDEN, UNAUTHENTICATED, PROPOSAL_REFUSED, PROPOSAL_STATE */
  assert (action: ProposalAction): void {
    const { id, state } = this.#record
    if (!this.#hasRole(action)) assertScope(this.#access, rules[action].roles[0]!, this.#names.scope)
    if (!this.#fitsState(action)) throw new Problem('PROPOSAL_STATE', { id, state, action })
    const reason = this.#personalRefusal(action)
    if (reason !== null) throw new Problem('PROPOSAL_REFUSED', { reason })
  }

  #hasRole (action: ProposalAction): boolean {
    return action === 'withdraw' || this.roleFor(action) !== undefined
  }

  #fitsState (action: ProposalAction): boolean {
    const { state, rollout, replacedBy, erasure } = this.#record
    if (!rules[action].states.includes(state)) return false
    if (action === 'pause' || action === 'resume') return (rollout!.isHeld === true) === (action === 'resume')
    return action !== 'renew' || (replacedBy ?? erasure) === undefined
  }

  #personalRefusal (action: ProposalAction): string | null {
    const { state, author, moved } = this.#record
    // The changes would go to the tenants that have these names now.
    if (moved?.isRenamed && action === 'renew') return 'a tenant of the proposal was renamed. Make a new proposal with its new name'
    const isForAuthor = action === 'withdraw' || (action === 'renew' && state === 'open')
    if (isForAuthor) return this.#isAuthor ? null : `only the author, ${author.identity}, can withdraw or replace an open proposal`
    const isForOthers = action === 'approve' || (action === 'finish' && this.roleFor(action) !== 'write')
    if (!isForOthers) return null
    if (this.#access.identity === null) return `anonymous callers cannot ${action}. Sign in first`
    const advice = 'Ask another person who has the role approve'
    if (this.#isAuthor) return `you cannot ${action} your own proposal, also not with a token. ${advice}`
    const { people } = this.#access
    const same = peopleOf(author).find((person) => people.some((own) => isSamePerson(person, own)))
    if (same === undefined) return null
    const relation = same.isStarter ? 'a job that you have started' : 'the same person as you'
    return `you cannot ${action} this proposal, because its author, ${author.identity}, is ${relation}. ${advice}`
  }
}

/** @throws Problem FORBIDDEN, UNAUTHENTICATED */
export function assertScope (access: Access, role: DataRole, scope: readonly string[]): void {
  for (const tenant of scope) access.assert(role, tenant === '*' ? undefined : tenant)
}
