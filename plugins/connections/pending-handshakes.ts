import type { Socket } from 'node:net'
import { HandshakeTurns } from './handshake-turns.ts'

export interface HandshakeLimits {
  /** Maximum number of concurrent handshakes. */
  max: number
  timeoutMs: number
}

/**
 * Limits the number and duration of TLS handshakes. At the limit, a new handshake aborts the oldest handshake. This
 * prevents clients that never finish their handshakes from exhausting the memory or blocking other clients.
 */
export class PendingHandshakes {
  readonly #limits: HandshakeLimits
  readonly #turns = new HandshakeTurns()
  /** The TCP sockets, by their addresses. The oldest comes first. */
  readonly #all = new Map<string, { socket: Socket, timer: NodeJS.Timeout }>()

  constructor (limits: HandshakeLimits) {
    this.#limits = limits
  }

  add (socket: Socket): void {
    const key = addressesOf(socket)
    // The client has reset its connection, or an earlier one with the same addresses.
    this.#abort(key)
    if (this.#all.size >= this.#limits.max) this.abortOldest()
    const timer = setTimeout(() => socket.destroy(), this.#limits.timeoutMs).unref()
    this.#all.set(key, { socket, timer })
    socket.once('close', () => { if (this.#all.get(key)?.socket === socket) this.#remove(key) })
  }

  /** Call this method when OpenSSL has taken over the input of the socket. */
  onStart (socket: Socket): void {
    this.#turns.add(socket)
  }

  /** @param socket an open TCP socket, or the TLS socket on top of it, which has the same addresses */
  delete (socket: Socket): void {
    this.#remove(addressesOf(socket))
  }

  /** Returns false if there is none. */
  abortOldest (): boolean {
    const key = this.#all.keys().next().value
    if (key !== undefined) this.#abort(key)
    return key !== undefined
  }

  abortAll (): void {
    for (const key of this.#all.keys()) this.#abort(key)
  }

  #abort (key: string): void {
    this.#all.get(key)?.socket.destroy()
    this.#remove(key)
  }

  #remove (key: string): void {
    const handshake = this.#all.get(key)
    if (handshake === undefined) return
    clearTimeout(handshake.timer)
    this.#turns.delete(handshake.socket)
    this.#all.delete(key)
  }
}

/** Identifies a connection. A TLS socket has the same addresses as its TCP socket. */
export function addressesOf ({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}
