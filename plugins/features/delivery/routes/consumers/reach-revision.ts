import type { FastifyReply } from 'fastify'
import { Problem } from '../../../../../model/problem.ts'

/**
 * Waits until this node has a revision that the caller may have read from another node.
 *
 * @throws Problem REVISION_AHEAD
 */
export async function reachRevision (reply: FastifyReply, wanted: number, seconds: number): Promise<void> {
  const { access, database, feed } = reply.server
  if (wanted <= feed.tail.lastRevision) return
  if (!await feed.reach(wanted, seconds, reply)) throw new Problem('REVISION_AHEAD', { since: wanted, revision: database.revision })
  access.recheck(reply.request)
}
