import { isWithin } from '../../../../model/names.ts'
import { authorText } from '../../../../presentation/author-text.ts'
import type { ProtectionList, ShownFreeze } from '../../../../presentation/protection.ts'
import type { Tenant } from '../../../../presentation/responses.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'
import type { Notice } from './notice.ts'
import { hasDescendants, type Watched } from './watched.ts'

export type KnownFreeze = Pick<ShownFreeze, 'tenant' | 'createdAt'>

/** Reports the start and the end of each freeze that applies to a place. */
export class FreezeWatch {
  known: KnownFreeze[]
  readonly #watched: Watched

  constructor (watched: Watched, known: KnownFreeze[] = []) {
    this.#watched = watched
    this.known = known
  }

  async * poll (): AsyncGenerator<Notice> {
    const freezes = await this.#read()
    if (freezes === null) return
    // A renamed tenant keeps its freeze.
    this.known = this.known.map((known) => {
      const same = freezes.filter(({ createdAt }) => createdAt === known.createdAt)
      const isRenamed = same.length === 1 && !this.known.some(({ tenant }) => tenant === same[0]!.tenant)
      return isRenamed ? { ...known, tenant: same[0]!.tenant } : known
    })
    for (const freeze of freezes) {
      const { tenant, createdAt } = freeze
      if (this.known.some((known) => known.tenant === tenant && known.createdAt === createdAt)) continue
      this.known = [...this.known.filter((known) => known.tenant !== tenant), { tenant, createdAt }]
      yield frozenNotice(freeze)
    }
    for (const ended of this.known.filter((known) => !freezes.some(({ tenant }) => tenant === known.tenant))) {
      this.known = this.known.filter((known) => known !== ended)
      yield unfrozenNotice(ended, freezes.find(({ tenant }) => isWithin(ended.tenant, tenant)))
    }
  }

  /** Returns null before cluster version 4. */
  async #read (): Promise<ShownFreeze[] | null> {
    const { read, tenantId } = this.#watched
    const list = await read('/protections').catch(nullIfRefused)
    if (list === null) return null
    const { freezes } = JSON.parse(list.toString()) as ProtectionList
    if (freezes.length === 0) return []
    const own = await read(tenantPath(tenantId)).catch(nullIfRefused)
    if (own === null) return null
    const { name } = JSON.parse(own.toString()) as Tenant
    return freezes.filter(({ tenant }) => (
      isWithin(name, tenant) || (hasDescendants(this.#watched) && isWithin(tenant, name))))
  }
}

const withoutChanges = { page: 'changes', changes: [], changeCount: 0 }

function frozenNotice (freeze: ShownFreeze): Notice {
  const { tenant, createdAt, reason, identity, root } = freeze
  return {
    ...withoutChanges,
    type: 'frozen',
    id: `frozen-${createdAt}-${tenant}`,
    timestamp: createdAt,
    lines: [`${tenant} was frozen${identity === undefined ? '' : ` by ${authorText(identity, freeze)}`}`, `Reason: ${reason}`],
    fields: { tenants: [tenant], identity, root, reason },
  }
}

function unfrozenNotice ({ tenant, createdAt }: KnownFreeze, above: ShownFreeze | undefined): Notice {
  return {
    ...withoutChanges,
    type: 'unfrozen',
    id: `unfrozen-${createdAt}-${tenant}`,
    timestamp: new Date().toISOString(),
    lines: [`The freeze of ${tenant} has ended${above === undefined ? '' : `, but ${above.tenant} is still frozen`}`],
    fields: { tenants: [tenant] },
  }
}
