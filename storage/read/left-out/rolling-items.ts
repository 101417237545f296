import { hashOf, keyOf, present } from '../../../formats/mark/item.ts'
import type { Slices } from '../../../lib/pacing/slices.ts'
import { decodeCollectionUpdate } from '../../../model/collection-update.ts'
import type { ProposalRecord, ProposedChange } from '../../../model/proposal-record.ts'
import type { View } from '../../rows/store.ts'
import { readProposalContent } from '../proposals.ts'

/** Returns the hash that each item has after some rollouts. The keys are results of `keyOf`. */
export async function readRollingItems (
  store: Pick<View, 'get'>, rollouts: ProposalRecord[], slices: Slices
): Promise<Map<string, string>> {
  const hashes = new Map<string, string>()
  for (const { id } of rollouts) {
    for (const change of (await readProposalContent(store, id)).changes) {
      if (slices.isOver) await slices.next()
      hashes.set(...resultOf(change))
    }
  }
  return hashes
}

function resultOf (change: ProposedChange): [id: string, hash: string] {
  const { type, data } = change
  if (type === 'put') return [keyOf(change), hashOf(Buffer.from(data!))]
  if (type !== 'collection-update') {
    return [keyOf(change), hashOf(type.endsWith('-create') ? present : undefined)]
  }
  const update = decodeCollectionUpdate(Buffer.from(data!))
  const id = keyOf({ ...change, ...update })
  if ('shared' in update) return [id, hashOf(update.shared ? present : undefined)]
  return [id, hashOf(update.schema === null ? undefined : Buffer.from(update.schema))]
}
