import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { closeDeadConnections } from './dead-connections.ts'
import { closeQueuedResponses } from './queued-responses.ts'

/** Smaller responses are not monitored, because the system buffers them completely. */
const smallBytesMax = 64 * 1024

/**
 * Aborts large responses, such as snapshots, if the client has stopped reading. A stalled response holds memory, and
 * a stalled snapshot also holds a view of the database. Feed streams call `onStalled` themselves, because they count
 * closed streams by reason.
 */
async function stalledClients (app: FastifyInstance): Promise<void> {
  const { streamStallSeconds } = app.config
  closeDeadConnections(app)
  closeQueuedResponses(app)
  app.addHook('onSend', (_request, { raw }, payload, done) => {
    if (isLarge(payload)) onStalled(raw, streamStallSeconds, () => raw.destroy())
    done()
  })
}

function isLarge (payload: unknown): boolean {
  if (typeof payload === 'string' || payload instanceof Buffer) return payload.length > smallBytesMax
  return payload !== null && payload !== undefined
}

/**
 * Calls `stalled` if a client reads nothing for `seconds` while data is waiting. A slow client that makes progress is
 * not affected. Detection can take up to twice this time. Data in the socket buffer of the system counts as read.
 */
export function onStalled (response: ServerResponse, seconds: number, stalled: () => void): void {
  // Node.js restarts the socket timeout on each write, and whenever a partial write has made progress. The timeout also
  // fires on an idle connection, so check that data is waiting.
  response.setTimeout(seconds * 1000, () => {
    if (response.writableLength > 0) stalled()
  })
}

/** Completes `onStalled` for a client that sends data, because each read also restarts the timeout of a socket. */
export function onStalledSender (socket: Socket, seconds: number, stalled: () => void): void {
  let progress = { sentBytes: -1, at: 0 }
  socket.on('data', () => {
    if (socket.writableLength === 0) return
    const sentBytes = socket.bytesWritten - socket.writableLength
    if (sentBytes !== progress.sentBytes) progress = { sentBytes, at: performance.now() }
    else if (performance.now() - progress.at > seconds * 1000) stalled()
  })
}

export default fp(stalledClients, { name: 'stalled-clients', fastify: '5.x' })
