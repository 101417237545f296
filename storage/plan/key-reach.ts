import { descendantOf, divideDescendants, type Descendant, type Lineage } from '../../model/lineage.ts'
import { isWithin } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { canReadAt, readValueAt, type CachedDatabase } from '../read/inheritance.ts'
import type { CollectionRow, TenantNode } from '../rows/catalog.ts'
import { collectionAfter, tenantAfter, type PendingWrite } from './pending-write.ts'

/** A list has at most this many tenants. The counts include all tenants. */
export const reachListedMax = 100

/** Each key costs one read for each descendant that has a collection of its own. Keys beyond this limit are omitted. */
export const reachReadsMax = 50_000

/** Number of values to load together. */
const chunkSize = 256

export interface KeyReach {
  key: string
  /** Descendants that get the value of the key from the collection. */
  reaches: string[]
  reachesCount: number
  /** Descendants that have a value of their own instead. */
  overriddenBy: string[]
  overriddenByCount: number
  /** The part of `reaches` that needs no sharing. Absent if it is empty. */
  rings?: string[]
  ringsCount?: number
}

/**
 * Returns the tenants that a change of each key in a collection would affect. The keys need not exist. Tenants
 * that inherit the key from a nearer ancestor are in neither list. All keys are read at one revision.
 *
 * @param write the other changes of the same write
 * @throws Problem NOT_READY if the history no longer has this revision at the end of the read
 */
export async function readReach (
  database: CachedDatabase, top: TenantNode, collection: string, keys: string[], write: PendingWrite
): Promise<{ shared: boolean, keys: KeyReach[] }> {
  const { catalog, revision } = database
  const owner = top.name
  // The catalog can change after the first pause.
  const nodes = new Map(Array.from(catalog.tenants(top), (node) => [node.name, node]))
  const rowOf = (name: string): CollectionRow | undefined => nodes.get(name)?.collections.get(collection)
  const rows = new Map([...nodes.keys()].slice(1).flatMap((name) => rowOf(name) ? [[name, rowOf(name)!]] : []))
  const own = rowOf(owner)
  const lineage: Lineage = {
    isRing: (name) => (write.newTenants.get(name) ?? nodes.get(name))?.ring === true,
    isShared (name) {
      if (!write.tenants.has(name)) return rows.has(name) ? rows.get(name)!.shared === true : undefined
      const { exists, shared } = collectionAfter([write], name, collection, rows.get(name))
      return exists ? shared : undefined
    },
  }
  const shared = own?.shared === true || collectionAfter([write], owner, collection, own).shared
  const names = [...new Set([...nodes.keys(), ...write.newTenants.keys()])].filter((name) => (
    name !== owner && isWithin(name, owner) && tenantAfter(catalog, [write], name) !== null))
  const slices = new Slices()
  const descendants: Descendant[] = []
  for (const name of names) {
    if (slices.isOver) await slices.next()
    const descendant = descendantOf(name, owner, lineage)
    if (shared || descendant.isRing) descendants.push(descendant)
  }
  const read = descendants.flatMap(({ name }) => rows.has(name) ? { name, row: rows.get(name)! } : [])
  const result: KeyReach[] = []
  for (const key of keys.slice(0, Math.max(1, Math.floor(reachReadsMax / read.length)))) {
    if (slices.isOver) await slices.next()
    const holders = await tenantsWith(database, read, { key, revision }, slices)
    result.push(reachOf(key, descendants, (name) => {
      const pending = write.tenants.get(name)?.get(collection)?.values.get(key)
      return pending === undefined ? holders.has(name) : pending.data !== undefined
    }))
  }
  if (read.length === 0 || canReadAt(database, read.map(({ row }) => row), revision)) return { shared, keys: result }
  throw new Problem('NOT_READY', { reason: 'the history was trimmed during the read' })
}

async function tenantsWith (
  database: CachedDatabase, collections: Array<{ name: string, row: CollectionRow }>,
  { key, revision }: { key: string, revision: number }, slices: Slices
): Promise<Set<string>> {
  const found = new Set<string>()
  for (let start = 0; start < collections.length; start += chunkSize) {
    if (slices.isOver) await slices.next()
    const chunk = collections.slice(start, start + chunkSize)
    const values = await Promise.all(chunk.map(({ row }) => readValueAt(database, row, key, revision)))
    for (const [at, value] of values.entries()) if (value !== null) found.add(chunk[at]!.name)
  }
  return found
}

function reachOf (key: string, descendants: Descendant[], hasKey: (tenant: string) => boolean): KeyReach {
  const { reached, overriding } = divideDescendants(descendants, hasKey)
  const rings = reached.filter(({ isRing }) => isRing)
  const listed = (found: Descendant[]): string[] => found.slice(0, reachListedMax).map(({ name }) => name)
  return {
    key,
    reaches: listed(reached),
    reachesCount: reached.length,
    overriddenBy: listed(overriding),
    overriddenByCount: overriding.length,
    ...rings.length > 0 && { rings: listed(rings), ringsCount: rings.length },
  }
}
