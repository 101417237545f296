import { count, shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { jsonWith, RawJson } from '../../model/json/raw-json.ts'
import { findingSentences, type Finding } from '../../presentation/value-faults.ts'
import { renderChange } from '../api/change.ts'
import { nameOf } from '../api/item.ts'
import { describeReach, type Reach } from '../api/reach.ts'
import { describeDifference, type Difference } from '../terminal/difference.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { startOf, valueChanges } from '../terminal/value-differences.ts'
import { isConflict, isRemoval, type HeldChange, type Plan, type PlannedChange } from './plan.ts'

/** A plan with the result of the check of its sealed values and secrets. */
export type CheckedPlan = Plan & { warnings: Finding[] }

/** GitHub accepts 65,536 characters in a comment. */
const markdownLengthMax = 60_000

const listedHeldMax = 20

const heldTitles = {
  unseen: 'Kept, because only the cluster has changed it',
  'taken-back': 'Left out, because it was taken back',
  conflict: 'Changed on both sides',
}

const deferredTitles = {
  frozen: 'Left for a later job, because of a freeze',
  conflict: 'Left for a later job, because of a conflict',
  temporary: 'Left for a later job, because of a temporary value',
  refused: 'Left for a later job, because a check has failed',
  rollout: 'Written later, because another write goes first',
}

const signs = { added: '+', changed: '~', removed: '-' }

/** Describes a plan for a terminal or a log. */
export function planText (plan: CheckedPlan, reach: Reach): string {
  const notes = [...notesOf(plan), ...warningsOf(plan)].map((note) => `${escapeLine(note)}\n`)
  return `${changesText(plan.changes)}${describeReach(reach)}${notes.join('')}${summaryOf(plan)}\n`
}

export function changesText (changes: PlannedChange[]): string {
  return changes.map((change) => describeDifference(differenceOf(change))).join('')
}

/**
 * Describes a plan for a comment on a pull request. All names and values are in one code block, so they stay text.
 *
 * @param staging lines about the stages
 * @param doubts the warnings that are not about values
 */
export function planMarkdown (plan: CheckedPlan, reach: Reach, staging: string[] = [], doubts: string[] = []): string {
  const changes = plan.changes.flatMap((change) => linesOf(differenceOf(change)))
  const notes = [...staging, ...describeReach(reach).split('\n').slice(0, -1), ...notesOf(plan)].map((note) => `# ${note}`)
  // Each line starts with a sign or with four spaces, so no line can end the block.
  const shownNotes = firstLines(notes.map(escapeLine), markdownLengthMax / 6)
  const allWarnings = [...doubts.map((doubt) => `Warning: ${doubt}`), ...warningsOf(plan)]
  const warnings = firstLines(allWarnings.map((warning) => `! ${escapeLine(warning)}`), markdownLengthMax / 12)
  const lines = [...warnings, ...firstLines(changes.map(escapeLine), markdownLengthMax * 3 / 4), ...shownNotes]
  const block = lines.length === 0 ? '' : `\n\`\`\`diff\n${lines.join('\n')}\n\`\`\`\n`
  return `**Changewell: ${summaryOf(plan)}**\n${block}\n`
}

/** Returns a plan as JSON, with the whole values and all their digits. */
export function planJson (plan: CheckedPlan, reach: Reach, fields: object): string {
  const { id, changes, kept, blocked, skipped, unchanged, warnings } = plan
  const textOf = ({ before, ifRevision, ifSchemas, ...change }: PlannedChange): string => (
    jsonWith(renderChange(change), { before }))
  const listOf = (list: PlannedChange[]): string => `[${list.map(textOf).join()}]`
  const heldTexts = reportedHeld(plan.held).map(({ change, reason, commit, write }) => (
    jsonWith({ reason, commit, write }, { change: textOf(change) })))
  const held = heldTexts.length === 0 ? undefined : `[${heldTexts.join()}]`
  const deferredTexts = plan.deferred.map(({ changes, ...rest }) => jsonWith(rest, { changes: listOf(changes) }))
  const deferred = deferredTexts.length === 0 ? undefined : `[${deferredTexts.join()}]`
  const head = { ...fields, plan: id, unchanged, skipped, reach: reach.keys, reachOmitted: reach.omitted, warnings }
  return `${jsonWith(head, { changes: listOf(changes), kept: listOf(kept), blocked: listOf(blocked), held, deferred })}\n`
}

function summaryOf ({ changes, unchanged }: Plan): string {
  const deleted = changes.filter(isRemoval).length
  const changed = changes.filter((change) => !isRemoval(change) && change.before !== undefined).length
  return `${changes.length - changed - deleted} to add, ${changed} to change, ${deleted} to delete, ${count(unchanged, 'key')} unchanged`
}

/** Returns the name of the tenant, collection, key or schema that a change affects. */
export function subjectOf ({ tenant, collection, key, pattern, shared, ring }: Omit<PlannedChange, 'type'>): string {
  const name = nameOf(tenant, collection, key)
  if (pattern !== undefined) return `${name}/ (schema for ${pattern})`
  if (ring) return `${name}/ (ring)`
  if (shared !== undefined) return `${name}/ (sharing)`
  return key === undefined ? `${name}/` : name
}

function differenceOf (change: PlannedChange): Difference {
  const name = subjectOf(change)
  if (isRemoval(change)) return { name, type: 'removed' }
  const versions = [change.before, change.data ?? change.schema ?? undefined]
  const [old, wanted] = versions.map((json) => json && new RawJson(json))
  const { before, after } = shownInPlan({ key: change.key, before: old, after: wanted })
  return before === undefined ? { name, type: 'added', after } : { name, type: 'changed', before, after }
}

function linesOf ({ name, type, before, after }: Difference): string[] {
  const head = `${signs[type]} ${name}`
  if (type !== 'changed') return [after == null ? head : `${head}: ${startOf(after.bytes.toString())}`]
  const { lines } = valueChanges(before!.bytes, after!.bytes, false)
  return [head, ...(lines.length === 0 ? ['other order of members'] : lines).map((line) => `    ${line}`)]
}

function warningsOf ({ warnings }: CheckedPlan): string[] {
  return findingSentences(warnings).map((sentence) => `Warning: ${sentence}`)
}

/** Omits the collections that only the cluster has. A temporary value leaves one behind, and keys are listed anyway. */
export function reportedHeld (held: HeldChange[]): HeldChange[] {
  return held.filter(({ change, reason }) => change.type !== 'collection-delete' || reason !== 'unseen')
}

export function listedHeld (held: HeldChange[]): HeldChange[] {
  return reportedHeld(held).sort((a, b) => Number(isConflict(b)) - Number(isConflict(a))).slice(0, listedHeldMax)
}

export function heldLines (held: HeldChange[]): string[] {
  const lines = listedHeld(held).map(({ change, reason, commit, write }) => {
    const origin = commit === undefined || reason !== 'taken-back' ? '' : ` of commit ${commit}`
    const author = write?.author === undefined ? '' : ` by ${write.author}`
    const cause = write === undefined ? '' : ` (revision ${write.revision}${author} at ${write.timestamp})`
    return `${heldTitles[reason]}: ${subjectOf(change)}${origin}${cause}`
  })
  const rest = reportedHeld(held).length - lines.length
  return rest === 0 ? lines : [...lines, `The same applies to ${count(rest, 'other change')}.`]
}

function notesOf ({ kept, blocked, skipped, held, deferred }: Plan): string[] {
  const lists = {
    'Only in the cluster, and kept without --delete': kept.map(subjectOf),
    'Different from the folder, but blocked by a temporary value': blocked.map(subjectOf),
    'Left alone, because they expire or have a lease': skipped.map(({ tenant, collection, key }) => nameOf(tenant, collection, key)),
  }
  const notes = Object.entries(lists).filter(([, names]) => names.length > 0).map(([title, names]) => `${title}: ${shortList(names)}`)
  const isDrift = reportedHeld(held).length > 0
  const advice = 'To accept the state of the cluster, commit it. To insist on the folder, add --overwrite with the name.'
  const later = deferred.map(({ cause, changes }) => `${deferredTitles[cause]}: ${shortList(changes.map(subjectOf))}`)
  return [...heldLines(held), ...isDrift ? [advice] : [], ...notes, ...later]
}

function firstLines (lines: string[], lengthMax: number): string[] {
  let length = 0
  for (const [at, line] of lines.entries()) {
    length += line.length + 1
    if (length > lengthMax) return [...lines.slice(0, at), `# Left out: ${count(lines.length - at, 'line')}. To see all, remove --format.`]
  }
  return lines
}
