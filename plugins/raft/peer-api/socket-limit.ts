import type { Server, Socket } from 'node:net'
import { addressesOf } from '../../connections/pending-handshakes.ts'

/**
 * Limits the connections to the peer port. A new one closes the oldest, because a full port that
 * refuses new connections would also refuse the members.
 *
 * @returns a function that exempts the connection of a member
 */
export function limitSockets (server: Server, max: number): (socket: Socket) => void {
  /** The oldest comes first. */
  const sockets = new Map<string, Socket>()
  server.prependListener('connection', (socket: Socket) => {
    const key = addressesOf(socket)
    sockets.set(key, socket)
    socket.once('close', () => { if (sockets.get(key) === socket) sockets.delete(key) })
    if (sockets.size <= max) return
    const [oldestKey, oldest] = sockets.entries().next().value!
    sockets.delete(oldestKey)
    oldest.destroy()
  })
  return (socket) => { sockets.delete(addressesOf(socket)) }
}
