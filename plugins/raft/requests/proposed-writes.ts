/** The writes between two calls of `finished`. */
export interface WriteGroup {
  count: number
  onEmpty: (() => void) | null
}

/** Counts the proposed writes that have no result yet. Every write passes here, so this class keeps no list. */
export class ProposedWrites {
  #group: WriteGroup = { count: 0, onEmpty: null }
  #finished: Promise<void> = Promise.resolve()

  add (): WriteGroup {
    this.#group.count++
    return this.#group
  }

  /** @param group the result of `add` */
  remove (group: WriteGroup): void {
    if (--group.count === 0) group.onEmpty?.()
  }

  /** Resolves when all writes that were added before this call are removed. */
  finished (): Promise<void> {
    const group = this.#group
    if (group.count === 0) return this.#finished
    this.#group = { count: 0, onEmpty: null }
    const emptied = new Promise<void>((resolve) => { group.onEmpty = resolve })
    return (this.#finished = this.#finished.then(() => emptied))
  }
}
