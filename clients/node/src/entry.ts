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
  /** The text, or the members of a slice. A second object for each key would make garbage collections slower. */
  #text: string | Buffer
  readonly #start: number
  readonly #end: number

  constructor (key: string, text: string | TextSlice, revision: number, timestamp: number) {
    this.key = key
    this.revision = revision
    this.timestamp = timestamp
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

/** Freezes a JSON value and everything in it, because all readers share it. */
function freeze (value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  for (const name in value) freeze((value as Record<string, unknown>)[name])
  return Object.freeze(value)
}
