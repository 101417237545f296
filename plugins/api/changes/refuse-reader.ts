import type { FastifyReply, FastifyRequest } from 'fastify'
import { framingOfRequest, prefersUntilEnd } from './query.ts'

/**
 * Refuses a stream that would only confirm the data of its reader, while this node gives up its
 * readers. Other streams get the changes of the node, and then the same problem.
 *
 * @param since null stands for the newest revision
 * @throws Problem NODE_STALE, DRAINING, MOVE_REFUSED
 */
export function assertReaderWelcome (reply: FastifyReply, since: number | null): void {
  const { request, server: { feed, feedHealth: { refusal }, moves, raft } } = reply
  // A removed node refuses all streams later, with its own reason.
  if (refusal === null || raft.isRemoved) return
  // After an error status, an EventSource would never connect again.
  if (framingOfRequest(request) !== 'ndjson') return
  moves.admit(request.headers['changewell-move']?.toString() ?? 'able')
  const hasNews = since !== null && since < feed.tail.lastRevision
  if (!hasNews || (since > 0 && isCatchUp(request))) throw refusal
}

/** A replica calls its copy current at the end of such a stream. */
function isCatchUp ({ params, headers }: FastifyRequest): boolean {
  return 'tenant' in (params as object) && prefersUntilEnd(headers.prefer?.toString())
}
