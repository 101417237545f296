import type { FastifyReply, FastifyRequest } from 'fastify'
import { WebSocketServer, type WebSocket } from 'ws'
import { Problem } from '../../model/problem.ts'
import { canReplaceParser, listenersOfParser } from '../connections/node-internals.ts'

/** The largest report has about half of this size, unless it has needless escapes. */
const messageBytesMax = 32 * 1024

const server = new WebSocketServer({
  noServer: true,
  clientTracking: false,
  handleProtocols: () => false,
  // One frame of a connection in each turn of the event loop. The owner of the socket paces the work for it.
  allowSynchronousEvents: false,
  autoPong: false,
  maxPayload: messageBytesMax,
  maxFragments: 64,
  maxBufferedChunks: 256,
})

/** The library handles a request before it returns, so an error reaches the route. */
server.on('wsClientError', (error) => {
  throw new Problem('BAD_REQUEST', { reason: `the WebSocket handshake is invalid (${error.message})` })
})

/** False if this version of Node.js lacks a private part. The node then ignores the header `Upgrade`. */
export const hasWebSockets = canReplaceParser()

export function asksForWebSocket ({ raw }: FastifyRequest): boolean {
  const { upgrade, connection = '' } = raw.headers
  if (upgrade?.toLowerCase() !== 'websocket' || !hasWebSockets) return false
  return raw.method === 'GET' && raw.httpVersion === '1.1' && /(^|,)\s*upgrade\s*(,|$)/i.test(connection)
}

/**
 * Waits until the earlier responses of the connection are sent.
 *
 * @throws Problem ORIGIN_NOT_ALLOWED, because browsers apply no CORS to WebSockets (RFC 6455, section 10.2)
 */
export async function prepareWebSocket (request: FastifyRequest, { raw: response }: FastifyReply): Promise<void> {
  const { origin, host } = request.headers
  // Behind a proxy that ends TLS, the page of the node has HTTPS, but the request does not.
  const isOwn = origin === `https://${host}` || origin === `${request.protocol}://${host}`
  if (origin !== undefined && !isOwn && !request.server.cors.isAllowed(request)) {
    throw new Problem('ORIGIN_NOT_ALLOWED', { origin })
  }
  if (response.socket !== null || response.destroyed) return
  await new Promise((resolve) => response.once('socket', resolve).once('close', resolve))
}

/**
 * Responds with 101 and the headers of the reply. The request has passed through Fastify like any other, and its
 * response stays open as long as the connection. With a listener for `upgrade`, Node.js would instead divert all
 * requests that offer any protocol, such as the `h2c` of Java and curl.
 *
 * @returns null if the client has disconnected
 * @throws Problem BAD_REQUEST
 */
export function acceptWebSocket ({ raw }: FastifyRequest, reply: FastifyReply): WebSocket | null {
  const { socket } = raw
  const parserListeners = listenersOfParser(socket)
  let accepted: WebSocket | null = null
  const addHeaders = (lines: string[]): void => {
    for (const [name, value] of Object.entries(reply.getHeaders())) lines.push(`${name}: ${String(value)}`)
  }
  server.on('headers', addHeaders)
  try {
    server.handleUpgrade(raw, socket, Buffer.alloc(0), (webSocket) => { accepted = webSocket })
  } catch (error) {
    // The library leaves a listener on the socket.
    reply.header('connection', 'close')
    throw error
  } finally {
    server.off('headers', addHeaders)
  }
  for (const listener of parserListeners) socket.off('data', listener)
  socket.resume()
  reply.hijack()
  // This call sends nothing. It gives the metrics the status, and prevents an error response on the connection.
  reply.raw.writeHead(101)
  return accepted
}
