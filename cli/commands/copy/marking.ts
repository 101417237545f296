/* Connects `apply` with the mark of its tenant. */
import { emptyState, encodeState, type AppliedCommit, type MarkState } from '../../../formats/mark/state.ts'
import { bytesText } from '../../../lib/amounts.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { markLimits, splitContent, type MarkChange, type MarkName } from '../../../model/mark.ts'
import { nullIfRefused, RejectedError, type Call } from '../../api/call.ts'
import { explainOldNode } from '../../api/old-node.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Checkout } from '../../tree/git/checkout.ts'
import { lastOf, orderOf, shortId, skipsCommits, withCheckout } from '../../tree/git/commit-order.ts'
import { decodeState, markPath, readMark, type StoredMark } from '../../tree/git/mark.ts'
import type { MergeState } from '../../tree/git/merge.ts'

export interface MarkOptions {
  git?: true
  overwrite?: string[]
  allowOlder?: true
  propose?: true | undefined
  dryRun?: true
  check?: true
}

/** The mark that a plan depends on. Its commits include the checkout. */
export interface Marking extends MarkName, Omit<StoredMark, 'kind'>, MarkState {
  /** True if a command that changes nothing succeeds without the role `write`, and without a free disk. */
  isOptional: boolean
  /** See `skipsCommits`. */
  skipsCommits: boolean
  /** The last commit of the repository before this job. */
  previous?: AppliedCommit | undefined
}

/** @returns null if the command works without a mark, as with earlier releases */
export async function fetchMark (call: Call, tenant: string, options: MarkOptions): Promise<StoredMark | null> {
  if (options.git) return await readMark(call, { tenant, kind: 'git' }).catch(explainOldNode('--git'))
  return options.propose ? null : await readMark(call, { tenant, kind: 'folder' }).catch(nullIfRefused)
}

/** @throws ExplainedError if the checkout is older than the mark, unless the command writes nothing */
export function markingOf (stored: StoredMark, top: string, checkout: Checkout | null, options: MarkOptions): Marking {
  let state = emptyState()
  try {
    if (stored.content !== null) state = decodeState(stored.content, top)
  } catch (error) {
    if (checkout !== null && !options.overwrite?.includes(top)) throw error
  }
  const isOptional = checkout === null || options.propose === true
  const marking = { ...stored, ...state, tenant: top, isOptional, skipsCommits: false }
  if (checkout === null) return marking
  const order = orderOf(checkout, marking.commits)
  const [own, other] = [checkout.id, order.other ?? ''].map(shortId)
  if (order.result === 'diverged') printWarning(`commit ${own} does not contain ${other}, which ${top} has. The plan takes back what it lacks.`)
  if (order.result === 'later' && options.dryRun) {
    printWarning(`the clone does not show that commit ${own} contains ${other}, which ${top} has. If the branch is behind, ` +
      'this plan takes back what it lacks. Merge the target branch first, or fetch more history.')
  }
  if (order.result === 'older' || order.result === 'unknown') {
    const fault = order.result === 'older'
      ? `${top} already has commit ${other}, which is newer than ${own}.`
      : `${top} has commit ${other} with the same date as ${own}, and the clone does not show which one is newer. Fetch more history.`
    if (options.allowOlder ?? options.dryRun ?? options.check) printWarning(fault)
    else throw new ExplainedError(`nothing was written, because ${fault} To take the newer commits back, add --allow-older.`)
  }
  const commits = withCheckout(checkout, marking.commits, order)
  const previous = lastOf(checkout, marking.commits)
  return { ...marking, commits, previous, skipsCommits: skipsCommits(checkout, marking.commits) }
}

/**
 * Returns the member `mark` of a write. Without `--git`, a folder that is too large gets a mark without entries.
 *
 * @throws ExplainedError if the mark of `--git` is too large
 */
export function markChangeOf (marking: Marking, state: MergeState): MarkChange {
  const { tenant, kind, version } = marking
  const content = encodeState({ ...state, commits: marking.commits })
  if (content.length <= markLimits.contentBytes) return { tenant, kind, ifVersion: version, content }
  if (kind === 'folder') return { tenant, kind, ifVersion: version, content: '' }
  throw new ExplainedError(`nothing was written, because the folder has too many keys for --git: its mark would have ${bytesText(content.length)}, ` +
    `and the limit is ${bytesText(markLimits.contentBytes)}. Apply subfolders one by one.`)
}

/** Replaces the mark without a write of data, and updates `marking`. */
export async function storeMark (call: Call, marking: Marking, state: MergeState): Promise<void> {
  const change = markChangeOf(marking, state)
  const { ifVersion, content } = change
  if (content === marking.content) return
  try {
    await call('PUT', markPath(marking), { ifVersion, parts: splitContent(change).parts })
    Object.assign(marking, { version: ifVersion + 1, content })
  } catch (error) {
    if (!marking.isOptional || !(error instanceof RejectedError) || error.code === 'MARK_CHANGED') throw error
  }
}

/** Records that a job has failed for some writes. If that is not possible, the next job also fails for them. */
export async function recordReport (call: Call, { tenant }: MarkName, writeIds: string[]): Promise<void> {
  try {
    const stored = await readMark(call, { tenant, kind: 'git' })
    const state = decodeState(stored.content ?? '', tenant)
    const unreported = state.unreported.filter((id) => !writeIds.includes(id))
    const marking = { ...stored, ...state, tenant, isOptional: true, skipsCommits: false }
    await storeMark(call, marking, { ...state, unreported })
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
  }
}
