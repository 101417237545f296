/** A map that drops the entry that was set longest ago when it has more than `sizeMax` entries. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor (sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set (key: Key, value: Value): this {
    // A map keeps the order of insertion.
    this.delete(key)
    super.set(key, value)
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!)
    return this
  }
}
