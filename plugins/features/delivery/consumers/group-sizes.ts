/** The sizes of some groups. An empty group takes no memory. */
export class GroupSizes<Key> {
  readonly #sizes = new Map<Key, number>()
  /** The number of groups of each size. 20,000 members give fewer than 200 different sizes. */
  readonly #counts = new Map<number, number>()

  sizeOf (key: Key): number {
    return this.#sizes.get(key) ?? 0
  }

  /** @param members negative to remove members */
  add (key: Key, members: number): void {
    const before = this.sizeOf(key)
    const after = before + members
    addTo(this.#sizes, key, members)
    if (before > 0) addTo(this.#counts, before, -1)
    if (after > 0) addTo(this.#counts, after, 1)
  }

  /** Returns the sum of all sizes, in which no group counts for more than `sizeMax`. */
  cappedTotal (sizeMax: number): number {
    let total = 0
    for (const [size, count] of this.#counts) total += count * Math.min(size, sizeMax)
    return total
  }
}

function addTo<Key> (amounts: Map<Key, number>, key: Key, amount: number): void {
  const sum = (amounts.get(key) ?? 0) + amount
  if (sum === 0) amounts.delete(key)
  else amounts.set(key, sum)
}
