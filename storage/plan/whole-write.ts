import { Problem } from '../../model/problem.ts'
import { decodeChange, headOf, lastOfWrite, type Change, type Scope } from '../rows/change.ts'
import { changeRange, revisionOfKey } from '../rows/keys.ts'
import { oldestStateOf } from '../read/history-gaps.ts'
import { allChanges, readChange } from '../read/history.ts'
import { assertReadableAt } from '../read/past-catalog.ts'
import { changesMax } from './planned-changes.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { isWholeWrite, writeStartOf } from '../read/write-bounds.ts'

/** An atomic write of the history, without its values. */
export interface WholeWrite {
  /** The revision before the write. */
  previous: number
  /** The last revision of the write. */
  revision: number
  /** The scope of each change, in order. Omits the overrides that the end of a rollout has deleted. */
  scopes: Scope[]
  /** True if `scopes` omits changes that the caller has not selected. */
  isPart: boolean
  /** True if the write has taken back a proposal or a rollout. */
  isUndo: boolean
  /** The lease of the overrides that the write has deleted at the end of its rollout. */
  stageLease?: string | undefined
}

/**
 * Reads all changes of the atomic write that contains a revision.
 *
 * @param select called at least once with each change. Returns false to omit the change, or throws to refuse the read.
 * @throws Problem REVISION_NOT_FOUND, REVISION_LOST, REVISION_TRIMMED, UNDO_TOO_LARGE, NOT_READY
 */
export async function readWholeWrite (
  database: ReadableDatabase, inside: number, select: (change: Change) => boolean | void
): Promise<WholeWrite> {
  const { store } = database
  assertReadableAt(database, inside, null)
  const change = await readChange(store, inside)
  if (change === null) throw trimmed(database, inside - 1)
  select(change)
  const previous = await writeStartOf(store, inside) - 1
  const revision = lastOfWrite(change)
  if (revision - previous > changesMax) throw new Problem('UNDO_TOO_LARGE', { limit: `${changesMax} changes` })
  const scopes: Scope[] = []
  let isPart = false
  let stageLease: string | undefined
  for await (const { key, value } of store.scan('changes', changeRange(previous + 1, revision + 1))) {
    const next = decodeChange(revisionOfKey(key), value)
    const isSelected = select(next) !== false
    if (endsOverride(next)) stageLease = headOf(next.text).lease
    else if (isSelected) scopes.push(next.scope)
    else isPart = true
  }
  if (!await isWholeWrite(database, previous + 1, revision)) throw trimmed(database, previous)
  const isUndo = headOf(change.text).undoneProposal !== undefined
  return { previous, revision, scopes, isPart, isUndo, stageLease }
}

function endsOverride ({ scope, text }: Change): boolean {
  if (scope.type !== 'delete') return false
  const { rollout, lease } = headOf(text)
  return rollout !== undefined && lease !== undefined
}

function trimmed (database: ReadableDatabase, revision: number): Problem {
  const oldest = Math.max(revision + 1, oldestStateOf(database, allChanges))
  return new Problem('REVISION_TRIMMED', { revision, oldest })
}
