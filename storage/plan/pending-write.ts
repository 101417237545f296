/* Computes what writes that are not made yet would change for the readers of one tenant. Trials and reviews use it. */
import { Slices } from '../../lib/pacing/slices.ts'
import { seesAllOf } from '../../model/lineage.ts'
import { parentOf } from '../../model/names.ts'
import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import { currentValues, readValue } from '../read/values.ts'
import { idsOf, type Catalog, type CollectionRow, type TenantNode } from '../rows/catalog.ts'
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

/** One collection of the reader or of an ancestor, from which the reader gets values before or after the writes. */
export interface Layer {
  tenant: string
  row: CollectionRow | undefined
  values: PendingCollection['values']
  wasSource: boolean
  isSource: boolean
}

/** The effective value of a key before and after the writes. The values are JSON texts, and can be equal. */
export interface Comparison {
  key: string
  before?: { from: string, data: string }
  after?: { from: string, data: string }
  /** The tenants whose changes of the key, or of their sharing, get to the reader. */
  changedBy: string[]
  /** A nearer value hides a change of the key. */
  isOverridden: boolean
}

/** The names in a difference count for its size with about this many further bytes. */
export const overheadBytes = 150

/** Returns undefined unless the change sets the sharing to another state than that before the whole write. */
export function sharingOf (change: ProposedChange): boolean | undefined {
  return change.data === change.before ? undefined : sharingSetBy(change)
}

function sharingSetBy ({ type, data }: ProposedChange): boolean | undefined {
  return type === 'collection-update' && data!.startsWith('{"shared":') ? data!.startsWith('{"shared":true') : undefined
}

/** The result of the changes of a proposal, by the names of tenants and collections. */
export class PendingWrite {
  /** Estimates the size of the differences, without those of sharing. */
  bytes = 0
  readonly keys = new Set<string>()
  /** The names of the collections whose sharing changes, which affects all their keys. */
  readonly reshared = new Set<string>()
  readonly deletedTenants = new Set<string>()
  /** The tenants that the write creates and does not delete afterwards. */
  readonly newTenants = new Map<string, { ring?: true }>()
  readonly tenants = new Map<string, Map<string, PendingCollection>>()

  constructor ({ changes, compare }: Pick<ProposalContent, 'changes' | 'compare'>) {
    // Each change of a key has one condition, in the same order.
    const conditions = compare.values()
    for (const change of changes) {
      const { type, tenant, collection, key, ring, before, data = 'null' } = change
      const shared = sharingSetBy(change)
      if (type === 'tenant-create') this.newTenants.set(tenant, { ...ring && { ring } })
      if (type === 'tenant-delete') {
        this.deletedTenants.add(tenant)
        this.newTenants.delete(tenant)
      }
      if (collection === undefined) continue
      if (key !== undefined) {
        this.keys.add(key)
        this.bytes += overheadBytes + Buffer.byteLength(tenant + collection + key + (change.data ?? change.inherited))
        const seen = conditions.next().value?.revision as number
        const revision = before === undefined ? 0 : seen
        const pending = this.#collection(tenant, collection)
        pending.values.set(key, type === 'put' ? { data, revision } : { revision })
        // A put creates a collection that its tenant only inherits.
        if (type === 'put') pending.exists = true
      } else if (shared !== undefined) {
        if (sharingOf(change) !== undefined) this.reshared.add(collection)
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

/** Returns a tenant as it is after the writes, or null if it does not exist then. */
export function tenantAfter (catalog: Catalog, writes: readonly PendingWrite[], name: string): { ring?: true } | null {
  const last = writes.findLast(({ newTenants, deletedTenants }) => newTenants.has(name) || deletedTenants.has(name))
  return last === undefined ? catalog.tenantByName(name) : last.newTenants.get(name) ?? null
}

/** Returns a collection as it is after the writes. `values` has only the changed keys. */
export function collectionAfter (
  writes: readonly PendingWrite[], tenant: string, name: string, row: CollectionRow | undefined
): Required<PendingCollection> {
  const pending = writes.flatMap((write) => write.tenants.get(tenant)?.get(name) ?? [])
  return {
    exists: pending.findLast((each) => each.exists !== undefined)?.exists ?? row !== undefined,
    shared: pending.findLast((each) => each.shared !== undefined)?.shared ?? row?.shared === true,
    values: pending.length === 1 ? pending[0]!.values : new Map(pending.flatMap((each) => [...each.values])),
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
  const differences: Difference[] = []
  const slices = new Slices()
  let bytes = 0
  for (const [collection, layers] of layersOf(database.catalog, writes, reader.name, inherit)) {
    if (!layers.some(({ isSource }) => isSource)) {
      if (layers.length > 0) differences.push({ type: 'collection-delete', collection })
      continue
    }
    for await (const { key, before, after } of compareKeys(database, layers)) {
      if (slices.isOver) await slices.next()
      if (before?.data === after?.data) continue
      differences.push({ type: after === undefined ? 'delete' : 'put', ...after, collection, key })
      bytes += overheadBytes + Buffer.byteLength(reader.name + collection + key) + Buffer.byteLength(after?.data ?? '')
      if (bytes > bytesMax) return null
      if (isSample) break
    }
  }
  return differences
}

/**
 * Yields each collection that can change for a reader, with its layers, nearest first.
 *
 * @param reader the name of a tenant that exists before or after the writes
 */
export function * layersOf (
  catalog: Catalog, writes: readonly PendingWrite[], reader: string, inherit = true
): Generator<[collection: string, layers: Layer[]]> {
  const isRing = (name: string): boolean => tenantAfter(catalog, writes, name)?.ring === true
  const line: Array<{ tenant: string, node: TenantNode | null, seesAll: boolean }> = []
  for (let tenant = reader; tenant !== ''; tenant = inherit ? parentOf(tenant) : '') {
    line.push({ tenant, node: catalog.tenantByName(tenant), seesAll: seesAllOf(reader, tenant, isRing) })
  }
  const [now, later] = [line[0]!.node, tenantAfter(catalog, writes, reader)]
  // A tenant that starts or ends does so in all collections that it inherits.
  const names = new Set(line.flatMap(({ tenant, node }) => [
    ...writes.flatMap((write) => [...write.tenants.get(tenant)?.keys() ?? []]),
    ...now === later ? [] : node?.collections.keys() ?? [],
  ]))
  for (const name of names) {
    const layers = line.map(({ tenant, node, seesAll }) => {
      const row = node?.collections.get(name)
      const { exists, shared, values } = collectionAfter(writes, tenant, name, row)
      const wasSource = now !== null && row !== undefined && isSourceOf(catalog, now, row)
      return { tenant, row, values, wasSource, isSource: later !== null && exists && (shared || seesAll) }
    })
    yield [name, layers.filter(({ wasSource, isSource }) => wasSource || isSource)]
  }
}

/** Yields each key whose effective value can change, once. */
export async function * compareKeys (database: CachedDatabase, layers: Layer[]): AsyncGenerator<Comparison> {
  const seen = new Set<string>()
  for (const { values } of layers) {
    for (const key of values.keys()) {
      if (!seen.has(key)) yield await compareKey(database, layers, key)
      seen.add(key)
    }
  }
  for (const { row, wasSource, isSource } of layers) {
    if (row === undefined || wasSource === isSource) continue
    for await (const { key } of currentValues(database.store, idsOf(row))) {
      if (!seen.has(key)) yield await compareKey(database, layers, key)
      seen.add(key)
    }
  }
}

/** The nearest source wins, before and after the writes. */
async function compareKey ({ cache }: CachedDatabase, layers: Layer[], key: string): Promise<Comparison> {
  const found: Comparison = { key, changedBy: [], isOverridden: false }
  for (const { tenant: from, row, values, wasSource, isSource } of layers) {
    const isChanged = values.has(key)
    const isDecided = found.before !== undefined && found.after !== undefined
    if (isDecided && !isChanged && wasSource === isSource) continue
    const own = row && await readValue(cache, row.tenant, row.id, key)
    const [stored, pending] = [own?.data.toString(), values.get(key)]
    // A later write of the key makes the pending one fail, and must not be hidden until then.
    const data = pending?.revision === (own?.revision ?? 0) ? pending.data : stored
    const [old, next] = [wasSource ? stored : undefined, isSource ? data : undefined]
    if ((isChanged && isSource) || old !== next) {
      if (found.after === undefined) found.changedBy.push(from)
      else found.isOverridden = true
    }
    if (old !== undefined) found.before ??= { from, data: old }
    if (next !== undefined) found.after ??= { from, data: next }
  }
  return found
}
