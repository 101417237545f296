import type { TextSlice } from '../entry.ts'

/** Writes numbers and texts to a buffer that grows as required. All numbers are big-endian. */
export class ByteWriter {
  #buffer: Buffer
  length = 0

  constructor (capacity: number) {
    this.#buffer = Buffer.allocUnsafe(capacity)
  }

  /** The written bytes, without a copy. */
  get bytes (): Buffer {
    return this.#buffer.subarray(0, this.length)
  }

  u8 (value: number): void {
    this.#reserve(1)
    this.length = this.#buffer.writeUInt8(value, this.length)
  }

  u16 (value: number): void {
    this.#reserve(2)
    this.length = this.#buffer.writeUInt16BE(value, this.length)
  }

  u32 (value: number): void {
    this.#reserve(4)
    this.length = this.#buffer.writeUInt32BE(value, this.length)
  }

  /** @param value an integer up to 2^53 */
  u64 (value: number): void {
    this.u32(Math.floor(value / 2 ** 32))
    this.u32(value % 2 ** 32)
  }

  /** Writes the length as u16, and the text. */
  name (text: string): void {
    this.u16(Buffer.byteLength(text))
    this.#text(text)
  }

  /** Writes the length as u32, and the text. */
  text (text: string): void {
    this.u32(Buffer.byteLength(text))
    this.#text(text)
  }

  #text (text: string): void {
    // UTF-8 needs at most three bytes for each UTF-16 code unit.
    this.#reserve(text.length * 3)
    this.length += this.#buffer.write(text, this.length)
  }

  #reserve (bytes: number): void {
    if (this.length + bytes <= this.#buffer.length) return
    const larger = Buffer.allocUnsafe((this.length + bytes) * 2)
    this.#buffer.copy(larger, 0, 0, this.length)
    this.#buffer = larger
  }
}

/** Reads the values that `ByteWriter` writes. */
export class ByteReader {
  readonly #buffer: Buffer
  readonly #view: DataView
  /** The last result of `repeatedName`, and its place in the buffer. */
  #repeated = { name: '', start: 0, length: 0 }
  position: number

  constructor (buffer: Buffer, position = 0) {
    this.#buffer = buffer
    this.#view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
    this.position = position
  }

  u8 (): number {
    return this.#view.getUint8(this.position++)
  }

  u16 (): number {
    this.position += 2
    return this.#view.getUint16(this.position - 2)
  }

  u32 (): number {
    this.position += 4
    return this.#view.getUint32(this.position - 4)
  }

  u64 (): number {
    const high = this.u32()
    // The product is a floating-point number, for which V8 allocates memory.
    return high === 0 ? this.u32() : high * 2 ** 32 + this.u32()
  }

  name (): string {
    const length = this.u16()
    this.position += length
    return this.#buffer.toString(undefined, this.position - length, this.position)
  }

  skipName (): void {
    const length = this.u16()
    this.position += length
  }

  /** Reads a name that is usually the same as in the last call. Comparing bytes is faster than creating a string. */
  repeatedName (): string {
    const length = this.u16()
    const start = this.position
    this.position += length
    let isSame = length === this.#repeated.length
    for (let at = 0; isSame && at < length; at++) {
      isSame = this.#buffer[start + at] === this.#buffer[this.#repeated.start + at]
    }
    if (!isSame) this.#repeated = { name: this.#buffer.toString(undefined, start, this.position), start, length }
    return this.#repeated.name
  }

  text (): TextSlice {
    const length = this.u32()
    this.position += length
    return { bytes: this.#buffer, start: this.position - length, end: this.position }
  }
}
