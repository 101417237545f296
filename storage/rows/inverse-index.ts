import type { Mutation } from './catalog.ts'
import { catalogRevisionRange, isInRange, revisionOfKey } from './keys.ts'
import type { Row, RowOperation, View } from './store.ts'

/** A change that renamed or deleted a tenant, or that updated or deleted one of its collections. */
export interface Replacement {
  revision: number
  tenant: number
  /** The place of the tenant before the change. Absent if only a collection changed. */
  before?: { parent: number, segment: string }
}

export interface InverseIndexContent {
  /** The index is complete from this revision on. */
  from: number
  /** Ordered by revision. */
  replacements: Replacement[]
}

/** A query for recent changes waits for at most this many older rows, or about this many bytes. */
const rowsPerLoad = 2000
const bytesPerLoad = 8 * 1024 * 1024

const inverseRows = catalogRevisionRange(0, Number.MAX_SAFE_INTEGER)

/**
 * Lists the changes to the catalog in the history, so that a query reads only the inverse rows of its own tenants
 * (docs/decisions/0067). Creations are not listed, because an id is the revision of the creation.
 */
export class InverseIndex {
  readonly content: InverseIndexContent
  #loading: Promise<void> | null = null

  constructor (content: InverseIndexContent) {
    this.content = content
  }

  /** Returns an index for a database at this revision. `loadOlder` adds the changes up to this revision. */
  static after (revision: number): InverseIndex {
    return new InverseIndex({ from: revision + 1, replacements: [] })
  }

  covers (revision: number): boolean {
    return this.content.from <= Math.max(revision, 1)
  }

  /** Adds some of the changes that the index lacks, newest first. */
  loadOlder (store: Pick<View, 'scan'>): Promise<void> {
    this.#loading ??= this.#load(store).finally(() => { this.#loading = null })
    return this.#loading
  }

  async #load (store: Pick<View, 'scan'>): Promise<void> {
    const { content } = this
    const found: Replacement[] = []
    let [count, bytes, from] = [0, 0, 0]
    // The rows contain schemas, so only their replacements are kept.
    for await (const row of store.scan('history', catalogRevisionRange(0, content.from), { reverse: true })) {
      found.push(...replacementOf(row))
      count++
      bytes += row.value.length
      if (count < rowsPerLoad && bytes < bytesPerLoad) continue
      from = revisionOfKey(row.key)
      break
    }
    content.from = from
    content.replacements = found.reverse().concat(content.replacements)
  }

  /** Adds the inverse rows among the effects of a batch. */
  add (effects: readonly RowOperation[]): void {
    for (const effect of effects) {
      if (effect.family !== 'history' || 'range' in effect || effect.value === null) continue
      if (!isInRange(effect.key, inverseRows)) continue
      this.content.replacements.push(...replacementOf({ key: effect.key, value: effect.value }))
    }
  }

  /** Removes the changes before a revision. */
  trim (firstRevision: number): void {
    const { replacements } = this.content
    let count = 0
    while (count < replacements.length && replacements[count]!.revision < firstRevision) count++
    if (count > 0) replacements.splice(0, count)
  }

  /** Returns the changes from a revision on, newest first. */
  since (from: number): Replacement[] {
    const { replacements } = this.content
    return replacements.slice(replacements.findLastIndex(({ revision }) => revision < from) + 1).reverse()
  }
}

/** An inverse row concerns one tenant. If it restores the tenant, this is its first mutation. */
function replacementOf ({ key, value }: Row): Replacement[] {
  const [first] = JSON.parse(value.toString()) as Mutation[]
  if (first?.row == null) return []
  const revision = revisionOfKey(key)
  if (first.kind === 'collection') return [{ revision, tenant: first.tenant }]
  return [{ revision, tenant: first.id, before: { parent: first.row.parent, segment: first.row.segment } }]
}
