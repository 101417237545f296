import { maxHeaderSize, STATUS_CODES, type IncomingMessage, type Server } from 'node:http'
import type { Http2ServerResponse } from 'node:http2'
import type { Duplex } from 'node:stream'
import type { Socket } from 'node:net'
import type { ConnectionError, FastifyInstance } from 'fastify'
import { isResponding } from '../../connections/node-internals.ts'
import { Problem } from '../../../model/problem.ts'
import { isLongUpload } from '../long-uploads.ts'
import { renderProblem, type ErrorTable } from './render.ts'

/** `maxHeaderSize` is set only if the server overrides the limit of the process. */
type HttpServer = Server & { maxHeaderSize?: number }

/** Headers and metrics for responses that do not pass through Fastify. */
export interface RawResponseHooks {
  /** Headers of every response, including a new request id. The client's own request id is not available here. */
  headersOf: (app: FastifyInstance) => Record<string, string>
  /** Called after each response. The method is `none` if there was no valid request. */
  onResponse: (app: FastifyInstance, method: string, status: number) => void
}

const noHooks: RawResponseHooks = { headersOf: () => ({}), onResponse: () => {} }

/**
 * Returns a handler for Fastify's option `clientErrorHandler`. The handler sends a problem document for malformed HTTP,
 * oversized headers and request timeouts. Fastify calls the handler with the instance as `this`.
 */
export function clientErrorHandler (errors: ErrorTable, hooks = noHooks) {
  return function handleClientError (this: FastifyInstance | void, error: ConnectionError, socket: Socket): void {
    // Node.js reports the timeout of a request only once.
    if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && isLongUpload(socket)) return
    if (error.code === 'ECONNRESET' || !socket.writable) {
      socket.destroy(error)
      return
    }
    // After a failed TLS handshake, the node cannot send a response.
    if (/^ERR_(SSL|TLS)_/.test(error.code)) {
      socket.destroy()
      return
    }
    const problem = toProblem(error, this?.server)
    if (!isResponding(socket)) {
      respond(errors, hooks, this, 'none', problem, socket)
      return
    }
    // Do not send a problem document, because it would become part of the response that is in progress.
    socket.destroy(error)
    if (!this) return
    const { status } = errors[problem.code]
    this.log.info({ ...problem.params, status, code: problem.code, err: error }, 'connection closed, a request got no response')
    hooks.onResponse(this, 'none', status)
  }
}

/**
 * Returns a handler for the server event `connect` that rejects CONNECT with a problem document. By default, Node.js
 * closes the connection without a response. For HTTP/2, the event passes a response instead of a socket.
 */
export function connectHandler (errors: ErrorTable, app: FastifyInstance, hooks = noHooks) {
  return function handleConnect (_request: IncomingMessage, socket: Duplex | Http2ServerResponse): void {
    const problem = new Problem('BAD_REQUEST', { reason: 'CONNECT is not supported, because this server is not a proxy' })
    if (!('writeHead' in socket)) {
      socket.on('error', () => socket.destroy())
      respond(errors, hooks, app, 'CONNECT', problem, socket)
      // Node.js no longer manages this socket. Without this timer, the client could keep it open and delay a shutdown.
      setTimeout(() => socket.destroy(), 1000).unref()
      return
    }
    const common = hooks.headersOf(app)
    const { status, headers, body } = renderProblem(errors, problem, common['x-request-id'])
    socket.writeHead(status, { ...headers, ...common }).end(body)
    hooks.onResponse(app, 'CONNECT', status)
  }
}

function respond (
  errors: ErrorTable, hooks: RawResponseHooks, app: FastifyInstance | void, method: string, problem: Problem,
  socket: Duplex
): void {
  const common = app === undefined ? {} : hooks.headersOf(app)
  const id = common['x-request-id']
  const { status, headers, body } = renderProblem(errors, problem, id)
  app?.log.debug({ ...problem.params, reqId: id, method, status, code: problem.code }, 'request rejected')
  const lines = Object.entries({ ...headers, ...common }).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}` +
    `content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`)
  if (app !== undefined) hooks.onResponse(app, method, status)
}

function toProblem (error: ConnectionError, server?: HttpServer): Problem {
  switch (error.code) {
    case 'HPE_HEADER_OVERFLOW':
      return new Problem('HEADERS_TOO_LARGE', { limitBytes: server?.maxHeaderSize ?? maxHeaderSize })
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new Problem('REQUEST_TIMEOUT', { timeoutSeconds: (server?.requestTimeout ?? 0) / 1000 })
    default:
      return new Problem('BAD_REQUEST', { reason: 'malformed HTTP/1.1' })
  }
}
