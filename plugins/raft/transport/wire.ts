import { readU64, writeU64 } from '../../../lib/binary.ts'
import type { NodeId } from '../core/index.ts'

const nodeIdBytes = 8

/** Writes big-endian numbers, node ids, text and bytes to a buffer. The buffer must be large enough. */
export class WireWriter {
  readonly #buffer: Buffer
  #at: number

  constructor (buffer: Buffer, at: number) {
    this.#buffer = buffer
    this.#at = at
  }

  /** The offset of the next write. */
  get at (): number {
    return this.#at
  }

  u8 (value: number): this {
    this.#buffer[this.#at++] = value
    return this
  }

  u16 (value: number): this {
    this.#at = this.#buffer.writeUInt16BE(value, this.#at)
    return this
  }

  u32 (value: number): this {
    this.#at = this.#buffer.writeUInt32BE(value, this.#at)
    return this
  }

  u64 (value: number): this {
    this.#at = writeU64(this.#buffer, value, this.#at)
    return this
  }

  flag (value: boolean): this {
    return this.u8(value ? 1 : 0)
  }

  /** Writes a node id (16 hex digits) as 8 bytes. */
  id (id: NodeId): this {
    if (id.length !== 2 * nodeIdBytes || this.#buffer.write(id, this.#at, nodeIdBytes, 'hex') !== nodeIdBytes) {
      throw new RangeError(`invalid node id ${id}: must be 16 hex digits`)
    }
    this.#at += nodeIdBytes
    return this
  }

  /** Writes the length (u16) and UTF-8 text of at most 65,535 bytes. */
  text (value: string): this {
    const length = Buffer.byteLength(value)
    this.u16(length)
    this.#at += this.#buffer.write(value, this.#at, length)
    return this
  }

  /** Writes the length (u32) and the bytes. */
  bytes (value: Buffer): this {
    this.u32(value.length)
    return this.raw(value)
  }

  raw (value: Buffer): this {
    this.#buffer.set(value, this.#at)
    this.#at += value.length
    return this
  }
}

/**
 * Reads the output of a WireWriter. Returned buffers are views of the input. The input is untrusted: missing bytes and
 * invalid values throw a RangeError.
 */
export class WireReader {
  readonly #buffer: Buffer
  #at = 0

  constructor (buffer: Buffer) {
    this.#buffer = buffer
  }

  get done (): boolean {
    return this.#at === this.#buffer.length
  }

  u8 (): number {
    return this.#buffer[this.#skip(1)]!
  }

  u16 (): number {
    return this.#buffer.readUInt16BE(this.#skip(2))
  }

  u32 (): number {
    return this.#buffer.readUInt32BE(this.#skip(4))
  }

  u64 (): number {
    const value = readU64(this.#buffer, this.#skip(8))
    if (value > Number.MAX_SAFE_INTEGER) throw new RangeError('number too large')
    return value
  }

  flag (): boolean {
    const value = this.u8()
    if (value > 1) throw new RangeError('invalid flag')
    return value === 1
  }

  id (): NodeId {
    const at = this.#skip(nodeIdBytes)
    return this.#buffer.toString('hex', at, at + nodeIdBytes)
  }

  text (): string {
    const length = this.u16()
    const at = this.#skip(length)
    return this.#buffer.toString('utf8', at, at + length)
  }

  bytes (): Buffer {
    return this.raw(this.u32())
  }

  raw (bytes: number): Buffer {
    const at = this.#skip(bytes)
    return this.#buffer.subarray(at, at + bytes)
  }

  /** Skips bytes and returns the offset at which they start. */
  #skip (bytes: number): number {
    const at = this.#at
    if (bytes > this.#buffer.length - at) throw new RangeError('unexpected end of data')
    this.#at = at + bytes
    return at
  }
}
