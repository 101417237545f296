import type { Socket } from 'node:net'
import { writeU64 } from '../../../lib/binary.ts'
import type { Message } from '../core/index.ts'
import { messageBytesMax, writeMessage } from './codec.ts'

/**
 * After the handshake, both nodes send frames. A frame consists of a length (u32), a kind (u8) and a payload. The
 * length is the size of the kind and the payload. The payload of a request, response or failure starts with the number
 * of the request (u32). A request continues with the method (u8). The payload of a pong is the clock of the sender
 * (u64, milliseconds since 1970).
 *
 * Frames of an unknown kind are ignored, so a later release can add optional kinds. A required addition, such as a new
 * message type, needs a new protocol version.
 */
export const frameKinds = { message: 1, request: 2, response: 3, failure: 4, ping: 5, pong: 6 } as const

export const frameHeadBytes = 5

export function writeFrameHead (target: Buffer, at: number, kind: number, payloadBytes: number): void {
  target.writeUInt32BE(payloadBytes + 1, at)
  target[at + 4] = kind
}

/** Returns the payload of a pong. */
export function encodeClock (): Buffer {
  const payload = Buffer.allocUnsafe(8)
  writeU64(payload, Date.now(), 0)
  return payload
}

/** The received bytes are not a valid frame. */
export class FrameError extends Error {
  override readonly name = 'FrameError'
}

/**
 * Splits a byte stream into frames. A payload within one chunk is a view of that chunk; other payloads are copied once.
 * Memory is allocated only for received bytes, regardless of the length that a frame declares.
 */
export class FrameReader {
  readonly #bytesMax: number
  readonly #onFrame: (kind: number, payload: Buffer) => void
  /** The received parts of the incomplete frame. */
  #parts: Buffer[] = []
  #receivedBytes = 0
  /**
   * The size of the incomplete frame, including its head. Until the length is known, this is only the size of the head.
   */
  #neededBytes = 0

  constructor (bytesMax: number, onFrame: (kind: number, payload: Buffer) => void) {
    this.#bytesMax = bytesMax
    this.#onFrame = onFrame
  }

  /** @throws FrameError for an invalid frame length, and any error that `onFrame` throws */
  push (chunk: Buffer): void {
    let at = this.#receivedBytes > 0 ? this.#completeFrame(chunk) : 0
    while (chunk.length - at >= frameHeadBytes) {
      const end = at + this.#frameBytes(chunk, at)
      if (end > chunk.length) break
      this.#onFrame(chunk[at + 4]!, chunk.subarray(at + frameHeadBytes, end))
      at = end
    }
    if (at < chunk.length) this.#startFrame(chunk.subarray(at))
  }

  #startFrame (part: Buffer): void {
    this.#parts.push(part)
    this.#receivedBytes = part.length
    this.#neededBytes = part.length < frameHeadBytes ? frameHeadBytes : this.#frameBytes(part, 0)
  }

  /** Adds bytes to the incomplete frame. Returns the offset of the first unused byte of the chunk. */
  #completeFrame (chunk: Buffer): number {
    let at = 0
    while (this.#receivedBytes > 0 && at < chunk.length) {
      const part = chunk.subarray(at, at + this.#neededBytes - this.#receivedBytes)
      this.#parts.push(part)
      this.#receivedBytes += part.length
      at += part.length
      if (this.#receivedBytes < this.#neededBytes) break
      const bytes = Buffer.concat(this.#parts, this.#receivedBytes)
      this.#parts = [bytes]
      this.#neededBytes = this.#frameBytes(bytes, 0)
      if (this.#receivedBytes < this.#neededBytes) continue
      this.#parts = []
      this.#receivedBytes = 0
      this.#onFrame(bytes[4]!, bytes.subarray(frameHeadBytes))
    }
    return at
  }

  #frameBytes (bytes: Buffer, at: number): number {
    const length = bytes.readUInt32BE(at)
    if (length < 1 || length > this.#bytesMax) {
      throw new FrameError(`invalid frame length ${length}: must be from 1 to ${this.#bytesMax}`)
    }
    return 4 + length
  }
}

const chunkBytes = 64 * 1024

/**
 * Writes frames to a socket. Copies frames into reused chunks of memory, because a copy costs less than an allocation.
 * Frames that are added during a write to the socket are sent together after this write.
 */
export class FrameWriter {
  readonly #socket: Socket
  /** The chunk that is being filled. */
  #chunk: Buffer | null = null
  /** Number of used bytes in `#chunk`. */
  #at = 0
  #fullChunks: Buffer[] = []
  /** A written chunk, kept for reuse. */
  #spareChunk: Buffer | null = null
  #isWriting = false
  #isTickScheduled = false
  #isImmediateScheduled = false
  #pendingBytes = 0
  #sentBytes = 0

  constructor (socket: Socket) {
    this.#socket = socket
  }

  /** Bytes that the operating system has not accepted yet. */
  get pendingBytes (): number {
    return this.#pendingBytes
  }

  /** Bytes that the operating system has accepted. */
  get sentBytes (): number {
    return this.#sentBytes
  }

  /** Raft produces its messages within one turn of the event loop, so they are flushed right after that turn. */
  writeMessage (message: Message): void {
    const chunk = this.#reserve(frameHeadBytes + messageBytesMax(message))
    const end = writeMessage(message, chunk, this.#at + frameHeadBytes)
    writeFrameHead(chunk, this.#at, frameKinds.message, end - this.#at - frameHeadBytes)
    this.#advanceTo(end)
    if (this.#isTickScheduled) return
    this.#isTickScheduled = true
    process.nextTick(() => {
      this.#isTickScheduled = false
      this.#flush()
    })
  }

  /** Requests and responses come from many separate callbacks, so they are flushed after all pending callbacks. */
  writeFrame (kind: number, parts: readonly Uint8Array[] = []): void {
    let bytes = 0
    for (const part of parts) bytes += part.length
    const chunk = this.#reserve(frameHeadBytes + bytes)
    writeFrameHead(chunk, this.#at, kind, bytes)
    let at = this.#at + frameHeadBytes
    for (const part of parts) {
      chunk.set(part, at)
      at += part.length
    }
    this.#advanceTo(at)
    if (this.#isImmediateScheduled) return
    this.#isImmediateScheduled = true
    setImmediate(() => {
      this.#isImmediateScheduled = false
      this.#flush()
    })
  }

  #advanceTo (end: number): void {
    this.#pendingBytes += end - this.#at
    this.#at = end
  }

  /** Returns a chunk with room for this many bytes at `#at`. */
  #reserve (bytes: number): Buffer {
    if (this.#chunk !== null && this.#chunk.length - this.#at >= bytes) return this.#chunk
    if (this.#chunk !== null && this.#at > 0) this.#fullChunks.push(this.#chunk.subarray(0, this.#at))
    this.#at = 0
    if (bytes <= chunkBytes) {
      this.#chunk = this.#spareChunk ?? Buffer.allocUnsafeSlow(chunkBytes)
      this.#spareChunk = null
    } else {
      this.#chunk = Buffer.allocUnsafeSlow(bytes)
    }
    return this.#chunk
  }

  #flush (): void {
    if (this.#isWriting || this.#pendingBytes === 0 || this.#socket.destroyed) return
    const chunk = this.#chunk!
    const bytes = this.#pendingBytes
    this.#isWriting = true
    this.#socket.cork()
    for (const full of this.#fullChunks) this.#socket.write(full)
    this.#socket.write(chunk.subarray(0, this.#at), (error) => {
      if (error !== null && error !== undefined) return
      if (chunk.length === chunkBytes) this.#spareChunk = chunk
      this.#isWriting = false
      this.#pendingBytes -= bytes
      this.#sentBytes += bytes
      this.#flush()
    })
    this.#socket.uncork()
    this.#fullChunks = []
    this.#chunk = null
    this.#at = 0
  }
}
