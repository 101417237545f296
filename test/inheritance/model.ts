import assert from 'node:assert/strict'

interface Expiry {
  ttlSeconds?: number
  expiresAt?: string
  previousJson?: string
}

export function expiryOf ({ ttlSeconds, expiresAt, previousJson }: Expiry): Expiry {
  return JSON.parse(JSON.stringify({ ttlSeconds, expiresAt, previousJson })) as Expiry
}

/** A change as the feed returns it. */
export interface FeedChange extends Expiry {
  revision: number
  timestamp: string
  type: string
  tenant: string
  collection?: string
  key?: string
  from?: string
  valueRevision?: number
  writeEnd?: number
  expired?: true
  tags?: string[]
  data?: any
}

interface Collection {
  shared: boolean
  values: Map<string, Expiry & { revision: number, data: unknown }>
}

interface Tenant {
  id: number
  name: string
  ring: boolean
  collections: Map<string, Collection>
}

export interface Entry extends Expiry {
  collection: string
  key: string
  from: string
  overrides?: string
  revision: number
  data: unknown
}

export interface Effective {
  tenant: string
  collections: string[]
  entries: Entry[]
}

/** Keeps the whole state of every revision, and resolves inheritance by brute force. */
export class Model {
  /** The change with revision N is at index N - 1. */
  readonly changes: FeedChange[] = []
  readonly #states: Tenant[][] = [[]]
  readonly #resolved = new Map<string, Effective | null>()

  get revision (): number {
    return this.changes.length
  }

  tenants (revision = this.revision): Tenant[] {
    return this.#states[revision]!
  }

  add (change: FeedChange): void {
    const { revision, type, tenant: name, collection = '', key, data } = change
    let state = structuredClone(this.tenants())
    const collections = state.find((tenant) => tenant.name === name)?.collections
    if (type === 'tenant-create') state.push({ id: revision, name, ring: data.ring === true, collections: new Map() })
    if (type === 'tenant-delete') state = state.filter((tenant) => tenant.name !== name)
    if (type === 'tenant-rename') {
      for (const tenant of state) {
        if (isWithin(tenant.name, data.previous)) tenant.name = name + tenant.name.slice(data.previous.length)
      }
    }
    if (type === 'collection-create') collections!.set(collection, { shared: false, values: new Map() })
    if (type === 'collection-delete') collections!.delete(collection)
    if (type === 'collection-update') collections!.get(collection)!.shared = data.shared
    if (key !== undefined) assertPrevious(change, collections!.get(collection)!.values.get(key))
    if (type === 'put' && key !== undefined) collections!.get(collection)!.values.set(key, { revision, ...expiryOf(change), data })
    if (type === 'delete') collections!.get(collection)!.values.delete(key!)
    this.changes.push(change)
    this.#states.push(state)
  }

  /** Returns the collections and values of a tenant, or null if it does not exist at the revision. */
  effective (id: number, revision = this.revision): Effective | null {
    const name = `${id} ${revision}`
    if (!this.#resolved.has(name)) this.#resolved.set(name, this.#resolve(id, revision))
    return this.#resolved.get(name)!
  }

  #resolve (id: number, revision: number): Effective | null {
    const tenant = this.tenants(revision).find((each) => each.id === id)
    if (tenant === undefined) return null
    const entries = new Map<string, Entry>()
    const sources = this.#sources(id, revision)
    for (const { from, collection, values } of sources) {
      for (const [key, value] of values) {
        const overrides = entries.get(`${collection} ${key}`)?.from
        entries.set(`${collection} ${key}`, { collection, key, from, ...(overrides !== undefined && { overrides }), ...value })
      }
    }
    return {
      tenant: tenant.name,
      collections: [...new Set(sources.map(({ collection }) => collection))].sort(),
      entries: [...entries.keys()].sort().map((name) => entries.get(name)!),
    }
  }

  /** Returns true if a reader of the tenant may have to start over because of the write with this revision. */
  changesInheritance (id: number, revision: number, only: string | undefined): boolean {
    const isSelected = ({ collection }: { collection: string }): boolean => collection === (only ?? collection)
    return this.#writeOf(revision).some(({ revision: at, type, collection }) => {
      // A ring gets a new collection of its parent without a restart.
      if (this.effective(id, at) === null || type === 'collection-create') return false
      const [before, after] = [at - 1, at].map((each) => this.#sources(id, each).filter(isSelected))
      const inherited = (sources: typeof before): string => (
        sources!.filter(({ tenant }) => tenant !== id).map((source) => `${source.tenant} ${source.collection}`).join())
      const uncovers = type === 'collection-delete' && after!.length < before!.length &&
        after!.some((source) => source.collection === collection)
      return uncovers || inherited(before) !== inherited(after)
    })
  }

  writeEnd (revision: number): number {
    return this.changes[revision - 1]?.writeEnd ?? revision
  }

  #writeOf (revision: number): FeedChange[] {
    const end = this.writeEnd(revision)
    return this.changes.slice(this.changes.findIndex((change) => (change.writeEnd ?? change.revision) === end), end)
  }

  /** Returns the collections that a tenant can read, from the top level down. */
  #sources (id: number, revision: number): Array<Collection & { tenant: number, from: string, collection: string }> {
    const state = this.tenants(revision)
    const name = state.find((tenant) => tenant.id === id)?.name ?? ''
    const lineage = state.filter((tenant) => isWithin(name, tenant.name)).sort((a, b) => a.name.length - b.name.length)
    const seesAllOf = (tenant: number): boolean => (
      lineage.slice(lineage.findIndex((each) => each.id === tenant) + 1).every(({ ring }) => ring))
    return lineage
      .flatMap((tenant) => [...tenant.collections].sort(([a], [b]) => a < b ? -1 : 1)
        .map(([collection, row]) => ({ ...row, tenant: tenant.id, from: tenant.name, collection })))
      .filter(({ tenant, shared }) => shared || seesAllOf(tenant))
  }
}

/** Each put with a TTL in these tests keeps the permanent value, except those of a revert, which have no tags. */
function assertPrevious (change: FeedChange, before: Expiry & { data: unknown } | undefined): void {
  const permanent = before?.ttlSeconds === undefined ? JSON.stringify(before?.data) : before.previousJson
  if (change.expired === true) assert.equal(JSON.stringify(change.data), before!.previousJson)
  if (change.ttlSeconds !== undefined && change.tags !== undefined) assert.equal(change.previousJson, permanent)
}

function isWithin (name: string, ancestor: string): boolean {
  return name === ancestor || name.startsWith(`${ancestor}/`)
}
