import { parentOf } from '../../model/names.ts'
import type { Freeze, GuardedTenant, Protection } from '../../model/protection.ts'
import type { Settings } from '../../model/types.ts'
import type { Catalog, TenantNode } from './catalog.ts'

type Lists = Pick<Settings, 'protections' | 'freezes'>

/** Returns the tenant of a protection or a freeze, or null while there is none. */
export function holderOf (catalog: Catalog, { tenant, path }: GuardedTenant): TenantNode | null {
  return catalog.tenantById(path.at(-1)!) ?? catalog.tenantByName(tenant)
}

/** Returns an entry with the current name and path of its tenant. */
export function asOfNow<Entry extends GuardedTenant> (catalog: Catalog, entry: Entry): Entry {
  const holder = holderOf(catalog, entry)
  return holder === null ? entry : { ...entry, tenant: holder.name, path: holder.path }
}

/** Returns true if an entry has passed to a new tenant, whose id it does not know yet. */
export function isHeldByName (catalog: Catalog, entry: GuardedTenant): boolean {
  const holder = holderOf(catalog, entry)
  return holder !== null && holder.id !== entry.path.at(-1)
}

/** Before cluster version 5, the freeze of a deleted tenant ends at the next change of the lists. */
export function freezesOf (catalog: Catalog, { freezes = [] }: Lists, clusterVersion: number): Freeze[] {
  return clusterVersion >= 5 ? freezes : freezes.filter((entry) => holderOf(catalog, entry) !== null)
}

class Index<Entry extends GuardedTenant> {
  readonly #byId: Map<number, Entry>
  readonly #byName: Map<string, Entry>

  constructor (entries: readonly Entry[]) {
    this.#byId = new Map(entries.map((entry) => [entry.path.at(-1)!, entry]))
    this.#byName = new Map(entries.map((entry) => [entry.tenant, entry]))
  }

  /** Returns the entry of a tenant, or else that of its nearest ancestor. */
  nearest (catalog: Catalog, tenant: TenantNode): Entry | undefined {
    for (let node: TenantNode | null = tenant; node !== null; node = catalog.tenantById(node.parent)) {
      const entry = this.#byId.get(node.id) ?? this.#byName.get(node.name)
      if (entry !== undefined && holderOf(catalog, entry) === node) return entry
    }
    return undefined
  }
}

const cache = new WeakMap<Lists, Guards | null>()

/** Finds the protections and the freezes of a tenant. */
export class Guards {
  readonly protections: Index<Protection>
  readonly freezes: Index<Freeze>
  readonly #entries: GuardedTenant[]
  /** By the id and by the name of a tenant: the positions of the entries below it. */
  readonly #below = new Map<number | string, number[]>()
  /** The names of the collections that any protection exempts. */
  readonly exempt: ReadonlySet<string>

  /** Returns null if there are none. Each change of the settings creates a new object, so the result can be cached. */
  static of (lists: Lists): Guards | null {
    let guards = cache.get(lists)
    if (guards === undefined) {
      const { protections = [], freezes = [] } = lists
      guards = protections.length + freezes.length === 0 ? null : new Guards(protections, freezes)
      cache.set(lists, guards)
    }
    return guards
  }

  private constructor (protections: Protection[], freezes: Freeze[]) {
    this.protections = new Index(protections)
    this.freezes = new Index(freezes)
    this.#entries = [...protections, ...freezes]
    this.exempt = new Set(protections.flatMap(({ exempt }) => exempt))
    for (const [at, { tenant, path }] of this.#entries.entries()) {
      for (const id of path.slice(0, -1)) this.#addBelow(id, at)
      for (let name = parentOf(tenant); name !== ''; name = parentOf(name)) this.#addBelow(name, at)
    }
  }

  #addBelow (ancestor: number | string, position: number): void {
    const positions = this.#below.get(ancestor) ?? []
    positions.push(position)
    this.#below.set(ancestor, positions)
  }

  /** Returns false if no change in a tenant can reach an entry. */
  concerns (catalog: Catalog, tenant: TenantNode): boolean {
    if (this.#below.has(tenant.id) || this.#below.has(tenant.name)) return true
    return (this.protections.nearest(catalog, tenant) ?? this.freezes.nearest(catalog, tenant)) !== undefined
  }

  /** Returns true if the protection or the freeze that applies to a tenant belongs to one of these tenants. */
  isUnder (catalog: Catalog, id: number, holders: ReadonlySet<number>): boolean {
    const tenant = catalog.tenantById(id)
    if (tenant === null) return false
    const entries = [this.protections.nearest(catalog, tenant), this.freezes.nearest(catalog, tenant)]
    return entries.some((entry) => entry !== undefined && holders.has(holderOf(catalog, entry)!.id))
  }

  /** Returns the descendants of a tenant that have an entry of their own, in the order of the entries. */
  holdersBelow (catalog: Catalog, { id, name, path: { length } }: TenantNode): TenantNode[] {
    const positions = [...this.#below.get(id) ?? [], ...this.#below.get(name) ?? []].sort((a, b) => a - b)
    const holders = positions.flatMap((at) => holderOf(catalog, this.#entries[at]!) ?? [])
    return [...new Set(holders.filter(({ path }) => path.length > length && path[length - 1] === id))]
  }
}
