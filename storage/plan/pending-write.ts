/* Computes what writes that are not made yet would change for the readers of one tenant. */
import { groupBy } from '../../lib/group-by.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import { currentValues, readValue } from '../read/values.ts'
import type { CollectionRow, TenantNode } from '../rows/catalog.ts'
import { isSourceOf } from '../rows/sources.ts'

/** A change of an effective value, or the end of a collection. */
export interface Difference {
  type: 'put' | 'delete' | 'collection-delete'
  collection: string
  key?: string
  /** The name of the tenant that has the new value. */
  from?: string
  /** JSON text. */
  data?: string
}

/** One collection of one tenant after a write. Absent fields do not change. */
interface PendingCollection {
  exists?: boolean
  shared?: boolean
  /** `data` is absent for a deletion. `revision` is that of the own value which the change replaces, or 0. */
  values: Map<string, { data?: string, revision: number }>
}

/** One collection of the reader or of an ancestor. */
interface Layer {
  tenant: TenantNode
  row: CollectionRow | undefined
  values: PendingCollection['values']
  wasSource: boolean
  isSource: boolean
}

/** The names in a difference count for its size with about this many further bytes. */
export const overheadBytes = 150

export function sharingOf ({ type, data, before }: ProposedChange): boolean | undefined {
  const isSwitch = type === 'collection-update' && data!.startsWith('{"shared":') && data !== before
  return isSwitch ? data!.startsWith('{"shared":true') : undefined
}

/** The result of the changes of a proposal, by the names of tenants and collections. */
export class PendingWrite {
  /** Estimates the size of the differences, without those of sharing. */
  bytes = 0
  readonly keys = new Set<string>()
  /** The names of the collections whose sharing changes, which affects all their keys. */
  readonly reshared = new Set<string>()
  readonly deletedTenants = new Set<string>()
  readonly tenants = new Map<string, Map<string, PendingCollection>>()

  constructor ({ changes, compare }: ProposalContent) {
    // Each change of a key has one condition, in the same order.
    const conditions = compare.values()
    for (const change of changes) {
      const { type, tenant, collection, key, before, data = 'null' } = change
      const shared = sharingOf(change)
      if (type === 'tenant-delete') this.deletedTenants.add(tenant)
      if (collection === undefined) continue
      if (key !== undefined) {
        this.keys.add(key)
        this.bytes += overheadBytes + Buffer.byteLength(tenant + collection + key + (change.data ?? change.inherited))
        const seen = conditions.next().value!.revision as number
        const revision = before === undefined ? 0 : seen
        this.#collection(tenant, collection).values.set(key, type === 'put' ? { data, revision } : { revision })
      } else if (shared !== undefined) {
        this.reshared.add(collection)
        this.#collection(tenant, collection).shared = shared
      } else if (type === 'collection-create' || type === 'collection-delete') {
        Object.assign(this.#collection(tenant, collection), { exists: type === 'collection-create', shared: false })
      }
    }
  }

  #collection (tenant: string, name: string): PendingCollection {
    const collections = this.tenants.get(tenant) ?? new Map<string, PendingCollection>()
    const collection = collections.get(name) ?? { values: new Map() }
    this.tenants.set(tenant, collections.set(name, collection))
    return collection
  }
}

/**
 * Returns the differences that writes, one after the other, would make to the values of a reader. Returns null if they
 * have more than `bytesMax`. The reads are not from one revision, so repeat them after a change of these keys.
 *
 * @param inherit false for a reader that sees only the own values of its tenant
 * @param isSample returns only the first difference of each collection
 */
export async function readDifferences (
  database: CachedDatabase, writes: readonly PendingWrite[], reader: TenantNode, inherit: boolean, bytesMax: number,
  isSample = false
): Promise<Difference[] | null> {
  const line = inherit ? reader.path.flatMap((id) => database.catalog.tenantById(id) ?? []).reverse() : [reader]
  const pending = line.flatMap((tenant) => writes.flatMap((write) => (
    [...write.tenants.get(tenant.name) ?? []].map(([name, collection]) => ({ tenant, name, collection })))))
  const differences: Difference[] = []
  const slices = new Slices()
  let bytes = 0
  for (const [collection, changed] of groupBy(pending, ({ name }) => name)) {
    const layers = line.map((tenant) => {
      const own = changed.filter((each) => each.tenant === tenant).map((each) => each.collection)
      return layerOf(database, reader, tenant, tenant.collections.get(collection), own)
    })
    if (!layers.some(({ isSource }) => isSource)) {
      if (layers.some(({ wasSource }) => wasSource)) differences.push({ type: 'collection-delete', collection })
      continue
    }
    for await (const key of keysOf(database, layers)) {
      if (slices.isOver) await slices.next()
      const difference = await differenceOf(database, layers, key)
      if (difference === null) continue
      differences.push({ ...difference, collection, key })
      bytes += overheadBytes + Buffer.byteLength(reader.name + collection + key) + Buffer.byteLength(difference.data ?? '')
      if (bytes > bytesMax) return null
      if (isSample) break
    }
  }
  return differences
}

function layerOf (
  { catalog }: CachedDatabase, reader: TenantNode, tenant: TenantNode, row: CollectionRow | undefined,
  pending: PendingCollection[]
): Layer {
  const values = pending.length === 1 ? pending[0]!.values : new Map(pending.flatMap((each) => [...each.values]))
  // A put creates a collection that its tenant only inherits.
  const exists = pending.findLast((each) => each.exists !== undefined)?.exists ?? (row !== undefined || values.size > 0)
  const shared = pending.findLast((each) => each.shared !== undefined)?.shared ?? row?.shared
  const wasSource = row !== undefined && isSourceOf(catalog, reader, row)
  const isSource = exists && isSourceOf(catalog, reader, { tenant: tenant.id, ...shared === true && { shared } })
  return { tenant, row, values, wasSource, isSource }
}

/** Yields each key whose effective value can change, once. */
async function * keysOf ({ store }: CachedDatabase, layers: Layer[]): AsyncGenerator<string> {
  const sources = layers.filter(({ wasSource, isSource }) => wasSource || isSource)
  const seen = new Set<string>()
  for (const { values } of sources) {
    for (const key of values.keys()) {
      if (!seen.has(key)) yield key
      seen.add(key)
    }
  }
  for (const { tenant, row, wasSource, isSource } of layers) {
    if (row === undefined || wasSource === isSource) continue
    for await (const { key } of currentValues(store, { tenant: tenant.id, collection: row.id })) {
      if (!seen.has(key)) yield key
      seen.add(key)
    }
  }
}

/** The nearest source wins, before and after the writes. */
async function differenceOf (
  { cache }: CachedDatabase, layers: Layer[], key: string
): Promise<Omit<Difference, 'collection'> | null> {
  let before: string | undefined
  let after: { from: string, data: string } | undefined
  for (const { tenant, row, values, wasSource, isSource } of layers) {
    if (!wasSource && !isSource) continue
    const from = tenant.name
    const own = row && await readValue(cache, tenant.id, row.id, key)
    const [stored, pending] = [own?.data.toString(), values.get(key)]
    // A later write of the key makes the pending one fail, and must not be hidden until then.
    const data = pending?.revision === (own?.revision ?? 0) ? pending.data : stored
    if (wasSource) before ??= stored
    if (isSource && data !== undefined) after ??= { from, data }
    if (before !== undefined && after !== undefined) break
  }
  if (before === after?.data) return null
  return after === undefined ? { type: 'delete' } : { type: 'put', ...after }
}
