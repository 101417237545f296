import type { AppliedConfiguration, Database, NodeRecord } from '../../../storage/database/database.ts'
import { isJoint, type NodeId } from '../core/index.ts'
import { configurationOf } from '../runtime/configuration-row.ts'

/** Requests read the members often, so each configuration is decoded only once. */
const incomingVoters = new WeakMap<AppliedConfiguration, NodeId[]>()

/**
 * Returns a member with the state that callers can rely on.
 *
 * The database lists a new voter from the start of a joint configuration. Until its end, the old
 * voters still need a majority of their own, so the new vote cannot make up for a failure. Such a
 * member counts as catching up.
 */
export function effectiveMember (
  { nodes, configuration }: Pick<Database, 'nodes' | 'configuration'>, id: NodeId
): NodeRecord | undefined {
  const node = nodes.get(id)
  if (node?.role !== 'voter' || node.state !== 'voter' || configuration === null) return node
  return incomingVotersOf(configuration).includes(id) ? { ...node, state: 'catching up' } : node
}

function incomingVotersOf (applied: AppliedConfiguration): NodeId[] {
  let ids = incomingVoters.get(applied)
  if (ids === undefined) {
    const configuration = configurationOf(applied)
    const { voters, votersOutgoing } = configuration
    ids = isJoint(configuration) ? voters.filter((id) => !votersOutgoing.includes(id)) : []
    incomingVoters.set(applied, ids)
  }
  return ids
}
