const undecoded = Symbol('undecoded')

/** A text in a file or response that is still in memory. Creating many strings takes longer than reading them. */
export interface LazyText {
  toString: () => string
}

/** The value of one key. The value is parsed when it is first read. */
export class Entry {
  readonly key: string
  readonly revision: number
  /** Time of the write, in milliseconds since 1970. */
  readonly timestamp: number
  #text: string | LazyText
  #value: unknown = undecoded

  constructor (key: string, text: string | LazyText, revision: number, timestamp: number) {
    this.key = key
    this.revision = revision
    this.timestamp = timestamp
    this.#text = text
  }

  /** The JSON text, as stored by the server. */
  get text (): string {
    const text = this.#text.toString()
    this.#text = text
    return text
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
