import type { Http2ServerRequest } from 'node:http2'
import type { FastifyReply } from 'fastify'

/** Closes the connection after this response, so that a load balancer can choose another node. */
export function endConnection (reply: FastifyReply): void {
  const { raw } = reply.request
  if (raw.httpVersionMajor === 1) reply.header('connection', 'close')
  else (raw as unknown as Http2ServerRequest).stream?.session?.close()
}
