import type { Database, NodeRecord } from '../../../storage/database/database.ts'
import type { MemberStatus, NodeId } from '../core/index.ts'
import { waitFor, type Runtime } from '../runtime/runtime.ts'

export interface LeadershipTransferOptions {
  runtime: Pick<Runtime, 'leader' | 'isLeader' | 'status' | 'failure' | 'watch' | 'transferLeadership'>
  database: Pick<Database, 'nodes' | 'settings'>
  nodeId: NodeId
  /** Null to choose the best follower. */
  to: NodeId | null
}

/**
 * Resolves to true when the transfer is complete, and to false after three election timeouts. Tries twice, because the
 * next leader must apply the newest configuration change before it can start an election (Raft thesis, section 3.10).
 */
export async function transferLeadership (
  { runtime, database, nodeId, to }: LeadershipTransferOptions
): Promise<boolean> {
  if (runtime.leader === null) return false
  const transferee = to ?? bestTransferee(runtime.status.members, database.nodes, nodeId)
  if (transferee === null) return false
  if (runtime.leader === transferee) return true
  const isDone = (): boolean => to === null ? !runtime.isLeader : runtime.leader === to
  for (let attempt = 0; attempt < 2 && runtime.failure === null; attempt++) {
    // Does nothing while a transfer to the same node is in progress.
    runtime.transferLeadership(transferee)
    if (await waitFor(runtime, isDone, database.settings.electionMs * 1.5)) return true
  }
  return false
}

/** Returns the active voter with the most entries, or null. Ignores nodes that are about to lose their vote. */
export function bestTransferee (
  members: ReadonlyMap<NodeId, MemberStatus>, nodes: ReadonlyMap<NodeId, NodeRecord>, self: NodeId
): NodeId | null {
  let best: { id: NodeId, match: number } | null = null
  for (const [id, { learner, recentlyActive, match }] of members) {
    const node = nodes.get(id)
    const remainsVoter = node === undefined || (node.state !== 'leaving' && node.role === 'voter')
    if (id === self || learner || !recentlyActive || !remainsVoter) continue
    if (best === null || match > best.match) best = { id, match }
  }
  return best?.id ?? null
}
