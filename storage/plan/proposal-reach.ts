import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { TenantNode } from '../rows/catalog.ts'
import { isSourceOf, sourcesOf } from '../rows/sources.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import { reachReadsMax } from '../read/reach.ts'
import { readValue } from '../read/values.ts'
import { sharingOf } from './pending-write.ts'

export interface ProposalReach {
  /** Names of the tenants that inherit at least one change. */
  reaches: Set<string>
  /** Names of the tenants that do not get a changed key, because they or a nearer ancestor have their own value. */
  overriddenBy: Set<string>
  /** By the id of a tenant: the names of the collections in which it gets a change. */
  collections: Map<number, { own: Set<string>, inherited: Set<string> }>
  isTruncated: boolean
}

/** Limits the pairs of a changed collection and a descendant. */
const visitsMax = 500_000

/** Returns the tenants whose values the changes of a proposal would affect now. */
export async function readProposalReach (
  database: CachedDatabase, { changes }: ProposalContent
): Promise<ProposalReach> {
  const reach: ProposalReach = {
    reaches: new Set(), overriddenBy: new Set(), collections: new Map(), isTruncated: false,
  }
  const collectionsOf = (id: number) => {
    if (!reach.collections.has(id)) reach.collections.set(id, { own: new Set(), inherited: new Set() })
    return reach.collections.get(id)!
  }
  const slices = new Slices()
  let [visits, reads] = [0, 0]
  for (const { top, collection, keys, isShared } of groupsOf(database, changes)) {
    collectionsOf(top.id).own.add(collection)
    if (visits > visitsMax) continue
    // The names can change after the first pause.
    const readers = database.catalog.unsortedTenants(top).slice(1).map((node) => [node, node.name] as const)
    for (const [reader, name] of readers) {
      if (slices.isOver) await slices.next()
      visits++
      if (!isSourceOf(database.catalog, reader, { tenant: top.id, ...isShared && { shared: true } })) continue
      const nearer = sourcesOf(database.catalog, reader, collection).filter(({ tenant }) => (
        tenant.path.length > top.path.length))
      reads += nearer.length * (keys?.length ?? 0)
      if (reads > reachReadsMax) continue
      let isReached = keys === null || nearer.length === 0
      for (const key of nearer.length === 0 ? [] : keys ?? []) {
        if (slices.isOver) await slices.next()
        const values = await Promise.all(nearer.map((source) => (
          readValue(database.cache, source.tenant.id, source.collection.id, key))))
        if (values.every((value) => value === null)) isReached = true
        else reach.overriddenBy.add(name)
      }
      if (!isReached) continue
      reach.reaches.add(name)
      collectionsOf(reader.id).inherited.add(collection)
    }
  }
  return { ...reach, isTruncated: visits > visitsMax || reads > reachReadsMax }
}

interface Group {
  top: TenantNode
  collection: string
  /** Null if the proposal starts or stops sharing, which affects all keys. */
  keys: string[] | null
  /** True if the collection is shared before or after the write. */
  isShared: boolean
}

/** Returns the changes that affect values, for each collection of an existing tenant. */
function groupsOf ({ catalog }: CachedDatabase, changes: ProposedChange[]): Group[] {
  const groups = new Map<string, Group>()
  for (const change of changes) {
    const { tenant, collection = '', key } = change
    const top = catalog.tenantByName(tenant)
    const switchesSharing = sharingOf(change) !== undefined
    if (top === null || (key === undefined && !switchesSharing)) continue
    const place = `${top.id} ${collection}`
    const isShared = top.collections.get(collection)?.shared === true
    const group = groups.get(place) ?? { top, collection, keys: [], isShared }
    groups.set(place, switchesSharing ? { ...group, keys: null, isShared: true } : group)
    if (key !== undefined) group.keys?.push(key)
  }
  return [...groups.values()]
}
