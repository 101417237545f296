import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'

/** Restricts request ids of clients to characters that are safe in logs and headers. */
export const requestIdSource = '[A-Za-z0-9._~:/+=@-]{1,128}'
const requestIdPattern = new RegExp(`^${requestIdSource}$`)

/** Format: version, trace id, parent id, flags (W3C Trace Context, section 3.2). */
const traceparentPattern = /^[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/

declare module 'fastify' {
  interface FastifyRequest {
    /** The caller's trace context, or null. Requests to other nodes include it. */
    traceparent: string | null
  }
}

/** Sets the request id and the trace context of each request. Ignores malformed values. */
async function trace (app: FastifyInstance): Promise<void> {
  app.decorateRequest('traceparent', null)
  app.addHook('onRequest', (request, reply, next) => {
    setRequestId(request, reply)
    const traceparent = request.headers.traceparent
    if (typeof traceparent === 'string' && traceparentPattern.test(traceparent)) request.traceparent = traceparent
    next()
  })
}

/** Uses the client's request id if it is valid, and returns the id in the response. */
export function setRequestId (request: FastifyRequest, reply: FastifyReply): void {
  const requestId = request.headers['x-request-id']
  if (typeof requestId === 'string' && requestIdPattern.test(requestId)) {
    request.id = requestId
    request.log = request.log.child({ clientRequestId: requestId })
  }
  reply.header('x-request-id', request.id)
}

export default fp(trace, { name: 'trace', fastify: '5.x' })
