import { parentOf } from '../../model/names.ts'
import { nullIfRefused, type StreamCall } from '../api/call.ts'
import { inheriting } from '../api/inheritance.ts'
import { openSnapshot } from '../api/subtree.ts'
import { readDump } from '../api/read-dump.ts'
import { Tree } from './tree.ts'

/**
 * Reads some collections of the ancestors of a tenant, and which of these tenants are rings. If the caller cannot
 * read an ancestor, the result has only the values that a readable descendant inherits.
 */
export async function readAncestors (send: StreamCall, top: string, collections: Set<string>): Promise<Tree> {
  const tree = new Tree()
  if (!top.includes('/')) return tree
  async function read (tenant: string, collection: string): Promise<void> {
    const body = await openSnapshot(inheriting(send), { tenant, collection })
    for await (const { ring, value, updates = [], ...item } of readDump(body, 'the response')) {
      if (item.tenant !== tenant) continue
      if (ring) tree.rings.add(tenant)
      if (item.collection !== collection || (tenant === top && value?.from === undefined)) continue
      const content = tree.add(value?.from ?? tenant, collection)
      if (value !== undefined) content.values.set(value.key, value)
      // A ring also inherits values that are not shared, but then the snapshot of their owner decides.
      if (value === undefined) content.shared = updates.some((update) => 'shared' in update && update.shared)
      else if (value.from !== undefined) content.shared = true
    }
  }
  for (const collection of collections) {
    for (let tenant = top; tenant !== ''; tenant = parentOf(tenant)) await read(tenant, collection).catch(nullIfRefused)
  }
  return tree
}
