/** A change as the feed returns it. */
export interface FeedChange {
  revision: number
  timestamp: string
  type: string
  tenant?: string
  collection?: string
  key?: string
  data?: any
}

export interface RecordedChange extends FeedChange {
  /** Ids of the tenant and its ancestors. */
  path: string[]
}

interface Grant {
  read: readonly string[]
  write: readonly string[]
}

interface Tenant {
  name: string
  path: string[]
  collections: Map<string, Map<string, unknown>>
  /** Names of the collections that the descendants inherit. */
  shared: Set<string>
  isRing: boolean
  /** The secrets that the tenant has ever inherited. They are part of its history, which a rename reveals. */
  inherited: Set<string>
}

/** Returns the secrets in a text. A secret is a unique word such as `value~17`. */
export function secretsIn (text: string): string[] {
  return text.match(/[a-z]+~[0-9]+/g) ?? []
}

export function covers (grants: readonly string[], name: string | undefined): boolean {
  return grants.some((grant) => grant === '*' || name === grant || name?.startsWith(`${grant}/`) === true)
}

/** Computes from the complete feed what a reader may know, by the rules in docs/operating/access.md. */
export class Knowledge {
  readonly changes: RecordedChange[] = []
  /** The existing tenants by id. */
  readonly tenants = new Map<string, Tenant>()
  /** For each name, the secrets that a tenant contained while it had this name. */
  readonly #contents = new Map<string, Set<string>>()
  readonly #cache = new Map<Grant, Set<string>>()

  add (change: FeedChange): void {
    this.#cache.clear()
    const { type, tenant: name = '', collection = '', key, data } = change
    if (type === 'tenant-create') {
      const parent = this.tenant(name.split('/').slice(0, -1).join('/'))
      const path = [...parent?.path ?? [], data.id]
      this.tenants.set(data.id, {
        name, path, collections: new Map(), shared: new Set(), isRing: data.ring === true, inherited: new Set(),
      })
    }
    if (type === 'tenant-rename') {
      for (const tenant of this.tenants.values()) {
        if (tenant.path.includes(data.id)) tenant.name = name + tenant.name.slice(data.previous.length)
      }
    }
    const tenant = this.tenant(name)
    this.changes.push({ ...change, path: tenant?.path ?? [] })
    if (type === 'tenant-delete') this.tenants.delete(tenant!.path.at(-1)!)
    if (type === 'collection-create') tenant!.collections.set(collection, new Map())
    if (type === 'collection-delete') tenant!.collections.delete(collection)
    const endsSharing = type === 'collection-delete' || (type === 'collection-update' && data.shared === false)
    if (endsSharing) tenant!.shared.delete(collection)
    if (type === 'collection-update' && data.shared === true) tenant!.shared.add(collection)
    if (type === 'put' && key !== undefined) tenant!.collections.get(collection)!.set(key, data)
    if (type === 'delete') tenant!.collections.get(collection)!.delete(key!)
    for (const { name, path, collections, inherited: ever } of this.tenants.values()) {
      const inherited = path.map((id) => this.tenants.get(id)!).flatMap((ancestor, at, line) => {
        const seesAll = line.slice(at + 1).every(({ isRing }) => isRing)
        return [...ancestor.collections].filter(([collection]) => seesAll || ancestor.shared.has(collection))
      })
      for (const secret of secretsIn(JSON.stringify(inherited.map(([collection, keys]) => [collection, [...keys]])))) {
        ever.add(secret)
      }
      const readable = [...collections, ...inherited]
      const content = JSON.stringify([name, readable.map(([collection, keys]) => [collection, [...keys]])])
      this.#contents.set(name, new Set([...this.#contents.get(name) ?? [], ...secretsIn(content)]))
    }
  }

  tenant (nameOrId: string): Tenant | undefined {
    return this.tenants.get(nameOrId) ?? [...this.tenants.values()].find(({ name }) => name === nameOrId)
  }

  maySee (read: readonly string[], { type, tenant, path, data }: RecordedChange): boolean {
    if (path.some((id) => covers(read, this.tenants.get(id)?.name))) return true
    return covers(read, tenant) && (type !== 'tenant-rename' || covers(read, data.previous))
  }

  secretsOf (grant: Grant): Set<string> {
    const { read, write } = grant
    const secrets = this.#cache.get(grant) ?? new Set([
      ...this.changes.flatMap((change) => this.maySee(read, change) ? secretsIn(JSON.stringify(change)) : []),
      ...[...this.#contents].flatMap(([name, secrets]) => covers(read, name) ? [...secrets] : []),
      ...[...this.tenants.values()].flatMap(({ name, inherited }) => covers(read, name) ? [...inherited] : []),
      ...[...this.tenants.values()].flatMap(({ name }) => covers(write, name) ? secretsIn(name) : []),
    ])
    this.#cache.set(grant, secrets)
    return secrets
  }
}
