/** Maps the texts of schemas to compiled code. Drops the oldest entries when their total size passes a limit. */
export class CodeCache<Value> {
  readonly #entries = new Map<string, { value: Value, size: number }>()
  readonly #sizeMax: number
  #size = 0

  constructor (sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  get (text: string): Value | undefined {
    return this.#entries.get(text)?.value
  }

  /** @param codeLength the size of the value */
  set (text: string, value: Value, codeLength: number): void {
    this.#delete(text)
    const size = text.length + codeLength
    for (const oldest of this.#entries.keys()) {
      if (this.#size + size <= this.#sizeMax) break
      this.#delete(oldest)
    }
    this.#entries.set(text, { value, size })
    this.#size += size
  }

  #delete (text: string): void {
    this.#size -= this.#entries.get(text)?.size ?? 0
    this.#entries.delete(text)
  }
}
