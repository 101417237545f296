import type { Socket } from 'node:net'
import type { Server } from 'node:tls'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { ClientHello } from './client-hello.ts'
import { takeTlsStarter } from './node-internals.ts'
import { PendingHandshakes, type HandshakeLimits } from './pending-handshakes.ts'
import type { ReplicaQueue } from './replica-queue.ts'

const startsPerTurn = 16

/**
 * Decides when the TLS handshake of each new connection starts. Replicas wait for all other clients.
 * Meanwhile, `limits` do not apply to them, but they give up their place if the server has no other one.
 *
 * @param replicas absent if the server has no replicas as clients
 * @returns a function that aborts all running and waiting handshakes
 */
export function scheduleHandshakes (server: Server, limits: HandshakeLimits, replicas?: ReplicaQueue): () => void {
  const pending = new PendingHandshakes(limits)
  const starts = new TurnQueue(startsPerTurn)
  const startTls = takeTlsStarter(server)
  let connections = 0

  function accept (socket: Socket): void {
    let hasStarted = false
    const hello = new ClientHello(socket, (mark) => {
      if (mark === undefined || replicas === undefined) return starts.run(start)
      pending.delete(socket)
      replicas.add(socket, mark, () => {
        if (socket.readable) pending.add(socket)
        start()
      })
    })

    function start (): void {
      if (!socket.readable) return
      hasStarted = true
      hello.release()
      startTls!(socket)
      pending.onStart(socket)
    }

    pending.add(socket)
    replicas?.onAccept()
    connections++
    if (connections >= server.maxConnections) replicas?.closeOldest(1)
    socket.once('close', () => {
      connections--
      // After the start, Node.js emits this error itself.
      if (!hasStarted) server.emit('tlsClientError', Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }), socket)
    })
  }

  // If Node.js starts the handshakes itself, only the limits apply.
  server.on('connection', startTls === null ? (socket: Socket) => pending.add(socket) : accept)
  server.on('secureConnection', (socket: Socket) => pending.delete(socket))
  return () => {
    replicas?.closeOldest(Infinity)
    pending.abortAll()
  }
}
