import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'

/** New connections can delay the start of the next handshake by this time. */
const delayMsMax = 50

interface Waiting {
  socket: Socket
  start: () => void
}

/**
 * Starts the handshakes of returning replicas while the listener has nothing to accept (docs/decisions/0177).
 *
 * Node.js accepts one connection in each turn of the event loop. If each turn also had a handshake, a rush would stay
 * in the queue of the listener, and other callers would wait behind it.
 */
export class ReconnectQueue {
  /** The oldest comes first. */
  readonly #waiting: Waiting[] = []
  #hasAccepted = false
  #isRunning = false

  /** Call this method for each new connection of the listener. */
  onAccept (): void {
    this.#hasAccepted = true
  }

  /** Calls `start` in a later turn, unless the socket closes before. */
  add (socket: Socket, start: () => void): void {
    const waiting = { socket, start }
    this.#waiting.push(waiting)
    socket.once('close', () => {
      const at = this.#waiting.indexOf(waiting)
      if (at !== -1) this.#waiting.splice(at, 1)
    })
    if (!this.#isRunning) void this.#run()
  }

  /** Closes the connections that have waited longest. */
  closeOldest (count: number): void {
    for (const { socket } of this.#waiting.splice(0, count)) socket.destroy()
  }

  async #run (): Promise<void> {
    this.#isRunning = true
    for (let startedAt = performance.now(); this.#waiting.length > 0;) {
      this.#hasAccepted = false
      await setImmediate()
      if (this.#hasAccepted && performance.now() - startedAt < delayMsMax) continue
      startedAt = performance.now()
      // In a long rush, the oldest client would give up during its handshake.
      this.#waiting.pop()?.start()
    }
    this.#isRunning = false
  }
}
