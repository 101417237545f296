/* Explains the changes that `apply --git` leaves out. */
import { count, shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { authorText } from '../../../presentation/author-text.ts'
import type { KeyHistory } from '../../../presentation/responses.ts'
import { nullIfRefused, type Call } from '../../api/call.ts'
import { keyPath } from '../../api/paths.ts'
import { changesText, heldLines, listedHeld, subjectOf } from '../../tree/describe-plan.ts'
import { keyOf } from '../../../formats/mark/item.ts'
import { containersOf } from '../../tree/git/items.ts'
import { isConflict, type HeldChange, type PlannedChange } from '../../tree/plan.ts'

/** Adds the last write to the changes of keys that a plan lists. */
export async function addAuthors (call: Call, held: HeldChange[]): Promise<void> {
  await Promise.all(listedHeld(held).map(async (each) => {
    const { tenant, collection, key } = each.change
    if (key === undefined) return
    const path = `${keyPath({ tenant, collection: collection! }, key)}/history?limit=1`
    const last = (await call<KeyHistory<unknown>>('GET', path).catch(nullIfRefused))?.body.changes[0]
    // An aborted rollout and a rejected proposal have not written the key.
    if (last === undefined || last.revision <= (each.previousRevision ?? 0)) return
    each.write = { revision: last.revision, timestamp: last.timestamp, author: authorText(last.author, last) }
  }))
}

/** @throws ExplainedError if a person must choose between Git and the cluster */
export function assertNoConflicts (held: HeldChange[]): void {
  const conflicts = held.filter(isConflict)
  if (conflicts.length > 0) throw new ExplainedError(conflictText(conflicts))
}

export function conflictText (conflicts: HeldChange[]): string {
  const fact = conflicts.some(({ reason }) => reason === 'conflict')
    ? 'the folder and the cluster have both changed since the last commit was applied.'
    : 'Git has changed a part of a write that was undone. Keys that were written together stay together.'
  return [
    `nothing was written, because ${fact}`,
    ...heldLines(conflicts).map(escapeLine),
    `The folder would make these changes:\n${changesText(listedHeld(conflicts).map(({ change }) => change)).trimEnd()}`,
    'To keep the state of the cluster, put its values into the files, and commit them.',
    `To write the state of the folder, add: ${overwriteOptions(conflicts)}`,
  ].join('\n')
}

export function blockedText (blocked: PlannedChange[]): string {
  return `temporary values block ${count(blocked.length, 'change')}: ${escapeLine(shortList(blocked.map(subjectOf)))}. ` +
    'When they end, values return that differ from the folder. Run the command again then, or undo their writes first.'
}

/** For the changes with the decision `report`. */
export function droppedText (dropped: HeldChange[]): string {
  return [
    'earlier changes are not in effect. They were taken back together with others, so their authors may not know it. ' +
      'Only this job fails for them.',
    ...heldLines(dropped).map(escapeLine),
    'If the failure of another service has caused an abort, they return with its correction.',
    `To write them now, add: ${overwriteOptions(dropped)}`,
  ].join('\n')
}

/** For the job of a commit that runs again, when the cluster no longer has its changes. */
export function notInEffectText (own: HeldChange[], commit: string): string {
  return `commit ${commit} is not in effect, because the cluster has taken back or replaced ${count(own.length, 'change')}. ` +
    `Revert or correct it in Git. To write it again, add: ${overwriteOptions(own)}`
}

function overwriteOptions (held: HeldChange[]): string {
  const listed = new Set(held.map(({ change }) => keyOf(change)))
  const names = held.filter(({ change }) => ![...containersOf(change)].some((item) => listed.has(keyOf(item))))
    .map(({ change: { ring, ...change } }) => subjectOf(change).replace(/\/$/, ''))
  return escapeLine(names.map((name) => `--overwrite ${shellWord(name)}`).join(' '))
}
