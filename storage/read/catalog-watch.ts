import type { Catalog, CollectionRow, Mutation } from '../rows/catalog.ts'
import { isSourceOf } from '../rows/sources.ts'

/** The part of the catalog from which a read has taken its collections. */
export interface Watched {
  /** The ids of a tenant and its ancestors, from the top level down. */
  path: readonly number[]
  /** Selects collections by name: those of the tenant, and those that it inherits. */
  selects: (collection: string) => boolean
}

/**
 * A read finds its collections in memory, and gets their rows from the store a moment later. This class detects changes
 * to the catalog in between, after which the rows would form a state that has never existed. A comparison before and
 * after the read would miss a change that is taken back.
 */
export class CatalogWatch {
  readonly #running = new Set<{ watched: Watched, isOutdated: boolean }>()

  /**
   * Runs a read. Call this method in the same step that found the collections. If `isOutdated` is true, discard the
   * result and find the collections again.
   */
  async during<Result> (
    watched: Watched, read: () => Promise<Result>
  ): Promise<{ result: Result, isOutdated: boolean }> {
    const running = { watched, isOutdated: false }
    this.#running.add(running)
    try {
      const result = await read()
      return { result, isOutdated: running.isOutdated }
    } finally {
      this.#running.delete(running)
    }
  }

  /** Applies a mutation to the catalog of readers. */
  mutate (catalog: Catalog, mutation: Mutation): void {
    const before = catalog.mutate(mutation)
    for (const running of this.#running) running.isOutdated ||= affects(catalog, running.watched, before, mutation)
  }
}

/** Schemas and trimming do not change which rows a read needs. */
function affects (catalog: Catalog, { path, selects }: Watched, before: Mutation, after: Mutation): boolean {
  if (before.kind === 'tenant' && after.kind === 'tenant') {
    return path.includes(after.id) && before.row?.segment !== after.row?.segment
  }
  if (before.kind !== 'collection' || after.kind !== 'collection') return false
  if (!path.includes(after.tenant) || !selects(after.name)) return false
  const reader = catalog.tenantById(path.at(-1)!)
  if (reader === null) return true
  const sourceId = (row: CollectionRow | null): number => row !== null && isSourceOf(catalog, reader, row) ? row.id : 0
  return sourceId(before.row) !== sourceId(after.row)
}
