import type { Socket } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { setReading } from './node-internals.ts'

/** A step of a handshake takes up to about 3 ms. */
const groupSize = 16

const pauseMs = 25

/** While no client connects, the pause grows with the cost of a round. The waiting clients may never send anything. */
const quietMsPerSocket = 0.2

/**
 * Limits the handshakes that advance in one turn of the event loop. Otherwise, a thousand clients that respond
 * together stop the main thread for seconds, and a leader loses its role.
 *
 * The newest handshakes form one group, which always reads. The others take turns, one group at a time.
 */
export class HandshakeTurns {
  readonly #newest = new Set<Socket>()
  readonly #waiting = new Set<Socket>()
  #isRunning = false
  #hasGrown = false

  /** @param socket the TCP socket below a TLS socket */
  add (socket: Socket): void {
    if (this.#newest.add(socket).size <= groupSize) return
    const oldest = this.#newest.values().next().value!
    this.#newest.delete(oldest)
    this.#waiting.add(oldest)
    this.#hasGrown = true
    setReading(oldest, false)
    if (!this.#isRunning) void this.#run()
  }

  /** Call this method when the handshake has ended. */
  delete (socket: Socket): void {
    this.#newest.delete(socket)
    if (this.#waiting.delete(socket)) setReading(socket, true)
  }

  async #run (): Promise<void> {
    this.#isRunning = true
    while (this.#waiting.size > 0) {
      await sleep(pauseMs + (this.#hasGrown ? 0 : this.#waiting.size * quietMsPerSocket), undefined, { ref: false })
      this.#hasGrown = false
      for (const sockets = [...this.#waiting]; sockets.length > 0;) {
        const group = sockets.splice(0, groupSize)
        this.#setReading(group, true)
        await setImmediate()
        this.#setReading(group, false)
      }
    }
    this.#isRunning = false
  }

  #setReading (group: Socket[], isOn: boolean): void {
    for (const socket of group) if (this.#waiting.has(socket)) setReading(socket, isOn)
  }
}
