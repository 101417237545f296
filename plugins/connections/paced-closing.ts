import type { Server } from 'node:net'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { interceptClosing } from './node-internals.ts'

/** With TLS and an open stream, Node.js needs about 0.3 ms to close a connection. */
const closingsPerTurn = 64

/** Limits the connections that close in one turn of the event loop. A proxy that stops ends thousands at once. */
export function paceClosing (server: Server): void {
  const turns = new TurnQueue(closingsPerTurn)
  interceptClosing(server, (close) => turns.run(close))
}
