import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'

/**
 * Closes the pipelined responses of a closed connection. Node.js closes only the response that it is sending, so the
 * others would keep their places among the streams and snapshots forever.
 */
export function closeQueuedResponses (app: FastifyInstance): void {
  const queues = new WeakMap<Socket, Set<ServerResponse>>()
  app.addHook('onRequest', ({ raw: { socket } }, { raw: response }, next) => {
    if (response.socket !== null) return next()
    const queue = queues.get(socket) ?? new Set()
    if (!queues.has(socket)) socket.once('close', () => { for (const queued of queue) queued.destroy().emit('close') })
    queues.set(socket, queue.add(response))
    response.once('socket', () => queue.delete(response))
    next()
  })
}
