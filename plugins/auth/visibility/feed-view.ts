import type { Catalog } from '../../../storage/rows/catalog.ts'
import type { Change } from '../../../storage/rows/change.ts'
import { Problem } from '../../../model/problem.ts'
import type { Rights } from '../rights/rights.ts'
import { Visibility } from './visibility.ts'

/** The part of the change feed that one reader can see. */
export interface View {
  /** Returns true if the reader can see a change. Null if the reader can see all requested changes. */
  isVisible: ((change: Change) => boolean) | null
  /**
   * Returns true if the change renames a tenant and thereby shows or hides tenants for the reader. The reader must then
   * load all data again: the feed does not repeat the earlier data of a tenant that becomes visible, and contains no
   * deletions for a tenant that becomes hidden. If the request names a tenant, returns true for each hidden change
   * of this tenant. Null if renames cannot affect the reader.
   */
  isAccessChange: ((change: Change) => boolean) | null
  /**
   * Returns a problem if the rights of the reader have changed, its credentials have ended, or the requested tenant is
   * hidden. If this function returns a problem, the reader must stop. Call this function before you send data after a
   * wait, and after each change of rights or tenants.
   */
  revokedProblem: () => Problem | null
  /**
   * Returns true if an instance has got its identity after the start of its stream. A stream belongs to the reports of
   * an instance only if both have the same identity.
   */
  mustReopen?: () => boolean
  /** Returns the error for a reader whose visible tenants have changed at this revision. */
  accessChangeProblem: (revision: number) => Problem
}

export interface FeedViewOptions {
  identity: string | null
  rights: Rights
  catalog: () => Catalog
  /** Id of the requested tenant, which the reader can see. Null if the request is for all tenants. */
  tenant: number | null
  /** Returns null if the credentials are valid, and the rights are unchanged since the request started. */
  callerProblem: () => Problem | null
}

/** Applies `Visibility` to a feed, with the rights that the reader had at the start of the request. */
export class FeedView implements View {
  readonly isVisible: View['isVisible'] = null
  readonly isAccessChange: View['isAccessChange'] = null
  readonly #options: FeedViewOptions

  constructor (options: FeedViewOptions) {
    const { rights, catalog, tenant } = options
    this.#options = options
    if (rights.coversAll('read')) return
    const visibility = new Visibility(rights, catalog)
    if (tenant === null) {
      this.isVisible = (change) => visibility.seesInFeed(change)
      this.isAccessChange = (change) => visibility.isAccessChange(change)
    } else {
      // One batch can rename and delete the tenant. `revokedProblem` then never sees the hidden name.
      this.isAccessChange = (change) => !visibility.seesChange(change)
    }
  }

  revokedProblem (): Problem | null {
    const { identity, rights, catalog, tenant, callerProblem } = this.#options
    const requested = tenant === null ? null : catalog().tenantById(tenant)
    const isHidden = requested !== null && !rights.covers('read', requested.name)
    return isHidden ? new Problem('RIGHTS_CHANGED', { identity }) : callerProblem()
  }

  accessChangeProblem (revision: number): Problem {
    return new Problem('RIGHTS_CHANGED', { identity: this.#options.identity, revision })
  }
}
