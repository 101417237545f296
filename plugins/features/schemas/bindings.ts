import { isDecimal, segmentsMax } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import type { Operation, WriteDraft } from '../../../model/types.ts'
import type { Catalog, SchemaRow, TenantNode } from '../../../storage/rows/catalog.ts'
import { schemaEditsOf } from './edits.ts'

/** The schemas that one tenant has for a collection. */
export interface SchemaSource {
  from: string
  schemas: readonly SchemaRow[]
}

/** A value, and the schemas of its collection. Their patterns decide which of them apply to the key. */
export interface BoundValue {
  tenant: string
  /** The ids of the tenant and its ancestors, as far as they exist. */
  path: readonly number[]
  collection: string
  key: string
  data: Buffer
  sources: readonly SchemaSource[]
}

type Write = Pick<WriteDraft, 'then' | 'else'>

const none: readonly never[] = []
const nullData = Buffer.from('null')

/** Returns the schemas that bind a collection: those of the tenant, then those of its ancestors, nearest first. */
export function schemaSourcesOf (
  catalog: Catalog, tenant: TenantNode | null, collection: string
): readonly SchemaSource[] {
  let sources: readonly SchemaSource[] = none
  for (let node = tenant; node !== null; node = catalog.tenantById(node.parent)) {
    const schemas = node.collections.get(collection)?.schemas
    if (schemas !== undefined) sources = [...sources, { from: node.name, schemas }]
  }
  return sources
}

/**
 * Returns the values that a write puts into collections with schemas, from both branches. Each value has the schemas
 * that its collection has after the write.
 *
 * @param isWanted selects further values, whose collections have no schemas. `path` is null for an unknown tenant id.
 * @throws Problem TENANT_NOT_FOUND for an unknown id. The tenant could be created below any schema before the write is
 * applied, even by the write itself.
 */
export function boundValuesOf (
  catalog: Catalog, write: Write, isWanted?: (path: readonly number[] | null, collection: string) => boolean
): readonly BoundValue[] {
  const values = bind(catalog, write.then, isWanted)
  return write.else === undefined ? values : [...values, ...bind(catalog, write.else, isWanted)]
}

function bind (
  catalog: Catalog, operations: readonly Operation[], isWanted: Parameters<typeof boundValuesOf>[2]
): readonly BoundValue[] {
  let values: BoundValue[] | undefined
  let renamed: Map<string, TenantNode | null> | undefined
  let namesWithSchemas: Set<string> | undefined
  const edits = schemaEditsOf(catalog, operations)
  for (const { type, tenant = '', collection = '', key, name, data = nullData } of operations) {
    if (type === 'tenant-rename') (renamed ??= new Map()).set(name!, nearestTenant(catalog, tenant, renamed))
    if (type !== 'put' || key === undefined) continue
    const node = nearestTenant(catalog, tenant, renamed)
    const isUnknownId = node === null && isDecimal(tenant)
    const edited = edits?.get(collection)
    if (isUnknownId) namesWithSchemas ??= collectionsWithSchemas(catalog)
    if (isUnknownId && (edited !== undefined || namesWithSchemas!.has(collection))) {
      throw new Problem('TENANT_NOT_FOUND', { tenant })
    }
    const tenantName = node !== null && node.name !== tenant && isDecimal(tenant) ? node.name : tenant
    const stored = schemaSourcesOf(catalog, node, collection)
    const sources = edited === undefined ? stored : editedSources(tenantName, stored, edited)
    if (sources.length === 0 && isWanted?.(isUnknownId ? null : node?.path ?? none, collection) !== true) continue
    values ??= []
    values.push({ tenant: tenantName, path: node?.path ?? none, collection, key, data, sources })
  }
  return values ?? none
}

/** Goes by names, because the write can create the tenant and its ancestors. */
function editedSources (
  tenant: string, stored: readonly SchemaSource[], edited: ReadonlyMap<string, readonly SchemaRow[]>
): SchemaSource[] {
  const sources: SchemaSource[] = []
  for (const segments = tenant.split('/', segmentsMax); segments.length > 0; segments.pop()) {
    const from = segments.join('/')
    const schemas = edited.get(from) ?? stored.find((source) => source.from === from)?.schemas ?? none
    if (schemas.length > 0) sources.push({ from, schemas })
  }
  return sources
}

/**
 * Returns the tenant, or its nearest ancestor if the write has to create the tenant.
 *
 * @param renamed the tenants that earlier operations of the write rename, by their new names
 */
function nearestTenant (
  catalog: Catalog, reference: string, renamed?: ReadonlyMap<string, TenantNode | null>
): TenantNode | null {
  const found = catalog.tenant(reference)
  if (found !== null && (renamed === undefined || isDecimal(reference))) return found
  let nearest: TenantNode | null = null
  let name = ''
  for (const segment of reference.split('/', segmentsMax)) {
    name += name === '' ? segment : `/${segment}`
    const node: TenantNode | null | undefined =
      renamed?.get(name) ?? (nearest === null ? catalog.tenantByName(name) : nearest.children.get(segment))
    if (node == null) break
    nearest = node
  }
  return nearest
}

function collectionsWithSchemas (catalog: Catalog): Set<string> {
  const names = new Set<string>()
  for (const { collections } of catalog.unsortedTenants()) {
    for (const { name, schemas } of collections.values()) if (schemas !== undefined) names.add(name)
  }
  return names
}

/** Compares two results of `boundValuesOf` for one write. */
export function haveSameSchemas (before: readonly BoundValue[], after: readonly BoundValue[]): boolean {
  return before.length === after.length && before.every(({ key, data, sources }, at) => {
    const other = after[at]!
    return key === other.key && data === other.data && sources.length === other.sources.length &&
      sources.every(({ schemas }, place) => areSameRows(schemas, other.sources[place]!.schemas))
  })
}

function areSameRows (a: readonly SchemaRow[], b: readonly SchemaRow[]): boolean {
  return a === b || (a.length === b.length && a.every((row, at) => row === b[at]))
}
