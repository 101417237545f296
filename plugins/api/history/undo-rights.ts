/* Decides which changes of a write a caller undoes with which role, and what helps after a refusal. */
import { isWithin, parentOf } from '../../../model/names.ts'
import type { UndoAdvice } from '../../../model/plan-note.ts'
import { Problem } from '../../../model/problem.ts'
import { writeOf, type ProposalRecord } from '../../../model/proposal-record.ts'
import { patternIsBelow } from '../../../model/tenant-pattern.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readWholeWrite, type WholeWrite } from '../../../storage/plan/whole-write.ts'
import { tenantNameOf, type Change } from '../../../storage/rows/change.ts'
import type { Access } from '../../auth/callers/caller.ts'
import type { DataRole } from '../../auth/rights/rights.ts'
import type { PlanSeam } from '../../seams/plans.ts'

/** An error names at most this many parts of a write. */
const partsMax = 10

export class UndoRights {
  readonly #database: Database
  readonly #plans: PlanSeam
  readonly #access: Access
  readonly #tenant: string | undefined

  /** @param tenant selects the changes of this tenant and its descendants */
  constructor (database: Database, plans: PlanSeam, access: Access, tenant: string | undefined) {
    this.#database = database
    this.#plans = plans
    this.#access = access
    this.#tenant = tenant
  }

  /** Reads the selected changes of the write that contains a revision. No error reveals a hidden tenant. */
  readWrite (revision: number): Promise<WholeWrite> {
    if (this.#tenant !== undefined) this.#access.assert('read', this.#tenant)
    return readWholeWrite(this.#database, revision, (change) => {
      if (!this.#selects(change)) return false
      if (!this.#access.seesChange(change)) this.#access.assert('read', undefined)
      return true
    })
  }

  /** A deleted tenant keeps the name that it has in the change. */
  #selects (change: Change): boolean {
    if (this.#tenant === undefined) return true
    const { catalog } = this.#database
    const { tenants } = change.scope
    if (tenants.includes(catalog.tenantByName(this.#tenant)?.id ?? 0)) return true
    return catalog.tenantById(tenants.at(-1) ?? 0) === null && isWithin(tenantNameOf(change) ?? '', this.#tenant)
  }

  /** Returns the proposal or the rollout that has made a write. */
  recordOf ({ revision }: WholeWrite): ProposalRecord | undefined {
    return [...this.#database.proposals.byId.values()].find((each) => writeOf(each)?.revision === revision)
  }

  /** Returns the role for a direct undo. Any other than `write` permits only a return to earlier values. */
  async roleFor (record: ProposalRecord | undefined): Promise<DataRole> {
    if (record === undefined) return 'write'
    if (this.#tenant !== undefined) return this.#directRoleOn(this.#tenant, record) ?? 'write'
    return await this.#plans.undoRole(this.#access, record)
  }

  #directRoleOn (tenant: string, record: ProposalRecord | undefined): DataRole | undefined {
    const roles: DataRole[] = record?.needsApproval === true ? ['write', 'propose', 'approve'] : ['write']
    return roles.find((role) => this.#access.can(role, tenant))
  }

  /** Returns true for the tenant of a part, if the caller lacks the role on its parent that a deletion needs. */
  keeps (tenant: string, role: DataRole): boolean {
    return tenant === this.#tenant && !this.#access.can(role, parentOf(tenant) || '*')
  }

  /** Returns the alternatives to the whole undo. Names only tenants that it can read, or inherits from. */
  async adviceFor (revision: number, mayPropose: boolean): Promise<Omit<UndoAdvice, 'revision'>> {
    if (this.#tenant !== undefined) return {}
    const write = await readWholeWrite(this.#database, revision, () => true).catch((error: unknown) => {
      if (error instanceof Problem) return null
      throw error
    })
    if (write === null) return {}
    const record = this.recordOf(write)
    const direct = this.#partsOf(write, (tenant) => this.#directRoleOn(tenant, record) !== undefined)
    const proposed = mayPropose ? [] : this.#partsOf(write, (tenant) => this.#access.can('propose', tenant))
    const ancestor = this.#sharingAncestorIn(write)
    return {
      ...direct.length > 0 ? { parts: direct } : proposed.length > 0 && { parts: proposed, needsProposal: true },
      ...ancestor !== undefined && { ancestor },
    }
  }

  /** Returns the highest permitted tenants that contain changes of the write. */
  #partsOf ({ scopes }: WholeWrite, isPermitted: (tenant: string) => boolean): string[] {
    const paths = new Map(scopes.filter(({ type, key }) => type !== 'put' || key !== null).map(({ tenants }) => [tenants.at(-1), tenants]))
    const parts = new Set<string>()
    for (const path of paths.values()) {
      const names = path.flatMap((id) => this.#database.catalog.tenantById(id)?.name ?? [])
      const part = names.find((name) => this.#access.can('read', name) && isPermitted(name))
      if (part !== undefined && parts.add(part).size === partsMax) break
    }
    return [...parts]
  }

  #sharingAncestorIn ({ scopes }: WholeWrite): string | undefined {
    const { grant } = this.#access
    const own = [...grant.write, ...grant.propose ?? []]
    const collections = new Set(scopes.filter(({ key }) => key !== null).map(({ collection }) => collection))
    for (const id of new Set(scopes.map(({ tenants }) => tenants.at(-1) ?? 0))) {
      const tenant = this.#database.catalog.tenantById(id)
      if (tenant === null || this.#access.can('propose', tenant.name)) continue
      const isShared = [...tenant.collections.values()].some((row) => row.shared === true && collections.has(row.id))
      if (isShared && this.#readsBelow(tenant.name, own)) return tenant.name
    }
    return undefined
  }

  /** A pattern with a star for this ancestor does not reveal its name. */
  #readsBelow (ancestor: string, own: readonly string[]): boolean {
    return own.some((pattern) => patternIsBelow(pattern, ancestor)) &&
      (this.#access.can('read', ancestor) || this.#access.grant.read.some((pattern) => isWithin(pattern, ancestor)))
  }
}
