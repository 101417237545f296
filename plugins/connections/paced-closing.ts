import type { Server, Socket } from 'node:net'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'

/** With TLS and an open stream, Node.js needs about 0.3 ms to close a connection. */
const closingsPerTurn = 64

/** Limits the connections that close in one turn of the event loop. A proxy that stops ends thousands at once. */
export function paceClosing (server: Server): void {
  const turns = new TurnQueue(closingsPerTurn)

  function final (this: Socket, done: (error?: Error | null) => void): void {
    turns.run(() => (Object.getPrototypeOf(this) as Socket)._final.call(this, done))
  }

  function destroy (this: Socket, error: NodeJS.ErrnoException | null, done: (error?: Error | null) => void): void {
    const task = (): void => (Object.getPrototypeOf(this) as Socket)._destroy.call(this, error, done)
    // Node.js fails if a destroyed socket gets data. After an error of a read, it has stopped reading.
    if (error?.syscall === 'read') turns.run(task)
    else task()
  }

  function pace (socket: Socket): void {
    socket._final = final
    socket._destroy = destroy
  }

  // With TLS, a connection that still waits for its handshake has only the TCP socket.
  server.on('connection', pace).on('secureConnection', pace)
}
