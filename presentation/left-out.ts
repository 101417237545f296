/* Describes the changes from Git that are not in effect, for the console, a chat and a terminal. */
import { countText } from '../lib/amounts.ts'
import { groupBy } from '../lib/group-by.ts'
import { commitName } from './commit-text.ts'
import type { LeftOutItem } from './responses.ts'

/** The items of one commit that are left out for the same reason. */
export interface LeftOutGroup {
  /** Such as `2 changes up to commit 9fceb02d0a: taken back by an abort, an undo or a later write`. */
  title: string
  /** The next step for a person. */
  advice: string
  items: LeftOutItem[]
}

const reasons: Record<LeftOutItem['reason'], [text: string, advice: string]> = {
  'taken-back': [
    'taken back by an abort, an undo or a later write',
    'Correct or revert the change in Git, or run the job with --overwrite.',
  ],
  replaced: [
    'replaced outside Git',
    'Commit the state of the cluster, or run the job with --overwrite.',
  ],
  frozen: ['waiting for the end of a freeze', 'The next job after the freeze catches up.'],
  conflict: [
    'in conflict with a change outside Git',
    'Commit the state of the cluster, or run the job with --overwrite.',
  ],
  temporary: [
    'waiting for the end of a temporary value',
    'The next job after the temporary value catches up.',
  ],
  refused: [
    'refused by the cluster',
    'Fix the cause that the log of the job names. The next job then catches up.',
  ],
  rollout: ['waiting for the end of a rollout', 'The next job after the rollout catches up.'],
}

/** Returns the groups in the order of their first items, but those that were replaced last. */
export function groupLeftOut (all: LeftOutItem[]): LeftOutGroup[] {
  const isReplaced = ({ reason }: LeftOutItem): number => Number(reason === 'replaced')
  const sorted = [...all].sort((a, b) => isReplaced(a) - isReplaced(b))
  return [...groupBy(sorted, ({ commit, reason }) => `${commit} ${reason}`).values()].map((items) => {
    const { commit, reason } = items[0]!
    // A node of a later release can know more reasons.
    const [text, advice] = reasons[reason] ?? [reason, 'See the log of the job.']
    // A job also applies the earlier commits whose jobs were canceled.
    const origin = commit === undefined ? 'from Git' : `up to ${commitName(commit)}`
    return { title: `${countText(items.length, 'change')} ${origin}: ${text}`, advice, items }
  })
}

/** Returns the name that a plan shows, and that `--overwrite` takes. */
export function leftOutName (item: Omit<LeftOutItem, 'reason'>): string {
  const { tenant, collection, key, pattern, shared } = item
  const container = collection === undefined ? `${tenant}/` : `${tenant}/${collection}/`
  if (pattern !== undefined) return `${container} (schema for ${pattern})`
  return shared === undefined ? `${container}${key ?? ''}` : `${container} (sharing)`
}

const namesMax = 3
const groupsMax = 3

/** Returns at most ten lines. The caller must escape them, because they contain names. */
export function leftOutLines (all: LeftOutItem[]): string[] {
  const groups = groupLeftOut(all)
  const lines = groups.slice(0, groupsMax).flatMap(({ title, advice, items }) => {
    const names = items.slice(0, namesMax).map(leftOutName).join(', ')
    const more = items.length > namesMax ? ` and ${items.length - namesMax} more` : ''
    return [title, `  ${names}${more}`, `  ${advice}`]
  })
  const unlisted = groups.slice(groupsMax).flatMap(({ items }) => items).length
  return unlisted === 0 ? lines : [...lines, `and ${countText(unlisted, 'more change')}`]
}
