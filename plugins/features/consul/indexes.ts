import type { FastifyInstance } from 'fastify'
import { Slices } from '../../../lib/pacing/slices.ts'
import type { ChangeType } from '../../../model/types.ts'
import { readViewHistory } from '../../../storage/read/branch.ts'
import type { ReadableDatabase } from '../../../storage/read/readable-database.ts'
import type { Mutation } from '../../../storage/rows/catalog.ts'
import { metaKeys } from '../../../storage/rows/keys.ts'
import { decodeLostRanges } from '../../../storage/rows/meta.ts'
import type { View } from '../../../storage/rows/store.ts'
import { keyPrefixIn } from './paths.ts'
import type { Scan } from './scan.ts'
import type { Scope } from './scope.ts'

/**
 * Computes `X-Consul-Index`: the revision at which the selected keys last changed. The revision of the database would
 * make Spring refresh all applications after each write. The newest revision of the values would go back after a
 * deletion.
 */

type Tail = FastifyInstance['feed']['tail']

/** The result of an earlier read of the same keys. */
export interface KnownIndex {
  index: number
  /** The index includes all changes up to this revision. */
  revision: number
}

export interface Indexes {
  index: number
  /** The index that a node without an earlier read reports. */
  indexMax: number
}

/** These changes leave no row with their revision when the history is trimmed. */
const traceless: ChangeType[] = ['delete', 'collection-delete', 'collection-update']

/** @param view the rows at the revision of the scope, or later */
export async function indexesOf (
  { database, feed: { tail } }: FastifyInstance, view: View, scope: Scope, scan: Scan, known: KnownIndex | undefined
): Promise<Indexes> {
  const { selection, trimmed } = scope
  // After a rename or a restore, the same name can have other keys.
  const restored = decodeLostRanges(await view.get('meta', metaKeys.lostRanges)).at(-1)?.until ?? 0
  const stored = Math.max(scan.revision, scope.named, restored)
  const isOwnValue = !selection.isPrefix && scan.items[0]?.collection.tenant === scope.tenant
  if (isOwnValue) return { index: stored, indexMax: stored }

  const since = Math.max(stored, known?.revision ?? 0)
  const index = Math.max(stored, known?.index ?? 0, await lastSourceChange(database, view, scope, since))
  const indexMax = Math.max(index, trimmed)
  return { index: await isUntouched(tail, scope, since) ? index : indexMax, indexMax }
}

/** Returns the last revision after `since` that changed the sharing of a collection or deleted it, or 0. */
async function lastSourceChange (database: ReadableDatabase, view: View, scope: Scope, since: number): Promise<number> {
  if (since >= scope.revision) return 0
  // Each row restores the catalog as it was before a change.
  const differs = (before: Mutation): boolean => {
    if (before.kind === 'tenant' || before.row === null || !scope.lineage.includes(before.tenant)) return false
    const wasSource = scope.isSource(before.row)
    return keyPrefixIn(scope.selection, before.name) !== null && wasSource !== scope.collections.has(before.row.id)
  }
  const history = await readViewHistory(view, database, { references: [String(scope.tenant)] }, since + 1)
  for await (const steps of history.steps) {
    const found = steps.find(({ revision, mutations }) => revision <= scope.revision && mutations.some(differs))
    if (found !== undefined) return found.revision
  }
  return 0
}

/** Returns true if the changes in memory prove that no trimmed change after `since` has removed selected keys. */
async function isUntouched (tail: Tail, scope: Scope, since: number): Promise<boolean> {
  const slices = new Slices()
  for (let revision = since + 1; revision <= scope.trimmed; revision++) {
    if (slices.isOver) await slices.next()
    if (!tail.covers(revision - 1)) return false
    const { change } = tail.frame(revision)
    if (traceless.includes(change.scope.type) && scope.concerns(change)) return false
  }
  return true
}
