import { Problem } from '../../model/problem.ts'
import { Slices } from '../../model/slices.ts'
import type { CollectionRow, TenantNode } from '../rows/catalog.ts'
import { canReadAt, readValueAt, type CachedDatabase } from './inheritance.ts'

/** A list has at most this many tenants. The counts include all tenants. */
export const reachListedMax = 100

/** Each key costs one read for each descendant that has a collection of its own. Keys beyond this limit are omitted. */
export const reachReadsMax = 50_000

/** Number of values to load together. */
const chunkSize = 256

export interface KeyReach {
  key: string
  /** Descendants that get the value of the key from the shared collection. */
  reaches: string[]
  reachesCount: number
  /** Descendants that have a value of their own instead. */
  overriddenBy: string[]
  overriddenByCount: number
}

interface Descendant {
  name: string
  depth: number
  own: CollectionRow | undefined
}

/**
 * Returns the tenants that a change of each key in a shared collection would affect. The keys need not exist. Tenants
 * that inherit the key from a nearer ancestor are in neither list. All keys are read at one revision.
 *
 * @throws Problem NOT_READY if the history no longer has this revision at the end of the read
 */
export async function readReach (
  database: CachedDatabase, top: TenantNode, collection: string, keys: string[]
): Promise<KeyReach[]> {
  const { revision } = database
  const isShared = top.collections.get(collection)?.shared === true
  // The catalog can change after the first pause.
  const descendants = !isShared
    ? []
    : Array.from(database.catalog.tenants(top), ({ name, path, collections }): Descendant => (
      { name, depth: path.length, own: collections.get(collection) })).slice(1)
  const rows = descendants.flatMap(({ own }) => own ?? [])
  const slices = new Slices()
  const result: KeyReach[] = []
  for (const key of keys.slice(0, Math.max(1, Math.floor(reachReadsMax / rows.length)))) {
    if (slices.isOver) await slices.next()
    result.push(reachOf(key, descendants, await collectionsWith(database, rows, { key, revision }, slices)))
  }
  if (rows.length === 0 || canReadAt(database, rows, revision)) return result
  throw new Problem('NOT_READY', { reason: 'the history was trimmed during the read' })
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
function reachOf (key: string, descendants: Descendant[], overriding: Set<CollectionRow>): KeyReach {
  const reach: KeyReach = { key, reaches: [], reachesCount: 0, overriddenBy: [], overriddenByCount: 0 }
  /** The depth of the tenant whose shared override applies to the following tenants. */
  let shadowDepth = Infinity
  for (const { name, depth, own } of descendants) {
    if (depth > shadowDepth) continue
    const overrides = own !== undefined && overriding.has(own)
    shadowDepth = overrides && own.shared === true ? depth : Infinity
    if (overrides && reach.overriddenByCount++ < reachListedMax) reach.overriddenBy.push(name)
    if (!overrides && reach.reachesCount++ < reachListedMax) reach.reaches.push(name)
  }
  return reach
}
