import { patternIsBelow } from '../../../model/tenant-pattern.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'
import { previousNameOf, tenantNameOf, type Change } from '../../../storage/rows/change.ts'
import type { Rights } from '../rights/rights.ts'

/** A tenant at one revision. */
export interface TenantAtRevision {
  /** The name at that revision. */
  name: string
  /** Ids from the top level down to the tenant. */
  path: readonly number[]
}

/**
 * Decides which changes and earlier states a reader may see (docs/decisions/0024). Data is visible if the reader can
 * read the name that its tenant had at the time, or the current name of this tenant or of one of its ancestors.
 */
export class Visibility {
  readonly #rights: Rights
  readonly #catalog: () => Catalog

  constructor (rights: Rights, catalog: () => Catalog) {
    this.#rights = rights
    this.#catalog = catalog
  }

  seesTenant ({ name, path }: TenantAtRevision): boolean {
    return this.#rights.covers('read', name) || this.#isReadableNow(path)
  }

  seesChange (change: Change): boolean {
    return this.#isReadableNow(change.scope.tenants) || this.seesInFeed(change)
  }

  /** The feed of all tenants ignores current names, so that its content does not depend on when it is read. */
  seesInFeed (change: Change): boolean {
    return !this.isAccessChange(change) && this.#rights.covers('read', tenantNameOf(change) ?? '')
  }

  /** Returns true for a rename that shows or hides tenants. */
  isAccessChange (change: Change): boolean {
    if (change.scope.type !== 'tenant-rename') return false
    const rights = this.#rights
    const [before, after] = [previousNameOf(change), tenantNameOf(change)!]
    if (before === after) return false
    const [wasVisible, isVisible] = [rights.covers('read', before), rights.covers('read', after)]
    if (wasVisible || isVisible) return !(wasVisible && isVisible)
    // A rename also changes the names of child tenants, and the reader may have rights on a child tenant.
    return [...rights.tenants('read')].some((name) => patternIsBelow(name, before) || patternIsBelow(name, after))
  }

  #isReadableNow (path: readonly number[]): boolean {
    const catalog = this.#catalog()
    return path.some((id) => {
      const tenant = catalog.tenantById(id)
      return tenant !== null && this.#rights.covers('read', tenant.name)
    })
  }
}
