import type { WriteDraft } from '../../../model/types.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'

/** Keeps a write behind earlier writes to its keys that wait for a worker, so that pipelined requests stay in order. */
export class KeyOrder {
  readonly #catalog: () => Catalog
  /** For each key, resolves when the last waiting write has left. */
  readonly #last = new Map<string, Promise<void>>()
  readonly #leaving = new Map<WriteDraft, () => void>()

  constructor (catalog: () => Catalog) {
    this.#catalog = catalog
  }

  /** Returns null if no write to one of the keys waits, or if the write has entered already. */
  earlierThan (write: WriteDraft): Promise<unknown> | null {
    if (this.#last.size === 0 || this.#leaving.has(write)) return null
    const earlier = this.#keysOf(write).flatMap((key) => this.#last.get(key) ?? [])
    return earlier.length === 0 ? null : Promise.all(earlier)
  }

  /** Makes later writes wait until `leave`. A second call has no effect. */
  enter (write: WriteDraft): void {
    if (this.#leaving.has(write)) return
    const keys = this.#keysOf(write)
    const left = new Promise<void>((resolve) => this.#leaving.set(write, () => {
      for (const key of keys) if (this.#last.get(key) === left) this.#last.delete(key)
      resolve()
    }))
    for (const key of keys) this.#last.set(key, left)
  }

  leave (write: WriteDraft): void {
    this.#leaving.get(write)?.()
    this.#leaving.delete(write)
  }

  #keysOf ({ then, else: otherwise = [] }: WriteDraft): string[] {
    const catalog = this.#catalog()
    return [...then, ...otherwise].flatMap(({ tenant, collection, key }) => (
      key === undefined ? [] : `${catalog.tenant(tenant!)?.name ?? tenant}\n${collection}\n${key}`))
  }
}
