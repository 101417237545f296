import type { CollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import { isDecimal } from '../../model/names.ts'
import type {
  CollectionIds, Compare, ExpectedCollection, ExpectedTenantName, Operation, Tenant,
} from '../../model/types.ts'

/** The stored form of a tenant. The full name also contains the segments of all ancestors. */
export interface TenantRow {
  id: number
  /** 0 for a top-level tenant. */
  parent: number
  /** The last segment of the name. */
  segment: string
  revision: number
  /** Revision of the newest deletion or event that was trimmed from the feed of this tenant. 0 if there is none. */
  trimmedRevision: number
  /** The tenant inherits everything that its parent sees. Never changes, and is never set at the top level. */
  ring?: true
}

export interface CollectionRow {
  id: number
  tenant: number
  name: string
  revision: number
  /** The deleted collections that this one restores, newest first. The history of its keys continues there. */
  continues?: CollectionIds[]
  /** The descendants of the tenant inherit the keys. */
  shared?: true
  /** In the order in which they were last set. Never empty. */
  schemas?: SchemaRow[]
}

export interface SchemaRow {
  /** Selects the keys. */
  pattern: string
  /** The revision at which the schema was set. */
  revision: number
  /** The schema as JSON text. */
  text: string
}

export function idsOf ({ tenant, id }: CollectionRow): CollectionIds {
  return { tenant, collection: id }
}

/** Returns the row of a collection after a `collection-update` change with this revision. */
export function updatedCollection (before: CollectionRow, update: CollectionUpdate, revision: number): CollectionRow {
  const { shared, schemas = [], ...row } = before
  const isShared = 'shared' in update ? update.shared : shared
  const kept = schemas.filter(({ pattern }) => !('pattern' in update) || pattern !== update.pattern)
  if ('pattern' in update && update.schema !== null) kept.push({ pattern: update.pattern, revision, text: update.schema })
  return { ...row, ...(isShared === true && { shared: true }), ...(kept.length > 0 && { schemas: kept }) }
}

/** One change to the catalog: sets a row, or removes it if `row` is null. */
export type Mutation =
  { kind: 'tenant', id: number, row: TenantRow | null } |
  { kind: 'collection', tenant: number, name: string, row: CollectionRow | null }

/** The amounts in a tenant and its descendants, or in a whole catalog. */
export interface CatalogSize {
  tenantCount: number
  ringCount: number
  collectionCount: number
  schemaBytes: number
}

export function schemaBytesOf (row: CollectionRow | null): number {
  return row?.schemas?.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0) ?? 0
}

interface TenantNode extends TenantRow, CatalogSize {
  name: string
  /** Tenant ids from the top level down to this tenant. */
  path: number[]
  children: ReadonlyMap<string, TenantNode>
  collections: ReadonlyMap<string, CollectionRow>
}

/** Most tenants have no children, and an empty map needs more memory than the rest of a node. */
const none: ReadonlyMap<string, never> = new Map<string, never>()

/** All tenants and collections. They are kept in memory, because every write needs them. */
export class Catalog {
  readonly #root = nodeOf({ id: 0, parent: 0, segment: '', revision: 0, trimmedRevision: 0 })
  readonly #byId = new Map<number, TenantNode>([[0, this.#root]])
  readonly #byName = new Map<string, TenantNode>()
  #collectionIds = new Set<number>()

  /** Finds a tenant by id or name. A name never consists of digits only, so it cannot be confused with an id. */
  tenant (reference: string): TenantNode | null {
    const byName = this.#byName.get(reference)
    if (byName !== undefined) return byName
    if (!/^[1-9][0-9]{0,15}$/.test(reference)) return null
    return this.#byId.get(Number(reference)) ?? null
  }

  /** @throws Problem TENANT_NOT_FOUND, with the pointer to the reference in a request */
  existingTenant (reference: string, pointer?: string): TenantNode {
    const tenant = this.tenant(reference)
    if (tenant === null) throw new Problem('TENANT_NOT_FOUND', { tenant: reference }, { pointer })
    return tenant
  }

  /** Finds a tenant by name, but not by id. The name of a new tenant contains the name of its parent, never the id. */
  tenantByName (name: string): TenantNode | null {
    return this.#byName.get(name) ?? null
  }

  tenantById (id: number): TenantNode | null {
    return id === 0 ? null : this.#byId.get(id) ?? null
  }

  /** @param parent 0 for a top-level tenant */
  child (parent: number, segment: string): TenantNode | null {
    return this.#byId.get(parent)?.children.get(segment) ?? null
  }

  /** The top-level tenants, by name. */
  get topLevel (): ReadonlyMap<string, TenantNode> {
    return this.#root.children
  }

  collection (tenant: TenantNode, name: string): CollectionRow | null {
    return tenant.collections.get(name) ?? null
  }

  hasCollection (id: number): boolean {
    return this.#collectionIds.has(id)
  }

  /**
   * All tenants, or one tenant with its descendants. Parents come before their children, and siblings are sorted by
   * name.
   */
  * tenants (from?: TenantNode): Generator<TenantNode> {
    if (from !== undefined) yield from
    for (const child of sorted((from ?? this.#root).children)) yield * this.tenants(child)
  }

  /** Like `tenants`, but several times faster, because siblings are in any order. */
  unsortedTenants (from?: TenantNode): TenantNode[] {
    const nodes = from === undefined ? [...this.#root.children.values()] : [from]
    // The loop also visits the added nodes.
    for (const { children } of nodes) for (const child of children.values()) nodes.push(child)
    return nodes
  }

  * collections (tenant: TenantNode): Generator<CollectionRow> {
    yield * sorted(tenant.collections)
  }

  /** Returns a copy that later mutations do not change. */
  copy (): Catalog {
    const copy = new Catalog()
    copy.#copyChildren(this.#root, copy.#root)
    copy.#collectionIds = new Set(this.#collectionIds)
    return copy
  }

  #copyChildren (from: TenantNode, to: TenantNode): void {
    addSize(to, from, 1)
    for (const child of from.children.values()) {
      const node = nodeOf(child, child.name, child.path)
      for (const row of child.collections.values()) node.collections = withItem(node.collections, row.name, row)
      to.children = withItem(to.children, node.segment, node)
      this.#byId.set(node.id, node)
      this.#byName.set(node.name, node)
      this.#copyChildren(child, node)
    }
  }

  get tenantCount (): number {
    return this.#byName.size
  }

  get size (): Readonly<CatalogSize> {
    return this.#root
  }

  /** Applies a mutation and returns its inverse. */
  mutate (mutation: Mutation): Mutation {
    return mutation.kind === 'tenant'
      ? this.#setTenant(mutation.id, mutation.row)
      : this.#setCollection(mutation.tenant, mutation.name, mutation.row)
  }

  #setTenant (id: number, row: TenantRow | null): Mutation {
    const before = this.#byId.get(id)
    const inverse: Mutation = { kind: 'tenant', id, row: before === undefined ? null : rowOf(before) }
    if (before !== undefined && row?.segment === before.segment) {
      Object.assign(before, row)
      return inverse
    }
    if (before !== undefined) {
      removeItem(this.#node(before.parent).children, before.segment)
      this.#removeNames(before)
    }
    if (row === null) {
      if (before !== undefined) this.#grow(this.#node(before.parent), before, -1)
      this.#byId.delete(id)
      return inverse
    }
    const node = before === undefined ? nodeOf(row) : Object.assign(before, row)
    const parent = this.#node(row.parent)
    const existing = parent.children.get(row.segment)
    if (existing !== undefined && existing !== node) {
      throw new Error(`the catalog has two tenants of the same name: ${existing.id} and ${id}`)
    }
    node.path = parent.path.concat(id)
    parent.children = withItem(parent.children, row.segment, node)
    this.#byId.set(id, node)
    this.#addNames(node, parent)
    const ringCount = Number(row.ring === true)
    if (before === undefined) this.#grow(node, { tenantCount: 1, ringCount, collectionCount: 0, schemaBytes: 0 }, 1)
    return inverse
  }

  #setCollection (tenant: number, name: string, row: CollectionRow | null): Mutation {
    const node = this.#node(tenant)
    const before = node.collections.get(name) ?? null
    if (row === null) removeItem(node.collections, name)
    else node.collections = withItem(node.collections, name, row)
    if (before !== null) this.#collectionIds.delete(before.id)
    if (row !== null) this.#collectionIds.add(row.id)
    const collectionCount = Number(row !== null) - Number(before !== null)
    const schemaBytes = schemaBytesOf(row) - schemaBytesOf(before)
    this.#grow(node, { tenantCount: 0, ringCount: 0, collectionCount, schemaBytes }, 1)
    return { kind: 'collection', tenant, name, row: before }
  }

  /** Changes the size of a tenant and its ancestors. */
  #grow ({ path }: TenantNode, by: CatalogSize, sign: 1 | -1): void {
    addSize(this.#root, by, sign)
    for (const id of path) addSize(this.#node(id), by, sign)
  }

  #node (id: number): TenantNode {
    const node = this.#byId.get(id)
    if (node === undefined) throw new Error(`the catalog has no tenant ${id}`)
    return node
  }

  #removeNames (node: TenantNode): void {
    this.#byName.delete(node.name)
    for (const child of node.children.values()) this.#removeNames(child)
  }

  #addNames (node: TenantNode, parent: TenantNode): void {
    node.name = parent.name === '' ? node.segment : `${parent.name}/${node.segment}`
    this.#byName.set(node.name, node)
    for (const child of node.children.values()) this.#addNames(child, node)
  }
}

export type { TenantNode }

export function toTenant (node: TenantNode): Tenant {
  return { id: node.id, name: node.name, revision: node.revision, ...node.ring && { ring: true } }
}

/**
 * Returns a function that finds the names of a collection and its tenant, or null if the collection was deleted. The
 * function caches its results, so use it only while the catalog does not change.
 */
export function collectionNames (
  catalog: Catalog
): (ids: CollectionIds) => { tenant: string, collection: string } | null {
  const names = new Map<number, { tenant: string, collection: string }>()
  const known = new Set<number>()
  return ({ tenant, collection }) => {
    const node = known.has(tenant) ? null : catalog.tenantById(tenant)
    known.add(tenant)
    for (const { id, name } of node?.collections.values() ?? []) names.set(id, { tenant: node!.name, collection: name })
    return names.get(collection) ?? null
  }
}

export function rowOf ({ id, parent, segment, revision, trimmedRevision, ring }: TenantNode): TenantRow {
  const row: TenantRow = { id, parent, segment, revision, trimmedRevision }
  if (ring === true) row.ring = true
  return row
}

/** Copies the members one by one. With a spread, each node would get its own hidden class in V8. */
function nodeOf (
  { id, parent, segment, revision, trimmedRevision, ring }: TenantRow, name = '', path: number[] = []
): TenantNode {
  const node: TenantNode = {
    id,
    parent,
    segment,
    revision,
    trimmedRevision,
    name,
    path,
    children: none,
    collections: none,
    tenantCount: 0,
    ringCount: 0,
    collectionCount: 0,
    schemaBytes: 0,
  }
  if (ring === true) node.ring = true
  return node
}

function addSize (size: CatalogSize, by: CatalogSize, sign: 1 | -1): void {
  size.tenantCount += sign * by.tenantCount
  size.ringCount += sign * by.ringCount
  size.collectionCount += sign * by.collectionCount
  size.schemaBytes += sign * by.schemaBytes
}

function withItem<Value> (map: ReadonlyMap<string, Value>, name: string, value: Value): ReadonlyMap<string, Value> {
  return (map === none ? new Map<string, Value>() : map as Map<string, Value>).set(name, value)
}

function removeItem (map: ReadonlyMap<string, unknown>, name: string): void {
  (map as Map<string, unknown>).delete(name)
}

function sorted<Value> (map: ReadonlyMap<string, Value>): Value[] {
  return [...map.entries()].sort(([a], [b]) => a < b ? -1 : 1).map(([, value]) => value)
}

interface Write {
  compare: readonly Compare[]
  then: readonly Operation[]
  else?: readonly Operation[]
}

/**
 * Returns the current names of all tenants that a write references by id. A caller that checks permissions by tenant
 * name adds these names to the write. The write is then rejected if a tenant was renamed after the check.
 */
export function expectedTenantNames (
  { compare, then, else: otherwise = [] }: Write, catalog: Catalog
): ExpectedTenantName[] {
  const ids = new Set<string>()
  for (const list of [compare, then, otherwise]) {
    for (const { tenant } of list) if (tenant !== undefined && isDecimal(tenant)) ids.add(tenant)
  }
  return [...ids].map((id) => ({ id, name: catalog.tenant(id)?.name ?? null }))
}

export function expectedCollection (tenant: string, row: CollectionRow): ExpectedCollection {
  const revisions = [row.id, ...(row.schemas ?? []).map(({ revision }) => revision)]
  return { tenant, collection: row.name, shared: row.shared === true, revisions }
}

export function isAsExpected (
  catalog: Catalog, { tenant, collection, shared, revisions }: ExpectedCollection
): boolean {
  const row = catalog.tenant(tenant)?.collections.get(collection)
  if (row === undefined) return false
  const actual = expectedCollection(tenant, row)
  return actual.shared === shared && actual.revisions.join() === revisions.join()
}
