import type { Socket } from 'node:net'

/** The client libraries offer this application protocol (ALPN) beside HTTP/1.1 when they reconnect. */
const reconnectProtocol = 'changewell-reconnect'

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
  #isReconnect = false

  /** @param onStart called with the first data. `isReconnect` is true if a replica has lost its connection. */
  constructor (socket: Socket, onStart: (isReconnect: boolean) => void) {
    this.#socket = socket
    socket.on('data', this.#receive).on('end', this.#end).on('error', ignore)
    socket.once('data', (chunk: Buffer) => {
      // The protocols precede the key shares, so they are in the first packet.
      this.#isReconnect = chunk.length <= bytesMax && chunk.includes(reconnectProtocol)
      onStart(this.#isReconnect)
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
    if (this.#isReconnect) this.#socket.destroy()
    else this.#socket.pause()
  }

  readonly #end = (): void => { this.#socket.end() }
}

function ignore (): void {}
