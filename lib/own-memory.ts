/*
 * A small buffer is usually a view of Node's pool or of a chunk from a socket, and a substring is a
 * view of its source. A view keeps all of its source in memory, so a cache must store copies.
 */

/** Approximate memory for the objects of a buffer that is not a view. */
export const bufferOverheadBytes = 300

/** Returns the bytes in a buffer that keeps at most an eighth more than its length. */
export function ownBytes (bytes: Buffer): Buffer {
  if (bytes.buffer.byteLength - bytes.length <= bytes.length / 8) return bytes
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** V8 copies shorter substrings. */
const viewLengthMin = 13

/** Returns the text in a string that keeps no other string. */
export function ownText (text: string): string {
  return text.length < viewLengthMin ? text : JSON.parse(JSON.stringify(text)) as string
}

const slabBytes = 64 * 1024

/**
 * Packs small copies into shared buffers, which is faster than `ownBytes`. One copy keeps its whole
 * slab, so use this class only for a cache that drops its oldest items first.
 */
export class Slabs {
  #slab: Buffer = Buffer.alloc(0)
  #end = 0

  copy (bytes: Buffer): Buffer {
    if (bytes.length > slabBytes / 8) return ownBytes(bytes)
    if (this.#end + bytes.length > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(slabBytes)
      this.#end = 0
    }
    const start = this.#end
    this.#slab.set(bytes, start)
    this.#end += bytes.length
    return this.#slab.subarray(start, this.#end)
  }
}
