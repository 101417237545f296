import { constants, Http2ServerResponse, type ServerHttp2Stream } from 'node:http2'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { isLongUpload } from '../http/long-uploads.ts'
import { clientLeft } from '../http/problems/client-left.ts'

/**
 * Adds the properties `destroyed` and `closed`, which HTTP/1.1 responses have. These properties show whether the client
 * has disconnected. The TypeScript types of Node.js declare both properties for HTTP/2, but Node.js does not implement
 * them.
 */
export class Http2Response extends Http2ServerResponse {}

Object.defineProperties(Http2Response.prototype, {
  destroyed: { get (this: Http2ServerResponse) { return this.stream.destroyed } },
  closed: { get (this: Http2ServerResponse) { return this.stream.closed } },
})

/**
 * Node.js ends the body of an aborted HTTP/2 request as if it were complete. Without a `Content-Length`, a route would
 * store a part of a text as its value.
 */
export function rejectAbortedRequests (app: FastifyInstance): void {
  app.addHook('preValidation', ({ raw }, _reply, next) => {
    next(raw.httpVersionMajor === 2 && raw.aborted ? clientLeft() : undefined)
  })
}

/** States of a stream whose request is incomplete. */
const incompleteStates: unknown[] = [
  constants.NGHTTP2_STREAM_STATE_OPEN, constants.NGHTTP2_STREAM_STATE_HALF_CLOSED_LOCAL,
]

/** Adds a timeout for receiving an HTTP/2 request. Node.js has a timeout only for HTTP/1.1 requests. */
export function limitRequestTime (app: FastifyInstance, timeoutSeconds: number): void {
  const replies = new WeakMap<ServerHttp2Stream, FastifyReply>()

  function endIfIncomplete (stream: ServerHttp2Stream): void {
    if (!incompleteStates.includes(stream.state.state) || isLongUpload(stream)) return
    const reply = replies.get(stream)
    if (reply === undefined || reply.raw.headersSent) {
      close(stream)
      return
    }
    stream.once('finish', () => close(stream))
    const problem = new Problem('REQUEST_TIMEOUT', { timeoutSeconds })
    const { raw } = reply.request
    // An error on the request stops the body parser, which would otherwise treat the partial body as complete.
    if (raw.listenerCount('error') > 0) raw.destroy(problem)
    else reply.send(problem)
  }

  app.server.on('stream', (stream: ServerHttp2Stream) => {
    if (stream.endAfterHeaders) return
    const timer = setTimeout(endIfIncomplete, timeoutSeconds * 1000, stream)
    stream.once('close', () => clearTimeout(timer))
  })
  app.addHook('onRequest', (_request, reply, next) => {
    const { stream } = reply.raw as unknown as Partial<Http2ServerResponse<never>>
    if (stream !== undefined) replies.set(stream, reply)
    next()
  })
}

/** After a complete response, NO_ERROR asks the client to stop sending its request (RFC 9113, section 8.1). */
function close (stream: ServerHttp2Stream): void {
  stream.close(stream.writableFinished ? constants.NGHTTP2_NO_ERROR : constants.NGHTTP2_CANCEL)
}
