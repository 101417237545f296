type Owner = number | string

/** The ancestors of an owner, from the top level down, and then the owner. No owner has the number 0. */
export type QueuePath = readonly Owner[]

/**
 * A queue in which owners take turns: first the top-level owners, then the children of each owner. An owner
 * therefore gains nothing from many items or many children.
 */
export class FairQueue<Item> {
  /** In the order of their turns. The key 0 holds the items of the owner itself. */
  readonly #turns = new Map<Owner, FairQueue<Item> | Set<Item>>()
  #size = 0

  get size (): number {
    return this.#size
  }

  /** The top-level owners that have items. A loop visits an owner again after its turn has ended. */
  get owners (): MapIterator<Owner> {
    return this.#turns.keys()
  }

  add ([owner = 0, ...rest]: QueuePath, item: Item): void {
    const next = this.#turns.get(owner) ?? (owner === 0 ? new Set<Item>() : new FairQueue<Item>())
    this.#turns.set(owner, next)
    if (next instanceof Set) next.add(item)
    else next.add(rest, item)
    this.#size++
  }

  /** Returns the next item of a top-level owner, by default of the one whose turn it is. */
  peek (owner = this.owners.next().value ?? 0): Item | undefined {
    const next = this.#turns.get(owner)
    return next instanceof Set ? next.values().next().value : next?.peek()
  }

  /** Removes an item that is in the queue. If the item has had a turn, its owner moves behind all others. */
  delete ([owner = 0, ...rest]: QueuePath, item: Item, hadTurn = true): void {
    const next = this.#turns.get(owner)!
    if (next instanceof Set) next.delete(item)
    else next.delete(rest, item, hadTurn)
    if (hadTurn || next.size === 0) this.#turns.delete(owner)
    if (next.size > 0) this.#turns.set(owner, next)
    this.#size--
  }
}
