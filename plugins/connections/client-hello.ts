import type { Socket } from 'node:net'

/** Replicas offer one of these application protocols (ALPN) beside HTTP/1.1. No server selects it. */
const marks = ['changewell-start', 'changewell-reconnect'] as const

export type Mark = typeof marks[number]

/** The first message of a client library has a few KiB. */
const bytesMax = 16 * 1024

const noData = Buffer.alloc(0)

/** A client that can resume a session sends one of these: `session_ticket`, `psk_key_exchange_modes`. */
const resumptionExtensions = [35, 45]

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

  /** False for a client that would not use a session ticket. A replica stays connected until its ticket is too old. */
  get wantsTickets (): boolean {
    if (this.#mark !== undefined) return false
    return extensionsOf(this.#received)?.some((type) => resumptionExtensions.includes(type)) ?? true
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

/** Returns the types of the extensions (RFC 8446, section 4.1.2), or null unless the data is one whole record. */
function extensionsOf (hello: Buffer): number[] | null {
  try {
    if (hello.length !== 5 + hello.readUInt16BE(3) || hello.length !== 9 + hello.readUIntBE(6, 3)) return null
    // Skips the headers, the version and the random bytes, and then the session id, the ciphers and the compression.
    let at = 43
    at += 1 + hello.readUInt8(at)
    at += 2 + hello.readUInt16BE(at)
    at += 1 + hello.readUInt8(at)
    const types: number[] = []
    for (at += 2; at < hello.length; at += 4 + hello.readUInt16BE(at + 2)) types.push(hello.readUInt16BE(at))
    return types
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}

function ignore (): void {}
