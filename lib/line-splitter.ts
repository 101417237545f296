const lineFeed = 0x0a

/** Splits a stream of bytes into lines. Keeps at most one incomplete line in memory. */
export class LineSplitter {
  readonly #bytesMax: number
  /** Parts of the incomplete last line. Empty if this line is already longer than `bytesMax`. */
  #parts: Buffer[] = []
  #bytes = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns the lines that end in this chunk, without line feeds. Null stands for a line that is too long. */
  push (chunk: Buffer): Array<Buffer | null> {
    return [...this.split(chunk)]
  }

  /** Like `push`, but finds each line only when it is needed. Read all lines before you split the next chunk. */
  * split (chunk: Buffer): Generator<Buffer | null> {
    let from = 0
    for (let to = chunk.indexOf(lineFeed); to !== -1; to = chunk.indexOf(lineFeed, from)) {
      this.#add(chunk.subarray(from, to))
      yield this.end()
      from = to + 1
    }
    if (from < chunk.length) this.#add(chunk.subarray(from))
  }

  /** Returns the current line, which is empty after a line feed. */
  end (): Buffer | null {
    const [first] = this.#parts
    const line = this.#bytes > this.#bytesMax
      ? null
      : this.#parts.length === 1 ? first! : Buffer.concat(this.#parts)
    this.#parts = []
    this.#bytes = 0
    return line
  }

  #add (part: Buffer): void {
    this.#bytes += part.length
    if (this.#bytes > this.#bytesMax) this.#parts = []
    else this.#parts.push(part)
  }
}

/** Reads lines of any length. The `readline` of Node.js 24 would also end a line at U+2028, which JSON can contain. */
export async function * readLines (chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const splitter = new LineSplitter(Infinity)
  for await (const chunk of chunks) {
    for (const line of splitter.split(chunk)) yield line!.toString()
  }
  const last = splitter.end()!
  if (last.length > 0) yield last.toString()
}
