import type { FastifyReply, FastifyRequest } from 'fastify'
import { ResponseOutlet, type Outlet } from '../../feed/outlet.ts'
import { SocketOutlet } from '../../feed/socket-outlet.ts'
import type { Framing } from '../../feed/tail.ts'
import { acceptWebSocket, asksForWebSocket, hasWebSockets } from '../../http/websocket.ts'

const mediaTypes = { sse: 'text/event-stream; charset=utf-8', ndjson: 'application/x-ndjson; charset=utf-8' }

/**
 * Sends the head of a stream. Returns null if no stream follows.
 *
 * @throws Problem BAD_REQUEST
 */
export function openOutlet (request: FastifyRequest, reply: FastifyReply, framing: Framing): Outlet | null {
  request.blocked = true
  reply.header('changewell-heartbeat-seconds', request.server.config.streamHeartbeatSeconds)
  // The head and the first lines then need only one system call.
  const socket = request.raw.httpVersionMajor === 1 ? reply.raw.socket : null
  socket?.cork()
  process.nextTick(() => socket?.uncork())
  if (asksForWebSocket(request)) return openSocket(request, reply)
  reply.header('content-type', mediaTypes[framing])
  reply.header('x-accel-buffering', 'no')
  if (hasWebSockets) reply.header('changewell-websocket', 'true')
  reply.hijack()
  reply.raw.writeHead(200, reply.getHeaders() as Record<string, string>)
  reply.raw.flushHeaders()
  if (request.method !== 'HEAD') return new ResponseOutlet(reply.raw)
  reply.raw.end()
  return null
}

function openSocket (request: FastifyRequest, reply: FastifyReply): Outlet | null {
  const { config, database, seams } = request.server
  const socket = acceptWebSocket(request, reply)
  if (socket === null) return null
  // Browsers and Java cannot read the headers of the response.
  const opened = { clusterId: database.clusterId, heartbeatSeconds: config.streamHeartbeatSeconds }
  socket.send(`${JSON.stringify({ opened })}\n`)
  return new SocketOutlet(reply.raw, socket, seams.streams.onSocket(request))
}
