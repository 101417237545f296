import { randomBytes } from 'node:crypto'
import { readLeases } from '../read/expiry.ts'
import { encodeLease, leaseRowKey } from '../rows/leases.ts'
import type { Batch, Store } from '../rows/store.ts'
import { chunkRange, metaKeys, nodeRows } from '../rows/keys.ts'
import { encodePosition, type Position } from '../rows/meta.ts'
import type { LostRange } from '../../model/types.ts'

/**
 * The database of a new cluster starts as if it had already applied this log entry. The Raft log starts after this
 * entry.
 */
export const firstPosition = { index: 1, term: 1 }

/** Minimum number of revisions to skip, in case the clock is wrong. */
const skippedMin = 1_000_000_000

export interface NewCluster {
  clusterId: string
  /** The last revision of the data. */
  restored: number
  /** The revision at which the new cluster starts. */
  revision: number
}

/**
 * Turns the data of one cluster into the initial data of a new cluster, by adding operations to a batch. The new
 * cluster has another id and no members, and knows no receipts.
 *
 * The data may be older than the last change of the previous cluster. The new cluster therefore continues at a revision
 * that the previous cluster cannot have reached: the current time in microseconds since 1970. If a client sends one of
 * the skipped revisions, the client has seen a lost change, and `Database.assertNotLost` rejects the request.
 *
 * @param now milliseconds since 1970
 * @param clusterId 16 hex digits
 */
export function startNewCluster (
  batch: Batch, position: Position, lostRanges: readonly LostRange[], now = Date.now(), clusterId = newClusterId()
): NewCluster {
  const { revision: restored } = position
  const revision = Math.max(now * 1000, restored + skippedMin)
  batch.put('meta', metaKeys.clusterId, Buffer.from(clusterId))
  batch.put('meta', metaKeys.applied, encodePosition({ ...position, ...firstPosition, revision }))
  batch.put('meta', metaKeys.lostRanges, Buffer.from(JSON.stringify([...lostRanges, { after: restored, until: revision }])))
  batch.delete('meta', metaKeys.configuration)
  batch.deleteRange('catalog', nodeRows)
  // Outcomes are stored by Raft log position. Delete the old outcomes, because the new cluster starts a new Raft log.
  batch.deleteRange('requests', chunkRange(0, Number.MAX_SAFE_INTEGER))
  return { clusterId, restored, revision }
}

/** Removes the terms of the previous cluster from the leases. The first leader then gives each lease its full time. */
export async function restartLeases (store: Store): Promise<void> {
  const { byId } = await readLeases(store)
  const batch = store.batch()
  for (const lease of byId.values()) batch.put('catalog', leaseRowKey(lease.id), encodeLease({ ...lease, term: 0 }))
  batch.delete('meta', metaKeys.termStarts)
  await batch.write()
}

export function newClusterId (): string {
  return randomBytes(8).toString('hex')
}
