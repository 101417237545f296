import type { ViewHistory } from '../read/branch.ts'
import type { Mutation } from '../rows/catalog.ts'
import type { View } from '../rows/store.ts'
import { allVersions, revisionOfKey, versionRows } from '../rows/keys.ts'
import { decodeTrimmedVersion } from '../rows/versions.ts'
import { encodeLine, encodeTrimmedLine } from './lines.ts'
import type { RevisionSet } from './revision-set.ts'

/** The tenants in a backup of one tenant, by id. */
export interface Selection {
  /** The tenant and its descendants. */
  tenants: Set<number>
  /** The backup contains only the names of these tenants. */
  parents: Set<number>
}

/**
 * Returns the lines with the parts of earlier states that a trimmed history lacks: the tenants, collections and values
 * that were changed in the history, but created before it.
 *
 * @param selection null for all tenants. This function adds the deleted descendants.
 * @param current the revisions of the current values, which the backup already contains
 */
export async function * earlierStates (
  view: View, inverseSteps: ViewHistory['steps'], selection: Selection | null, current: RevisionSet
): AsyncGenerator<Buffer[]> {
  for await (const steps of inverseSteps) {
    yield steps
      .filter(({ mutations }) => selection === null || mutations.every((mutation) => select(selection, mutation)))
      .map((undo) => encodeLine('undo', undo))
  }
  const ids = selection === null ? null : [...selection.tenants].sort((a, b) => a - b)
  for (const range of ids?.map((id) => allVersions(id)) ?? [versionRows]) {
    for await (const rows of view.scanChunks('history', range)) {
      yield rows.filter(({ key }) => revisionOfKey(key) === 0).map(({ value }) => decodeTrimmedVersion(value))
        .filter(({ revision }) => !current.has(revision))
        .map(encodeTrimmedLine)
    }
  }
}

/**
 * Returns true if a mutation belongs to the selection. Mutations must arrive newest first, so that a deleted tenant is
 * added before its collections and children.
 */
function select ({ tenants, parents }: Selection, mutation: Mutation): boolean {
  if (mutation.kind === 'collection') return tenants.has(mutation.tenant)
  if (mutation.row !== null && tenants.has(mutation.row.parent)) tenants.add(mutation.id)
  return tenants.has(mutation.id) || parents.has(mutation.id)
}
