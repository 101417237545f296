import { isDecimal, parentOf } from '../../model/names.ts'
import type { Operation } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'
import type { Access } from '../auth/callers/caller.ts'

/** The checks of a dry run for a caller who may not make the write (docs/decisions/0076). */
export class DryRunRights {
  readonly #access: Access
  readonly #database: Database

  constructor (access: Access, database: Database) {
    this.#access = access
    this.#database = database
  }

  canWrite ({ type, tenant = '' }: Operation): boolean {
    const name = this.#nameOf(tenant)
    if (!type.startsWith('tenant-')) return this.#access.can('write', name)
    const parent = parentOf(name)
    return parent === '' ? this.#access.writesAll : this.#access.can('write', parent)
  }

  /** @throws Problem FORBIDDEN, UNAUTHENTICATED */
  assertReads ({ type, tenant = '' }: Operation, pointer: string): void {
    // The outcome of a creation reveals whether the parent exists.
    const parent = type === 'tenant-create' && !isDecimal(tenant) ? parentOf(tenant) : ''
    this.#access.assert('read', parent || tenant, pointer)
  }

  /**
   * Depends only on the rights, because a reader may not know whether a hook or a hidden schema
   * exists.
   */
  skippedChecks (operations: readonly Operation[]): string[] {
    const hasHiddenAncestors = operations.some(({ tenant = '' }) => {
      const topLevelTenant = this.#nameOf(tenant).split('/', 1)[0]!
      return !this.#access.can('read', topLevelTenant)
    })
    const skipped = ['validation hooks', 'quotas']
    if (hasHiddenAncestors) skipped.push('schemas of ancestors that the caller cannot read')
    return skipped
  }

  #nameOf (reference: string): string {
    return this.#database.catalog.tenant(reference)?.name ?? reference
  }
}
