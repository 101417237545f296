import type { Socket } from 'node:net'
import type { SecureContext, Server } from 'node:tls'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { ClientHello } from './client-hello.ts'
import { takeTlsStarter } from './node-internals.ts'
import { PendingHandshakes, type HandshakeLimits } from './pending-handshakes.ts'
import type { ReplicaQueue } from './replica-queue.ts'

const startsPerTurn = 16

/**
 * In a rush, the first message of a client can arrive long after its connection. Closing such a connection would save
 * almost nothing, and would make the client start again.
 */
const silenceLimits: HandshakeLimits = { max: Infinity, timeoutMs: 60_000 }

export interface HandshakeOptions extends HandshakeLimits {
  /** Absent if the server has no replicas as clients. */
  replicas?: ReplicaQueue | undefined
  /** Returns the context for clients that would not use a session ticket. */
  withoutTickets: () => SecureContext
}

/**
 * Decides when the TLS handshake of each new connection starts. Replicas wait for all other clients. The limits do not
 * apply to them meanwhile, nor to clients that may yet be replicas. Both give up their place if the server is full.
 *
 * @returns a function that aborts all running and waiting handshakes
 */
export function scheduleHandshakes (server: Server, options: HandshakeOptions): () => void {
  const { replicas, withoutTickets } = options
  const pending = new PendingHandshakes(options)
  const silent = replicas === undefined ? pending : new PendingHandshakes(silenceLimits)
  const starts = new TurnQueue(startsPerTurn)
  const startTls = takeTlsStarter(server)
  let connections = 0

  function accept (socket: Socket): void {
    let hasStarted = false
    const hello = new ClientHello(socket, (mark) => {
      silent.delete(socket)
      if (mark === undefined || replicas === undefined) {
        pending.add(socket)
        return starts.run(start)
      }
      replicas.add(socket, mark, () => {
        if (socket.readable) pending.add(socket)
        start()
      })
    })

    function start (): void {
      if (!socket.readable) return
      hasStarted = true
      const context = hello.wantsTickets ? undefined : withoutTickets()
      hello.release()
      startTls!(socket, context)
      pending.onStart(socket)
    }

    replicas?.onAccept()
    connections++
    if (replicas !== undefined && connections >= server.maxConnections && !silent.abortOldest()) replicas.closeOldest(1)
    silent.add(socket)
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
    silent.abortAll()
    pending.abortAll()
  }
}
