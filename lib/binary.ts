import { Buffer } from 'node:buffer'

/** Writes a safe integer as an unsigned 64-bit number, big-endian. A BigInt would cost an allocation per number. */
export function writeU64 (target: Buffer, value: number, offset: number): number {
  writeU32(target, value / 0x1_0000_0000, offset)
  return writeU32(target, value, offset + 4)
}

/** Writes the lowest 32 bits of a number. Unlike `Buffer.writeUInt32BE`, this function does not check its arguments. */
export function writeU32 (target: Buffer, value: number, offset: number): number {
  target[offset] = value >>> 24
  target[offset + 1] = value >>> 16
  target[offset + 2] = value >>> 8
  target[offset + 3] = value
  return offset + 4
}

/** Up to this length, a loop over an ASCII string is faster than a call of a native function. */
const shortTextMax = 48

/** Writes a string as UTF-8, and returns the offset after it. The target must have enough room. */
export function writeText (target: Buffer, text: string, offset: number): number {
  const { length } = text
  if (length > shortTextMax) return offset + target.write(text, offset)
  for (let at = 0; at < length; at++) {
    const unit = text.charCodeAt(at)
    if (unit > 0x7f) return offset + target.write(text, offset)
    target[offset + at] = unit
  }
  return offset + length
}

/** Returns the size of a string in UTF-8. */
export function textBytes (text: string): number {
  const { length } = text
  if (length > shortTextMax) return Buffer.byteLength(text)
  for (let at = 0; at < length; at++) if (text.charCodeAt(at) > 0x7f) return Buffer.byteLength(text)
  return length
}

export function readU64 (source: Buffer, offset: number): number {
  return source.readUInt32BE(offset) * 0x1_0000_0000 + source.readUInt32BE(offset + 4)
}

/** Buffer that all writers share. */
let scratch = Buffer.allocUnsafeSlow(64 * 1024)

/** Larger buffers are not reused, so that the memory of a large command is freed. */
const scratchBytesMax = 1024 * 1024

/**
 * Writes numbers, strings and bytes to a buffer. All writers share one buffer. Create, fill and finish a writer within
 * one turn of the event loop, before creating the next one.
 */
export class BinaryWriter {
  #buffer: Buffer
  #at: number

  /** To write directly to another buffer, pass that buffer and an offset. The buffer must have enough room. */
  constructor (buffer: Buffer = scratch, at = 0) {
    this.#buffer = buffer
    this.#at = at
  }

  #reserve (bytes: number): Buffer {
    const needed = this.#at + bytes
    return needed > this.#buffer.length ? this.#grow(needed) : this.#buffer
  }

  /** Separate from `#reserve`, so that V8 can inline that method. */
  #grow (needed: number): Buffer {
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2))
    this.#buffer.copy(larger, 0, 0, this.#at)
    if (larger.length <= scratchBytesMax) scratch = larger
    return (this.#buffer = larger)
  }

  u8 (value: number): this {
    this.#reserve(1)[this.#at] = value
    this.#at += 1
    return this
  }

  u16 (value: number): this {
    this.#reserve(2).writeUInt16BE(value, this.#at)
    this.#at += 2
    return this
  }

  u32 (value: number): this {
    this.#at = writeU32(this.#reserve(4), value, this.#at)
    return this
  }

  u64 (value: number): this {
    this.#at = writeU64(this.#reserve(8), value, this.#at)
    return this
  }

  /** Writes a string with a 2-byte length. At most 65,535 bytes of UTF-8. */
  text (value: string): this {
    // A UTF-16 unit takes at most three bytes in UTF-8.
    const buffer = this.#reserve(2 + value.length * 3)
    const length = writeText(buffer, value, this.#at + 2) - this.#at - 2
    if (length > 0xffff) throw new RangeError('string is longer than 65,535 bytes')
    buffer[this.#at] = length >>> 8
    buffer[this.#at + 1] = length
    this.#at += 2 + length
    return this
  }

  bytes (value: Buffer): this {
    return this.u32(value.length).raw(value)
  }

  /** Writes a string as UTF-8, without its length. */
  rawText (value: string): this {
    this.#at = writeText(this.#reserve(value.length * 3), value, this.#at)
    return this
  }

  /** Writes the digits of a safe integer that is not negative. */
  decimal (value: number): this {
    let digits = 1
    for (let limit = 10; limit <= value; limit *= 10) digits++
    const buffer = this.#reserve(digits)
    for (let at = this.#at + digits - 1, rest = value; at >= this.#at; at--) {
      const digit = rest % 10
      buffer[at] = 0x30 + digit
      rest = (rest - digit) / 10
    }
    this.#at += digits
    return this
  }

  /** Writes bytes without their length. */
  raw (value: Buffer): this {
    this.#reserve(value.length).set(value, this.#at)
    this.#at += value.length
    return this
  }

  get length (): number {
    return this.#at
  }

  /** Returns the written bytes as a copy. */
  finish (): Buffer {
    const copy = Buffer.allocUnsafe(this.#at)
    this.#buffer.copy(copy, 0, 0, this.#at)
    return copy
  }
}

/**
 * Decodes UTF-8, and remembers the last short ASCII strings. Names of members, tenants and collections often repeat,
 * and comparing a string with its bytes is faster than decoding the bytes again.
 */
export class TextCache {
  readonly #texts = new Array<string>(256).fill('')

  decode (bytes: Buffer, start: number, end: number): string {
    const length = end - start
    if (length === 0 || length > 32) return bytes.toString(undefined, start, end)
    const slot = (length * 31 + bytes[start]! * 7 + bytes[end - 1]!) & 255
    const known = this.#texts[slot]!
    if (known.length === length) {
      let at = length - 1
      while (at >= 0 && known.charCodeAt(at) === bytes[start + at]) at--
      if (at < 0) return known
    }
    const text = bytes.toString(undefined, start, end)
    if (text.length === length) this.#texts[slot] = text
    return text
  }
}

const texts = new TextCache()

/** Reads the format of BinaryWriter. Returned bytes are views of the source buffer, not copies. */
export class BinaryReader {
  readonly #buffer: Buffer
  #at: number

  constructor (buffer: Buffer, at = 0) {
    this.#buffer = buffer
    this.#at = at
  }

  u8 (): number {
    return this.#buffer.readUInt8(this.#at++)
  }

  u16 (): number {
    const value = this.#buffer.readUInt16BE(this.#at)
    this.#at += 2
    return value
  }

  u32 (): number {
    const value = this.#buffer.readUInt32BE(this.#at)
    this.#at += 4
    return value
  }

  u64 (): number {
    const value = readU64(this.#buffer, this.#at)
    this.#at += 8
    return value
  }

  text (): string {
    const length = this.u16()
    const at = this.#skip(length)
    return texts.decode(this.#buffer, at, at + length)
  }

  bytes (): Buffer {
    return this.#take(this.u32())
  }

  raw (length: number): Buffer {
    return this.#take(length)
  }

  #take (length: number): Buffer {
    const at = this.#skip(length)
    return this.#buffer.subarray(at, at + length)
  }

  /** Skips bytes and returns the offset at which they start. */
  #skip (length: number): number {
    const at = this.#at
    if (length > this.#buffer.length - at) throw new RangeError('record is truncated')
    this.#at = at + length
    return at
  }

  get done (): boolean {
    return this.#at === this.#buffer.length
  }
}
