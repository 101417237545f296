/* Explains the changes that `apply --git` leaves out. */
import { count } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { authorText } from '../../../presentation/author-text.ts'
import type { KeyHistory } from '../../../presentation/responses.ts'
import { nullIfRefused, type Call } from '../../api/call.ts'
import { keyPath } from '../../api/paths.ts'
import { changesText, heldLines, listedHeld, subjectOf } from '../../tree/describe-plan.ts'
import { keyOf } from '../../../formats/mark/item.ts'
import { containersOf } from '../../tree/items.ts'
import type { HeldChange } from '../../tree/plan.ts'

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

/** @throws ExplainedError if Git and the cluster have changed the same item */
export function assertNoConflicts (held: HeldChange[]): void {
  const conflicts = held.filter(({ reason }) => reason === 'conflict')
  if (conflicts.length === 0) return
  throw new ExplainedError([
    'nothing was written, because the folder and the cluster have both changed since the last commit was applied.',
    ...heldLines(conflicts).map(escapeLine),
    `The folder would make these changes:\n${changesText(listedHeld(conflicts).map(({ change }) => change)).trimEnd()}`,
    'To keep the state of the cluster, put its values into the files, and commit them.',
    `To write the state of the folder, add: ${overwriteOptions(conflicts)}`,
  ].join('\n'))
}

/** @throws ExplainedError if the job of a commit runs again, and the cluster no longer has its changes */
export function assertInEffect (held: HeldChange[], commit: string): void {
  const own = held.filter((each) => each.commit === commit)
  if (own.length === 0) return
  throw new ExplainedError(`commit ${commit} is not in effect, because the cluster has taken back or replaced ${count(own.length, 'change')}. ` +
    `Revert or correct it in Git. To write it again, add: ${overwriteOptions(own)}`)
}

function overwriteOptions (held: HeldChange[]): string {
  const listed = new Set(held.map(({ change }) => keyOf(change)))
  const names = held.filter(({ change }) => ![...containersOf(change)].some((item) => listed.has(keyOf(item))))
    .map(({ change: { ring, ...change } }) => subjectOf(change).replace(/\/$/, ''))
  return escapeLine(names.map((name) => `--overwrite ${shellWord(name)}`).join(' '))
}
