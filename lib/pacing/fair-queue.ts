/** The ids of a tenant and its ancestors, from the top level down. Names stand for other owners of items. */
export type QueuePath = ReadonlyArray<number | string>

/**
 * A queue in which tenants take turns: first the top-level tenants, then the children of each tenant. A tenant
 * therefore gains nothing from many items or many children.
 */
export class FairQueue<Item> {
  /** In the order of their turns. The key 0 holds the items of the tenant itself. */
  readonly #turns = new Map<number | string, FairQueue<Item> | Item[]>()
  #size = 0

  get size (): number {
    return this.#size
  }

  add ([id = 0, ...rest]: QueuePath, item: Item): void {
    const next = this.#turns.get(id) ?? (id === 0 ? [] : new FairQueue<Item>())
    this.#turns.set(id, next)
    if (Array.isArray(next)) next.push(item)
    else next.add(rest, item)
    this.#size++
  }

  /** Returns the next item, which stays in the queue. The queue must not be empty. */
  peek (): Item {
    const [next] = this.#turns.values()
    return Array.isArray(next) ? next[0]! : next!.peek()
  }

  /** Removes the item of `peek`, and ends the turn of its tenant. Tenants that have arrived since then come first. */
  shift (): void {
    const [[id, next]] = this.#turns as unknown as [[number | string, FairQueue<Item> | Item[]]]
    next.shift()
    this.#turns.delete(id)
    if ((Array.isArray(next) ? next.length : next.size) > 0) this.#turns.set(id, next)
    this.#size--
  }
}
