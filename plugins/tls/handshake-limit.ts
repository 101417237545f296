import type { Socket } from 'node:net'
import type { Server } from 'node:tls'
import { HandshakeTurns } from './handshake-turns.ts'

export interface HandshakeLimits {
  /** Maximum number of concurrent handshakes. */
  max: number
  timeoutMs: number
}

/**
 * Limits the number and duration of TLS handshakes. At the limit, a new handshake aborts the oldest handshake. This
 * prevents clients that never finish their handshakes from exhausting the memory or blocking other clients.
 *
 * @returns a function that aborts all running handshakes
 */
export function limitHandshakes (server: Server, { max, timeoutMs }: HandshakeLimits): () => void {
  const pending = new Map<string, { socket: Socket, timer: NodeJS.Timeout }>()
  const turns = new HandshakeTurns()
  const remove = (key: string): void => {
    const handshake = pending.get(key)
    if (handshake === undefined) return
    clearTimeout(handshake.timer)
    turns.delete(handshake.socket)
    pending.delete(key)
  }
  server.on('connection', (socket: Socket) => {
    const key = keyOf(socket)
    // The client has reset its connection, or an earlier one with the same addresses.
    pending.get(key)?.socket.destroy()
    remove(key)
    const [oldest] = pending.keys()
    if (oldest !== undefined && pending.size >= max) {
      const { socket: oldestSocket } = pending.get(oldest)!
      remove(oldest)
      oldestSocket.destroy()
    }
    const timer = setTimeout(() => socket.destroy(), timeoutMs).unref()
    pending.set(key, { socket, timer })
    turns.add(socket)
    socket.once('close', () => { if (pending.get(key)?.socket === socket) remove(key) })
  })
  // `secureConnection` passes the TLS socket, but the `connection` event passes the TCP socket.
  // Both have the same addresses.
  server.on('secureConnection', (socket: Socket) => remove(keyOf(socket)))
  return () => { for (const { socket } of pending.values()) socket.destroy() }
}

function keyOf ({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}
