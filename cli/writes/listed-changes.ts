import type { Promotion, Undo } from '../../presentation/responses.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import type { PlanNotes } from '../../model/plan-note.ts'
import { describeNotes } from '../../presentation/plan-notes.ts'
import type { PromotionSource } from '../../model/types.ts'
import { describeDifference, describeValues, type Layout } from '../terminal/difference.ts'
import { inLine } from '../terminal/guard.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { shellWord } from '../../lib/shell-word.ts'
import { nameOf } from '../api/item.ts'
import type { SubtreeName } from '../api/subtree.ts'
import { expiryNote, withNote, type Expiry } from '../terminal/expiry.ts'

export { parseWithChanges } from '../api/parse-with-changes.ts'

type PlannedChange = Undo<RawJson>['changes'][number] & Promotion<RawJson>['changes'][number]

/** A change in the response to a revert, an undo or a promotion, or in the history of a tenant. */
export type ListedChange = Omit<PlannedChange, keyof Expiry> & Expiry

/** Describes a change of a plan. */
export function describeChange (change: ListedChange): string {
  return describe(shownInPlan(change))
}

/**
 * Describes a change of the history, where people look for earlier values. Hides no value that
 * only looks secret.
 */
export function describePastChange (change: ListedChange): string {
  return describe(change, { comparesLines: true })
}

function describe (change: ListedChange, layout?: Layout): string {
  const { type, tenant, collection, key, before, data, inheritedFrom } = change
  const name = withNote(nameOf(tenant, collection, key), expiryNote(change, type === 'delete'))
  if (type.endsWith('-create')) return describeDifference({ name: `${name}/`, type: 'added' })
  if (type.endsWith('-delete')) return describeDifference({ name: `${name}/`, type: 'removed' })
  if (change.name !== undefined) return `~ ${name}/ → ${change.name}/\n`
  if (type === 'tenant-rename') return `~ ${previousNameIn(data!)}/ → ${name}/\n`
  if (type === 'collection-update') return `~ ${inLine(`${name}/: ${describeUpdate(data!)}`)}\n`
  if (inheritedFrom !== undefined) return describeOverride(name, change, layout)
  if (type === 'delete') return describeDifference({ name, type: 'removed' })
  if (before !== undefined) {
    return describeDifference({ name, type: 'changed', before, after: data }, layout)
  }
  const added = key === undefined ? `${name}/ (event)` : name
  return describeDifference({ name: added, type: 'added', after: data })
}

function previousNameIn (data: RawJson): string {
  return (JSON.parse(data.bytes.toString()) as { previous: string }).previous
}

/** Describes the creation or the deletion of a value that hides an inherited one. */
function describeOverride (name: string, change: ListedChange, layout?: Layout): string {
  const { type, before, data, inheritedFrom, inherited } = change
  const isDeleted = type === 'delete'
  const noted = `${name} (${isDeleted ? 'inherits again from' : 'overrides'} ${inheritedFrom})`
  const head = describeDifference({ name: noted, type: isDeleted ? 'removed' : 'added' })
  const [old, after] = isDeleted ? [before, inherited] : [inherited, data]
  return after === undefined ? head : head + describeValues(old!, after, layout)
}

/**
 * Puts an inherited value that applies again on lines of its own, because programs read the name
 * of the key.
 */
export function describeUndoChange (planned: ListedChange): string {
  if (planned.type !== 'delete') return describeChange(planned)
  const { inheritedFrom, ...change } = shownInPlan(planned)
  if (inheritedFrom === undefined) return describe(change)
  const { before, inherited } = change
  const values = inherited === undefined ? '' : describeValues(before!, inherited)
  return `${describe(change)}    inherits again from ${inLine(inheritedFrom)}\n${values}`
}

function describeUpdate (data: RawJson): string {
  const update = decodeCollectionUpdate(data.bytes)
  if ('shared' in update) return update.shared ? 'shared' : 'no longer shared'
  return `schema for ${update.pattern} ${update.schema === null ? 'removed' : 'set'}`
}

export function describePromotion ({ tenant, revision }: PromotionSource): string {
  return `promoted from ${tenant} at ${revision}`
}

/** Returns the end of a sentence that reports a write. */
export function undoHint (revision: number): string {
  return `To undo this, run: changewell undo ${revision}`
}

/**
 * Returns a line for programs that search the output for the command that release 0.2.0 printed.
 * It precedes `undoHint`, because other programs read the last revision, or the text after "run:".
 */
export function earlierStateLine (words: string[]): string {
  return `The earlier state returns with: changewell ${words.map(shellWord).join(' ')}\n`
}

/** Prints the notes of a revert or an undo as warnings. */
export function printNotes (notes: Partial<PlanNotes>): void {
  for (const sentence of describeNotes(notes)) printWarning(sentence)
}

/** Returns true if the change creates the subtree itself. No revert can undo that. */
export function createsSubtree ({ type, tenant }: ListedChange, subtree: SubtreeName): boolean {
  if (subtree.collection !== undefined) return type === 'collection-create'
  // A tenant can get another name, but not another parent.
  return type === 'tenant-create' && tenant.split('/').length === subtree.tenant.split('/').length
}
