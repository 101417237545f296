import { normalizedJson } from '../../model/json/normalized-json.ts'
import type { StreamCall } from '../api/call.ts'
import type { Value } from '../api/item.ts'
import { readSubtree, type Moment } from '../api/subtree.ts'

/** A tenant and its descendants by their full names, in a folder or in a cluster. Parents come first. */
export class Tree extends Map<string, Collections> {
  /** The names of the tenants that are rings. */
  readonly rings = new Set<string>()

  /** Returns a collection. Adds it and its tenant if they are missing. */
  add (tenant: string, name: string): Collection {
    const collections = this.get(tenant) ?? new Map<string, Collection>()
    const collection = collections.get(name) ?? emptyCollection()
    this.set(tenant, collections.set(name, collection))
    return collection
  }
}

export type Collections = Map<string, Collection>

export interface Collection {
  /** The own values by key. */
  values: Map<string, Value>
  shared: boolean
  /** JSON texts by key pattern. */
  schemas: Map<string, Buffer>
}

export function emptyCollection (): Collection {
  return { values: new Map(), shared: false, schemas: new Map() }
}

/** Reads a tenant of the cluster, at one revision. */
export async function readTree (send: StreamCall, top: string, moment?: Moment): Promise<Tree> {
  const tree = new Tree()
  for await (const { tenant, collection, value, ring, updates = [] } of readSubtree(send, { tenant: top }, moment)) {
    if (collection === undefined) {
      tree.set(tenant, new Map())
      if (ring) tree.rings.add(tenant)
    } else if (value === undefined) {
      const content = emptyCollection()
      for (const update of updates) {
        if ('shared' in update) content.shared = update.shared
        else content.schemas.set(update.pattern, Buffer.from(update.schema!))
      }
      tree.get(tenant)!.set(collection, content)
    } else {
      tree.get(tenant)!.get(collection)!.values.set(value.key, value)
    }
  }
  return tree
}

/** Compares JSON texts. Only the escapes in strings may differ, because other formats cannot keep them. */
export function isSameJson (a: Buffer, b: Buffer): boolean {
  if (a.equals(b)) return true
  return (a.includes('\\') || b.includes('\\')) && normalizedJson(a) === normalizedJson(b)
}
