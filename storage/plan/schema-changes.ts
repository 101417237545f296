import type { Catalog, CollectionRow } from '../rows/catalog.ts'
import type { InverseStep } from '../read/branch.ts'

/** Finds the last change that gave each pattern of the current collections another schema. Keeps no schema. */
export class SchemaChanges {
  /** By the id of the collection and the pattern. */
  readonly #revisions = new Map<string, number>()

  /** Call this method for each step, newest first. */
  add ({ revision, mutations }: InverseStep, now: Catalog): void {
    for (const mutation of mutations) {
      if (mutation.kind !== 'collection' || mutation.row === null) continue
      const current = now.tenantById(mutation.tenant)?.collections.get(mutation.name)
      if (current?.id !== mutation.row.id) continue
      const [before, after] = [textsOf(mutation.row), textsOf(current)]
      for (const pattern of [...before.keys(), ...after.keys()]) {
        const key = `${current.id} ${pattern}`
        if (before.get(pattern) !== after.get(pattern) && !this.#revisions.has(key)) this.#revisions.set(key, revision)
      }
    }
  }

  /** Returns the revision of the change, or undefined if no step has changed the schema. */
  lastOf (collection: number, pattern: string): number | undefined {
    return this.#revisions.get(`${collection} ${pattern}`)
  }
}

function textsOf ({ schemas = [] }: CollectionRow): Map<string, string> {
  return new Map(schemas.map(({ pattern, text }) => [pattern, text]))
}
