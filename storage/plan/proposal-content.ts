import { decodeCollectionUpdate, encodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import { proposalLimits as limits, type ProposalContent, type ProposedChange } from '../../model/proposal-record.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Compare, ExpectedCollection, Operation, WriteDraft } from '../../model/types.ts'
import { expectedCollection, type Catalog, type CollectionRow, type TenantNode } from '../rows/catalog.ts'
import { readNewestEffectiveValue, sourcesOf, type CachedDatabase } from '../read/inheritance.ts'
import { currentValues } from '../read/values.ts'

type Write = Pick<WriteDraft, 'then' | 'expectedTenantNames' | 'expectedCollections' | 'skipsSchemas'>

/** Number of keys to load together. */
const chunkSize = 64

/**
 * Returns the content of a proposal for a write: each change with the value that it replaces, and the conditions under
 * which these values are still the current ones. Recursive deletions become one change for each deleted item, so that
 * an approval deletes nothing that it has not shown.
 *
 * @param write refers to tenants by name
 * @throws Problem INVALID_FIELD, PROPOSAL_TOO_LARGE
 */
export async function planProposalContent (database: CachedDatabase, write: Write): Promise<ProposalContent> {
  const planner = new Planner(database, write)
  for (const operation of write.then) await planner.add(operation)
  await planner.readValues()
  return planner.content
}

class Planner {
  readonly #database: CachedDatabase
  readonly #skipsSchemas: boolean
  readonly #changes: ProposedChange[] = []
  readonly #compare: Compare[] = []
  /** By id. */
  readonly #tenantNames = new Map<string, string | null>()
  readonly #collections: ExpectedCollection[]
  readonly #slices = new Slices()
  #bytes = 0

  constructor (
    database: CachedDatabase, { then, expectedTenantNames = [], expectedCollections = [], skipsSchemas }: Write
  ) {
    this.#database = database
    this.#skipsSchemas = skipsSchemas === true
    this.#collections = [...expectedCollections]
    // The caller has the rights for these names. They can pass to other tenants during the first read.
    for (const tenant of new Set(then.map(({ tenant }) => tenant!))) {
      this.#expectName(nearestTenant(database.catalog, tenant))
    }
    for (const { id, name } of expectedTenantNames) this.#tenantNames.set(id, name)
  }

  get content (): ProposalContent {
    return {
      changes: this.#changes,
      compare: this.#compare,
      expectedTenantNames: [...this.#tenantNames].map(([id, name]) => ({ id, name })),
      expectedCollections: this.#collections,
      ...this.#skipsSchemas && { skipsSchemas: true },
    }
  }

  async add ({ data, message, recursive, ...operation }: Operation): Promise<void> {
    if (this.#slices.isOver) await this.#slices.next()
    const change: ProposedChange = { ...operation, tenant: operation.tenant!, ...data && { data: data.toString() } }
    if (change.lease !== undefined) throw unsupported('a key with a lease, which can end before the approval')
    if (change.type === 'tenant-rename') throw unsupported('a rename')
    const tenant = this.#database.catalog.tenantByName(change.tenant)
    const row = tenant?.collections.get(change.collection ?? '')
    if (recursive === true && tenant !== null) await this.#deleteContent(tenant, row)
    if (row !== undefined && (change.type === 'collection-update' || change.type === 'collection-delete')) {
      this.#collections.push(expectedCollection(change.tenant, row))
      change.before = data === undefined ? describe(row) : replacedBy(data, row)
    }
    this.#changes.push(change)
    if (this.#changes.length > limits.changes) throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${limits.changes} changes` })
    this.#count(change.data, change.before)
  }

  /** @param row undefined selects the collections and the children of the tenant */
  async #deleteContent (top: TenantNode, row: CollectionRow | undefined): Promise<void> {
    const { name: tenant } = top
    this.#expectName(top)
    if (row !== undefined) {
      for await (const { key } of currentValues(this.#database.store, { tenant: top.id, collection: row.id })) {
        await this.add({ type: 'delete', tenant, collection: row.name, key })
      }
      return
    }
    const children = [...top.children.values()].map(({ name }) => name)
    for (const collection of [...top.collections.keys()]) await this.add({ type: 'collection-delete', tenant, collection, recursive: true })
    for (const child of children) await this.add({ type: 'tenant-delete', tenant: child, recursive: true })
  }

  async readValues (): Promise<void> {
    const keyed = this.#changes.filter(({ key }) => key !== undefined)
    for (let at = 0; at < keyed.length; at += chunkSize) {
      if (this.#slices.isOver) await this.#slices.next()
      this.#compare.push(...await Promise.all(keyed.slice(at, at + chunkSize).map((change) => this.#readValue(change))))
    }
  }

  async #readValue (change: ProposedChange): Promise<Compare> {
    const { catalog } = this.#database
    const place = { tenant: change.tenant, collection: change.collection!, key: change.key! }
    const tenant = catalog.tenantByName(place.tenant)
    const sources = tenant === null ? [] : sourcesOf(catalog, tenant, place.collection)
    const current = await readNewestEffectiveValue(this.#database, sources, place.key)
    const isOwn = current?.from === place.tenant
    let inherited = isOwn ? null : current
    if (isOwn && change.type === 'delete') inherited = await readNewestEffectiveValue(this.#database, sources.slice(1), place.key)
    if (isOwn) change.before = current.data.toString()
    if (inherited !== null) {
      Object.assign(change, { inherited: inherited.data.toString(), inheritedFrom: inherited.from })
    }
    this.#count(change.before, change.inherited)
    return { ...place, revision: current?.revision ?? 0 }
  }

  #expectName (tenant: TenantNode | null): void {
    if (tenant !== null && !this.#tenantNames.has(String(tenant.id))) {
      this.#tenantNames.set(String(tenant.id), tenant.name)
    }
  }

  /** Stops early. The caller checks the exact size. */
  #count (...texts: Array<string | undefined>): void {
    for (const text of texts) this.#bytes += text?.length ?? 0
    if (this.#bytes > limits.contentBytes) throw contentTooLarge()
  }
}

export function contentTooLarge (): Problem {
  return new Problem('PROPOSAL_TOO_LARGE', { limit: `${limits.contentBytes / 1024 / 1024} MiB of names, old values and new values` })
}

function unsupported (what: string): Problem {
  return new Problem('INVALID_FIELD', { field: 'body', reason: `cannot be proposed or staged, because it contains ${what}` })
}

/** Returns the tenant, or its nearest ancestor if the write creates the tenant. */
function nearestTenant (catalog: Catalog, name: string): TenantNode | null {
  const end = name.lastIndexOf('/')
  return catalog.tenantByName(name) ?? (end === -1 ? null : nearestTenant(catalog, name.slice(0, end)))
}

/** Returns the update that would take back an update of a collection. */
function replacedBy (data: Buffer, row: CollectionRow): string {
  const update = decodeCollectionUpdate(data)
  if ('shared' in update) return encodeCollectionUpdate({ shared: row.shared === true }).toString()
  const { pattern } = update
  const schema = row.schemas?.find((each) => each.pattern === pattern)?.text ?? null
  return encodeCollectionUpdate({ pattern, schema }).toString()
}

function describe ({ shared, schemas = [] }: CollectionRow): string {
  const members = schemas.map(({ pattern, text }) => `${JSON.stringify(pattern)}:${text}`)
  return `{"shared":${shared === true},"schemas":{${members.join()}}}`
}
