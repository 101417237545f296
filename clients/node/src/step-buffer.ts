import type { Change, Step } from './step.ts'

/** Collects steps until the application reads them. Combines all changes of the same key, so its size is limited. */
export class StepBuffer<Value> {
  readonly #collection: string | undefined
  #changes = new Map<string, Map<string, Change<Value>>>()
  #revision = 0
  #isEmpty = true

  /** @param collection ignores the changes of other collections; undefined: keeps all changes */
  constructor (collection: string | undefined) {
    this.#collection = collection
  }

  get isEmpty (): boolean {
    return this.#isEmpty
  }

  /** Returns true if the buffer keeps one of the changes. */
  accepts ({ changes }: Pick<Step, 'changes'>): boolean {
    return this.#collection === undefined || changes.some(({ collection }) => collection === this.#collection)
  }

  add ({ revision, changes }: Step): void {
    for (const change of changes as ReadonlyArray<Change<Value>>) {
      if (this.#collection !== undefined && change.collection !== this.#collection) continue
      this.#isEmpty = false
      this.#revision = revision
      let keys = this.#changes.get(change.collection)
      if (keys === undefined) this.#changes.set(change.collection, keys = new Map())
      keys.set(change.key, keys.get(change.key)?.followedBy(change) ?? change)
    }
  }

  /** Returns all collected changes as one step. */
  take (): Step<Value> {
    const changes = [...this.#changes.values()].flatMap((keys) => [...keys.values()])
    this.#changes = new Map()
    this.#isEmpty = true
    return { revision: this.#revision, changes }
  }
}
