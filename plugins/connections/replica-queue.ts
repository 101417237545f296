import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { Mark } from './client-hello.ts'

/** New connections can delay the start of the next handshake by this time. */
const delayMsMax = 50

/**
 * Each turn also has a slice of all other work, so one handshake for each turn would make a rush several times as long.
 * A turn starts one for each hundred that wait, up to this number.
 */
const startsPerTurnMax = 8

interface Waiting {
  socket: Socket
  start: () => void
}

/**
 * Starts the handshakes of replicas while the listener has nothing to accept (docs/decisions/0176). Replicas that have
 * lost their connection go last, because they have a copy.
 *
 * Node.js accepts one connection in each turn of the event loop. If each turn also had a handshake, a rush would stay
 * in the queue of the listener, and other callers would wait behind it.
 */
export class ReplicaQueue {
  /** The oldest comes first. */
  readonly #starting: Waiting[] = []
  readonly #returning: Waiting[] = []
  #hasAccepted = false
  #isRunning = false

  get size (): number {
    return this.#starting.length + this.#returning.length
  }

  /** Call this method for each new connection of the listener. */
  onAccept (): void {
    this.#hasAccepted = true
  }

  /** Calls `start` in a later turn, unless the socket closes before. */
  add (socket: Socket, mark: Mark, start: () => void): void {
    const queue = mark === 'changewell-start' ? this.#starting : this.#returning
    const waiting = { socket, start }
    queue.push(waiting)
    socket.once('close', () => {
      const at = queue.indexOf(waiting)
      if (at !== -1) queue.splice(at, 1)
    })
    if (!this.#isRunning) void this.#run()
  }

  /** Closes the connections that have waited longest. */
  closeOldest (count: number): void {
    const returning = this.#returning.splice(0, count)
    for (const { socket } of [...returning, ...this.#starting.splice(0, count - returning.length)]) socket.destroy()
  }

  async #run (): Promise<void> {
    this.#isRunning = true
    for (let startedAt = performance.now(); this.size > 0;) {
      this.#hasAccepted = false
      await setImmediate()
      if (this.#hasAccepted && performance.now() - startedAt < delayMsMax) continue
      startedAt = performance.now()
      const count = this.#hasAccepted ? 1 : Math.min(startsPerTurnMax, Math.ceil(this.size / 100))
      // In a long rush, the oldest client would give up during its handshake.
      for (let started = 0; started < count; started++) (this.#starting.pop() ?? this.#returning.pop())?.start()
    }
    this.#isRunning = false
  }
}
