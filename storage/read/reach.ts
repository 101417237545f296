import { Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Catalog, CollectionRow, TenantNode } from '../rows/catalog.ts'
import { isSourceOf } from '../rows/sources.ts'
import { canReadAt, readValueAt, type CachedDatabase } from './inheritance.ts'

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

interface Descendant {
  node: TenantNode
  name: string
  /** Inherits the collection even if it is not shared. */
  isRing: boolean
  own: CollectionRow | undefined
}

/**
 * Returns the tenants that a change of each key in a collection would affect. The keys need not exist. Tenants
 * that inherit the key from a nearer ancestor are in neither list. All keys are read at one revision.
 *
 * @throws Problem NOT_READY if the history no longer has this revision at the end of the read
 */
export async function readReach (
  database: CachedDatabase, top: TenantNode, collection: string, keys: string[]
): Promise<KeyReach[]> {
  const { catalog, revision } = database
  // The first override creates a collection that is not shared.
  const unshared = { tenant: top.id }
  const source = top.collections.get(collection) ?? unshared
  // The catalog can change after the first pause.
  const descendants = Array.from(heirsOf(catalog, top, source), (node): Descendant => (
    { node, name: node.name, isRing: isSourceOf(catalog, node, unshared), own: node.collections.get(collection) }))
  const rows = descendants.flatMap(({ own }) => own ?? [])
  const slices = new Slices()
  const result: KeyReach[] = []
  for (const key of keys.slice(0, Math.max(1, Math.floor(reachReadsMax / rows.length)))) {
    if (slices.isOver) await slices.next()
    result.push(reachOf(catalog, key, descendants, await collectionsWith(database, rows, { key, revision }, slices)))
  }
  if (rows.length === 0 || canReadAt(database, rows, revision)) return result
  throw new Problem('NOT_READY', { reason: 'the history was trimmed during the read' })
}

/** Returns the descendants that inherit a collection, parents before their children. */
function * heirsOf (
  catalog: Catalog, parent: TenantNode, source: Pick<CollectionRow, 'tenant' | 'shared'>
): Generator<TenantNode> {
  const children = [...parent.children.values()].filter((child) => isSourceOf(catalog, child, source))
  for (const child of children.sort((a, b) => a.segment < b.segment ? -1 : 1)) {
    yield child
    if (child.children.size > 0) yield * heirsOf(catalog, child, source)
  }
}

async function collectionsWith (
  database: CachedDatabase, rows: CollectionRow[], { key, revision }: { key: string, revision: number }, slices: Slices
): Promise<Set<CollectionRow>> {
  const found = new Set<CollectionRow>()
  for (let start = 0; start < rows.length; start += chunkSize) {
    if (slices.isOver) await slices.next()
    const chunk = rows.slice(start, start + chunkSize)
    const values = await Promise.all(chunk.map((row) => readValueAt(database, row, key, revision)))
    for (const [at, value] of values.entries()) if (value !== null) found.add(chunk[at]!)
  }
  return found
}

/** @param descendants parents before their children */
function reachOf (catalog: Catalog, key: string, descendants: Descendant[], overriding: Set<CollectionRow>): KeyReach {
  const reach: KeyReach = { key, reaches: [], reachesCount: 0, overriddenBy: [], overriddenByCount: 0 }
  /** The collections with the key in the ancestors of the current descendant, nearest last. */
  const above: CollectionRow[] = []
  const rings: string[] = []
  for (const { node, name, isRing, own } of descendants) {
    while (above.length > 0 && !node.path.includes(above.at(-1)!.tenant)) above.pop()
    if (above.some((row) => isSourceOf(catalog, node, row))) continue
    const overrides = own !== undefined && overriding.has(own)
    if (overrides) above.push(own)
    if (overrides && reach.overriddenByCount++ < reachListedMax) reach.overriddenBy.push(name)
    if (!overrides && reach.reachesCount++ < reachListedMax) reach.reaches.push(name)
    if (!overrides && isRing) rings.push(name)
  }
  return rings.length === 0 ? reach : { ...reach, rings: rings.slice(0, reachListedMax), ringsCount: rings.length }
}
