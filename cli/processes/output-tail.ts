import { stripVTControlCharacters } from 'node:util'

/** Has room for the stack traces of a Java exception and its causes. */
const bytesMax = 32 * 1024

/** Keeps the end of the output of a process. */
export class OutputTail {
  /** True if the start of the output is missing. */
  isCut = false
  #bytes = Buffer.alloc(0)

  add (chunk: Buffer): void {
    const all = Buffer.concat([this.#bytes, chunk])
    this.isCut ||= all.length > bytesMax
    this.#bytes = all.subarray(-bytesMax)
  }

  /** The text has no colors. */
  get text (): string {
    return stripVTControlCharacters(this.#bytes.toString())
  }
}
