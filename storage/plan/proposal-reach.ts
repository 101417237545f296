import { groupBy } from '../../lib/group-by.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { parentOf } from '../../model/names.ts'
import type { ProposalContent } from '../../model/proposal-record.ts'
import { openingKeyIds } from '../../model/sealed/faults.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import type { Catalog } from '../rows/catalog.ts'
import { compareKeys, layersOf, overheadBytes, PendingWrite, type Comparison, type Layer } from './pending-write.ts'

export interface KeyDifference {
  key: string
  type: 'added' | 'changed' | 'removed'
  /** Absent if there is no value, or if it is longer than `valueLengthMax`. */
  beforeJson?: string
  afterJson?: string
  /** The tenant that has the new value. */
  from?: string
}

/** The differences that the same tenants get in one collection. */
export interface DifferenceGroup {
  collection: string
  /** The first `tenantsListedMax` names, sorted. */
  tenants: string[]
  tenantsCount: number
  keys: KeyDifference[]
}

/** A sealed value that tenants get with the write. */
export interface SealedArrival {
  place: { tenant: string, collection: string, key: string }
  keyIds: string[]
  /** Groups of tenants. Many values have the same groups. */
  readers: string[][]
}

export interface ProposalReach {
  /** Names of the tenants that inherit at least one change. */
  reaches: Set<string>
  /** Names of the tenants that do not get a changed key, because they or a nearer ancestor have their own value. */
  overriddenBy: Set<string>
  /** By the id of a tenant: the names of the collections in which it gets a change. */
  collections: Map<number, { own: Set<string>, inherited: Set<string> }>
  /** Not all tenants and keys were compared. */
  isTruncated: boolean
  differences: DifferenceGroup[]
  /** `differences` omits some. */
  hasMoreDifferences: boolean
  sealed: Map<string, SealedArrival>
}

export const tenantsListedMax = 100
export const valueLengthMax = 2000

/** A visit is a pair of a collection and a tenant. A key costs one read for each layer. */
const defaultLimits = { visits: 200_000, reads: 100_000, readBytes: 256 * 1024 * 1024, listedBytes: 1024 * 1024 }

/** The tenants that have the same layers in a collection, and therefore the same differences. */
interface View {
  id: number
  readers: string[]
  /** See `Comparison`. */
  changedBy: Set<string>
  isOverridden: boolean
}

/**
 * Compares the effective values of all tenants now with those after the whole write of a proposal.
 *
 * @param canRead selects the tenants by name
 */
export async function readProposalReach (
  database: CachedDatabase, content: ProposalContent, canRead: (tenant: string) => boolean, limits = defaultLimits
): Promise<ProposalReach> {
  const { catalog } = database
  const write = new PendingWrite(content)
  const reach: ProposalReach = {
    reaches: new Set(),
    overriddenBy: new Set(),
    collections: new Map(),
    isTruncated: false,
    differences: [],
    hasMoreDifferences: false,
    sealed: new Map(),
  }
  const left = { ...limits }
  const slices = new Slices()
  const views = new Map<string, View>()
  const found = new Map<string, { collection: string, difference: KeyDifference, views: View[] }>()

  function add (view: View, collection: string, comparison: Comparison): void {
    const { key, before, after } = comparison
    const difference = differenceOf(comparison)
    // The tenant that has a value identifies it.
    const id = JSON.stringify([collection, key, difference.beforeJson ?? [before?.from], after?.from])
    if (found.has(id)) return void found.get(id)!.views.push(view)
    left.listedBytes -= overheadBytes + Buffer.byteLength(JSON.stringify(difference))
    if (left.listedBytes >= 0) found.set(id, { collection, difference, views: [view] })
  }

  function addSealed ({ readers }: View, collection: string, { key, after }: Comparison): void {
    const keyIds = after && openingKeyIds({ collection, key }, after.data)
    if (keyIds == null) return
    const place = { tenant: after!.from, collection, key }
    const id = JSON.stringify(place)
    if (!reach.sealed.has(id)) reach.sealed.set(id, { place, keyIds, readers: [] })
    reach.sealed.get(id)!.readers.push(readers)
  }

  async function viewOf (collection: string, layers: Layer[]): Promise<View> {
    const id = JSON.stringify([collection, layers.map((each) => [each.tenant, each.wasSource, each.isSource])])
    if (views.has(id)) return views.get(id)!
    const view: View = { id: views.size, readers: [], changedBy: new Set(), isOverridden: false }
    views.set(id, view)
    for await (const comparison of reach.isTruncated ? [] : compareKeys(database, layers)) {
      if (slices.isOver) await slices.next()
      const { before, after, changedBy, isOverridden } = comparison
      for (const tenant of changedBy) view.changedBy.add(tenant)
      view.isOverridden ||= isOverridden
      if (before?.data !== after?.data) {
        add(view, collection, comparison)
        addSealed(view, collection, comparison)
      }
      left.reads -= layers.length
      left.readBytes -= (before?.data.length ?? 0) + (after?.data.length ?? 0)
      reach.isTruncated = left.reads < 0 || left.readBytes < 0
      if (reach.isTruncated) break
    }
    return view
  }

  for (const reader of readersOf(catalog, write)) {
    if (slices.isOver) await slices.next()
    if (left.visits-- < 0) break
    // A new ring would show the values of its parent before the approval.
    let holder = reader
    while (write.newTenants.has(holder) && holder.includes('/')) holder = parentOf(holder)
    if (!canRead(holder)) continue
    const id = catalog.tenantByName(reader)?.id
    const [own, inherited] = [new Set<string>(), new Set<string>()]
    for (const [collection, layers] of layersOf(catalog, [write], reader)) {
      if (slices.isOver) await slices.next()
      left.visits--
      const { readers, changedBy, isOverridden } = await viewOf(collection, layers)
      readers.push(reader)
      if (isOverridden) reach.overriddenBy.add(reader)
      if (write.tenants.get(reader)?.has(collection) === true) own.add(collection)
      if (changedBy.size > Number(changedBy.has(reader))) inherited.add(collection)
    }
    if (inherited.size > 0) reach.reaches.add(reader)
    if (id !== undefined && own.size + inherited.size > 0) reach.collections.set(id, { own, inherited })
  }
  reach.isTruncated ||= left.visits < 0

  let namesBytes = 0
  for (const group of groupBy(found.values(), ({ views }) => views.map(({ id }) => id).join()).values()) {
    if (slices.isOver) await slices.next()
    const { collection, views } = group[0]!
    const tenantsCount = views.reduce((sum, { readers }) => sum + readers.length, 0)
    const tenants = views.flatMap(({ readers }) => readers.slice(0, tenantsListedMax)).sort().slice(0, tenantsListedMax)
    namesBytes += Buffer.byteLength(collection + JSON.stringify(tenants))
    if (namesBytes > limits.listedBytes) break
    reach.differences.push({ collection, tenants, tenantsCount, keys: group.map(({ difference }) => difference) })
  }
  return { ...reach, hasMoreDifferences: reach.isTruncated || left.listedBytes < 0 || namesBytes > limits.listedBytes }
}

/** Returns the names of the changed tenants, then those of their descendants. */
function readersOf (catalog: Catalog, { tenants, newTenants, deletedTenants }: PendingWrite): Set<string> {
  const readers = new Set([...tenants.keys(), ...newTenants.keys(), ...deletedTenants])
  // The loop also visits the added names.
  for (const reader of readers) {
    for (const { name } of catalog.tenantByName(reader)?.children.values() ?? []) readers.add(name)
  }
  return readers
}

function differenceOf ({ key, before, after }: Comparison): KeyDifference {
  return {
    key,
    type: before === undefined ? 'added' : after === undefined ? 'removed' : 'changed',
    ...before !== undefined && before.data.length <= valueLengthMax && { beforeJson: before.data },
    ...after !== undefined && after.data.length <= valueLengthMax && { afterJson: after.data },
    ...after !== undefined && { from: after.from },
  }
}
