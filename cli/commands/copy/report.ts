/* The output of `apply`. */
import { count } from '../../../lib/amounts.ts'
import type { Import } from '../../../presentation/responses.ts'
import type { Signal } from '../../../model/requests.ts'
import { stagingLines } from '../../terminal/staging.ts'
import { planJson, planMarkdown, planText, reportedHeld } from '../../tree/describe-plan.ts'
import { reachOf } from '../../tree/reach.ts'
import { undoHint } from '../../writes/listed-changes.ts'
import { expectLines } from './expected-effects.ts'
import { describePending, isContradicting } from './other-writers.ts'
import type { Prepared } from './prepared.ts'

export interface ReportOptions {
  check?: true
  dryRun?: true
  expect?: Signal[] | undefined
  format: 'text' | 'markdown'
  json?: true
}

export function differs ({ plan: { changes, kept, held, blocked }, pending }: Prepared): boolean {
  // A temporary override leaves an empty collection behind. If a collection has content, `kept` also lists that.
  const hasMore = kept.some(({ type }) => type !== 'collection-delete')
  return changes.length + reportedHeld(held).length + blocked.length > 0 || hasMore || pending.some(isContradicting)
}

export function textOf ({ plan, current }: Prepared): string {
  return planText(plan, reachOf(plan.changes, current))
}

export function linesOf (lines: string[]): string {
  return lines.map((line) => `${line}\n`).join('')
}

/**
 * @param result null if there are no changes, or if the node has not accepted the dry run
 * @param warnings those on standard error, which the readers of a comment do not see
 */
export function report (prepared: Prepared, result: Import | null, options: ReportOptions, warnings: string[]): string {
  const { folder, current, plan, pending } = prepared
  const reach = reachOf(plan.changes, current)
  const dryRun = options.check ?? options.dryRun ?? false
  const others = dryRun ? describePending(pending, plan) : []
  if (options.json) {
    return planJson(plan, reach, { tenant: folder.top, dryRun, ...result, ...others.length > 0 && { pending: others } })
  }
  const notes = [...others, ...result?.staging?.stages === undefined ? [] : expectLines(options.expect)]
  const description = options.format === 'markdown'
    ? planMarkdown(plan, reach, [...notes, ...stagingLines(process.stdout, result?.staging)], warnings)
    : planText(plan, reach) + linesOf(notes)
  const skipped = result?.skippedChecks ?? []
  const note = skipped.length === 0 ? '' : `Not checked, because you cannot make this write: ${skipped.join(', ')}.\n`
  return `${description}${note}${outcomeOf(prepared, result, options)}\n`
}

/** Contains no names, so it is also valid Markdown. */
export function outcomeOf (prepared: Prepared, result: Import | null, { check, dryRun }: ReportOptions): string {
  const { plan: { id, changes, held, blocked, deferred }, pending } = prepared
  if (check) return differs(prepared) ? 'The cluster differs from the folder.' : 'The cluster is equal to the folder.'
  const isOpposed = pending.some((each) => isContradicting(each) || each.state === 'aborted')
  const isIncomplete = blocked.length + deferred.length + reportedHeld(held).length > 0
  if (changes.length === 0) return isIncomplete || isOpposed ? 'Nothing was written.' : 'Nothing to do.'
  if (!dryRun) return `Applied ${count(changes.length, 'change')}. ${undoHint(result!.revision)}`
  return `Nothing was written. To make exactly these changes, replace --dry-run with: --plan ${id}`
}
