import type { Http2ServerRequest } from 'node:http2'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Problem } from '../../../model/problem.ts'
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
  if (!hasNews || (since > 0 && isCatchUp(request))) refuseReader(reply, refusal)
}

/** Also ends the connection. Behind a load balancer, only a new one can reach another node. */
export function refuseReader (reply: FastifyReply, problem: Problem): never {
  const { raw } = reply.request
  if (raw.httpVersionMajor === 1) reply.header('connection', 'close')
  else (raw as unknown as Http2ServerRequest).stream.session?.close()
  throw problem
}

/** A replica calls its copy current at the end of such a stream. */
function isCatchUp ({ params, headers }: FastifyRequest): boolean {
  return 'tenant' in (params as object) && prefersUntilEnd(headers.prefer?.toString())
}
