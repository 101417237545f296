import type { Socket } from 'node:net'

/** Replicas offer one of these application protocols (ALPN) beside HTTP/1.1. No server selects it. */
const marks = ['changewell-start', 'changewell-reconnect'] as const

export type Mark = typeof marks[number]

/** The first message of a client library has a few KiB. */
const bytesMax = 16 * 1024

const noData = Buffer.alloc(0)

/**
 * Reads the first TLS message of a client before OpenSSL does. The socket of a client that gives up therefore closes
 * without a handshake.
 */
export class ClientHello {
  readonly #socket: Socket
  #received: Buffer = noData
  #mark: Mark | undefined

  /** @param onStart called with the first data. Only replicas have a mark. */
  constructor (socket: Socket, onStart: (mark: Mark | undefined) => void) {
    this.#socket = socket
    socket.on('data', this.#receive).on('end', this.#end).on('error', ignore)
    socket.once('data', (chunk: Buffer) => {
      // The protocols precede the key shares, so they are in the first packet.
      if (chunk.length <= bytesMax) this.#mark = marks.find((mark) => chunk.includes(mark))
      onStart(this.#mark)
    })
  }

  /** Returns the data to the socket. Start TLS in the same turn. */
  release (): void {
    this.#socket.pause().off('data', this.#receive).off('end', this.#end).unshift(this.#received)
    this.#received = noData
  }

  readonly #receive = (chunk: Buffer): void => {
    this.#received = Buffer.concat([this.#received, chunk])
    if (this.#received.length <= bytesMax) return
    // Thousands of replicas can wait for minutes. All other clients wait only for a few turns.
    if (this.#mark !== undefined) this.#socket.destroy()
    else this.#socket.pause()
  }

  readonly #end = (): void => { this.#socket.end() }
}

function ignore (): void {}
