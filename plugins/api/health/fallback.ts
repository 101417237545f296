import type { FastifyInstance } from 'fastify'

/** A probe must not wait for the first list of the discovery provider. */
const timeoutMs = 1000

/**
 * Returns true if a load balancer should keep this node although it has no leader, because no
 * majority serves the clients elsewhere.
 *
 * A node cannot tell a lost majority from a partition, but the platform knows which nodes are ready.
 * Without a leader, one node always stays unready, which stops a rolling update. See
 * docs/decisions/0195.
 */
export async function isFallback (app: FastifyInstance): Promise<boolean> {
  const { raft, readiness, discovery } = app
  const hasOtherFault = readiness.reasons().length > 1
  if (!raft.lacksOnlyLeader || hasOtherFault || discovery.readyIds === undefined) return false
  const ready = await discovery.readyIds(AbortSignal.timeout(timeoutMs)).catch(() => null)
  if (ready === null) return false
  const voters = raft.members.filter(({ state }) => state === 'voter')
  const others = voters.filter(({ id }) => id !== raft.nodeId && ready.includes(id))
  return others.length < voters.length / 2
}
