/** A page of objects costs much more time for each byte than a page of stored texts. */
const bytesMax = 1024 * 1024

/** Collects the items of a page, up to a number and a size. The last item can exceed the size. */
export class BoundedPage<Item> {
  readonly items: Item[] = []
  readonly #limit: number
  #bytesLeft: number

  constructor (limit: number, { pageBytesMax }: { pageBytesMax: number }) {
    this.#limit = limit
    this.#bytesLeft = Math.min(pageBytesMax, bytesMax)
  }

  get isFull (): boolean {
    return this.items.length >= this.#limit || this.#bytesLeft <= 0
  }

  add (item: Item): void {
    this.items.push(item)
    this.#bytesLeft -= Buffer.byteLength(JSON.stringify(item))
  }
}
