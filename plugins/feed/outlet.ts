import type { ServerResponse } from 'node:http'
import { onStalled } from '../http/stalled-clients/index.ts'

export interface OutletListener {
  /** Follows a `write` that has returned false. */
  onDrain: () => void
  /** Follows each kind of end. */
  onClose: () => void
  /** The client has taken none of the waiting data for `stallSeconds`. */
  onStall: () => void
  stallSeconds: number
}

/** The transport of one stream. */
export interface Outlet {
  /** Has the send buffer, and can abort the connection. */
  readonly response: ServerResponse
  listen: (listener: OutletListener) => void
  /** Sends whole lines or events. Returns false if the send buffer is filling. */
  write: (bytes: Buffer) => boolean
  /** Ends the stream after the data in the send buffer. */
  end: (isShutdown: boolean) => void
}

/** Sends a stream as the body of a response whose headers were sent. */
export class ResponseOutlet implements Outlet {
  readonly response: ServerResponse

  constructor (response: ServerResponse) {
    this.response = response
  }

  listen ({ onDrain, onClose, onStall, stallSeconds }: OutletListener): void {
    onStalled(this.response, stallSeconds, onStall)
    this.response.on('drain', onDrain).on('close', onClose).on('error', onClose)
  }

  write (bytes: Buffer): boolean {
    const { response } = this
    return response.writableEnded || writeDirectly(response, bytes) || response.write(bytes)
  }

  end (isShutdown: boolean): void {
    const { response } = this
    // A reader that used the connection again would return to the stopping node.
    const { socket, chunkedEncoding: isHttp1 } = response
    if (isShutdown && isHttp1) response.once('finish', () => socket?.end())
    response.end()
  }
}

/** Larger chunks could fill the buffer of a socket. */
const directBytesMax = 8 * 1024

/** The last chunk with its HTTP/1.1 framing, which many streams send one after another. */
let lastFramed: { bytes: Buffer, framed: Buffer } | null = null

/**
 * Writes a small chunk to an idle HTTP/1.1 connection (RFC 9112, section 7.1). `response.write` would add the framing
 * for each stream, and keep four buffers per stream in memory until all streams have written.
 *
 * @returns false if the caller must use `response.write`
 */
function writeDirectly (response: ServerResponse, bytes: Buffer): boolean {
  if (!response.chunkedEncoding || response.writableLength > 0 || bytes.length > directBytesMax) return false
  const { socket } = response
  if (socket?.writable !== true) return false
  if (lastFramed?.bytes !== bytes) {
    lastFramed = { bytes, framed: Buffer.concat([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from('\r\n')]) }
  }
  socket.write(lastFramed.framed)
  return true
}
