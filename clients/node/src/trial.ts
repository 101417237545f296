import { decodeText, type TextSlice } from './entry.ts'
import { SortedEntries } from './sorted-entries.ts'
import { Update, type ChangeHead } from './update.ts'

/** The difference that running rollouts would make to the committed data. See docs/internals/trial-protocol.md. */
export class Trial {
  readonly id: string
  readonly #changes = new Update()
  /** All changes as one text. They can differ between two trials with the same id. */
  #text = ''

  constructor (id: string) {
    this.id = id
  }

  get collections (): Update['collections'] {
    return this.#changes.collections
  }

  add (head: ChangeHead, text: TextSlice): void {
    this.#changes.add(head, text)
    this.#text += `${JSON.stringify(head)}${decodeText(text)}\n`
  }

  equals (other: Trial | null): boolean {
    return other !== null && other.id === this.id && other.#text === this.#text
  }

  /** Returns true if the trial sets or deletes the key. */
  covers (name: string, key: string): boolean {
    const changes = this.collections.get(name)
    return changes !== undefined && (changes.isWhole || changes.entries.has(key))
  }

  /** Returns a collection with the trial. Undefined stands for a collection that does not exist. */
  applyTo (name: string, committed: SortedEntries | undefined): SortedEntries | undefined {
    const changes = this.collections.get(name)
    let sorted = changes?.isWhole === true ? undefined : committed
    for (const [key, found] of changes?.entries ?? []) {
      const entry = this.#changes.entryOf(key, found)
      if (entry !== null) sorted ??= SortedEntries.from([])
      sorted = sorted?.with(key, entry)
    }
    return sorted
  }
}
