import { CollectionView } from './collection.ts'
import { openValue, type Decrypt } from './sealed.ts'
import { SortedEntries } from './sorted-entries.ts'

/** All collections at one revision. Later changes do not affect the view. */
export class View {
  readonly revision: number
  /** The opaque id of the trial in this view, or null if the view has only committed data. */
  readonly trial: string | null
  /** The existing collections by name. */
  readonly collections: ReadonlyMap<string, CollectionView>
  readonly #decrypt: Decrypt | undefined

  constructor (
    revision: number, collections: ReadonlyMap<string, SortedEntries>, decrypt: Decrypt | undefined,
    trial: string | null = null
  ) {
    this.revision = revision
    this.trial = trial
    this.collections = new Map([...collections].map(([name, sorted]) => [name, new CollectionView(sorted)]))
    this.#decrypt = decrypt
  }

  /** Returns a collection. The collection is empty if it does not exist. */
  collection<Value = unknown> (name: string): CollectionView<Value> {
    return (this.collections.get(name) ?? new CollectionView(SortedEntries.from([]))) as CollectionView<Value>
  }

  /** Like `Replica.unseal`, at the revision of this view. */
  async unseal<Value = unknown> (collection: string, key: string): Promise<Value | undefined> {
    const stored = this.collection(collection).entry(key)
    return stored && await openValue(stored, { collection, key }, this.#decrypt) as Value
  }
}
