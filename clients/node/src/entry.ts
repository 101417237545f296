import type { Expiry } from './expiry.ts'

const undecoded = Symbol('undecoded')

/** A text in a file or response that is still in memory. Creating many strings takes longer than reading them. */
export interface TextSlice {
  bytes: Buffer
  start: number
  end: number
}

export function decodeText ({ bytes, start, end }: TextSlice): string {
  return bytes.toString(undefined, start, end)
}

/** The value of one key. The value is parsed when it is first read. */
export class Entry {
  #value: unknown = undecoded
  readonly key: string
  readonly revision: number
  /** Time of the write, in milliseconds since 1970. */
  readonly timestamp: number
  /** The tenant that has the value. Undefined without inheritance. */
  readonly from: string | undefined
  /** Undefined for a permanent key. */
  readonly expiry: Expiry | undefined
  /** The text, or the members of a slice. A second object for each key would make garbage collections slower. */
  #text: string | Buffer
  readonly #start: number
  readonly #end: number

  constructor (
    key: string, text: string | TextSlice, revision: number, timestamp: number, from?: string, expiry?: Expiry
  ) {
    this.key = key
    this.revision = revision
    this.timestamp = timestamp
    this.from = from
    this.expiry = expiry
    const isDecoded = typeof text === 'string'
    this.#text = isDecoded ? text : text.bytes
    this.#start = isDecoded ? 0 : text.start
    this.#end = isDecoded ? 0 : text.end
  }

  /** The JSON text, as stored by the server. */
  get text (): string {
    return (this.#text = this.peekText())
  }

  /** Like `text`, but does not keep the string in memory. */
  peekText (): string {
    return typeof this.#text === 'string' ? this.#text : this.#text.toString(undefined, this.#start, this.#end)
  }

  get value (): unknown {
    if (this.#value === undecoded) this.#value = freeze(JSON.parse(this.text))
    return this.#value
  }
}

/** Consecutive entries with the same buffer, source tenant and expiry. */
interface EntryGroup {
  bytes: Buffer
  from: string | undefined
  expiry: Expiry | undefined
  /** The number of entries that were not released. */
  entries: number
}

/** `EntryList` stores five numbers per entry: buffer index, start, end, revision and timestamp. */
const numbersEach = 5

/**
 * Stores entries as numbers until they are read. With an object for each key of a large copy, garbage collections would
 * block the event loop twice as long.
 */
export class EntryList implements EntrySource {
  readonly #buffers: Array<EntryGroup | null> = []
  #numbers = new Float64Array(numbersEach)
  #length = 0

  /** Returns the position of the entry. */
  add ({ bytes, start, end }: TextSlice, revision: number, timestamp: number, from?: string, expiry?: Expiry): number {
    const last = this.#buffers.at(-1)
    if (last?.bytes !== bytes || last.from !== from || last.expiry !== expiry) {
      this.#buffers.push({ bytes, from, expiry, entries: 0 })
    }
    this.#buffers.at(-1)!.entries++
    const position = this.#length
    if (position === this.#numbers.length) {
      const larger = new Float64Array(2 * position)
      larger.set(this.#numbers)
      this.#numbers = larger
    }
    const numbers = this.#numbers
    numbers[position] = this.#buffers.length - 1
    numbers[position + 1] = start
    numbers[position + 2] = end
    numbers[position + 3] = revision
    numbers[position + 4] = timestamp
    this.#length += numbersEach
    return position
  }

  read (position: number, key: string): Entry {
    const numbers = this.#numbers
    const { bytes, from, expiry } = this.#buffers[numbers[position]!]!
    const text = { bytes, start: numbers[position + 1]!, end: numbers[position + 2]! }
    return new Entry(key, text, numbers[position + 3]!, numbers[position + 4]!, from, expiry)
  }

  release (position: number): void {
    const buffer = this.#numbers[position]!
    if (--this.#buffers[buffer]!.entries === 0) this.#buffers[buffer] = null
  }
}

/** A file or an `EntryList`. */
export interface EntrySource {
  /** Creates the entry at a position. */
  read (position: number, key: string): Entry
  /** Called once for a position that will not be read again. */
  release? (position: number): void
}

/** Freezes a JSON value and everything in it, because all readers share it. */
function freeze (value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  for (const name in value) freeze((value as Record<string, unknown>)[name])
  return Object.freeze(value)
}
