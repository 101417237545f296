import { stderr, stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { countText, numberText, shortList } from '../../../lib/amounts.ts'
import type { Tenant } from '../../../presentation/responses.ts'
import { authorText, bypassText } from '../../../presentation/author-text.ts'
import { isPushed, refText, withCommitLink } from '../../../presentation/commit-text.ts'
import { resultText, subjectOf, type ShownResult } from '../../../presentation/program-results.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { callOnce, nullIfRefused, openStreamCall, type StreamCall } from '../../api/call.ts'
import { boundOf, describeMissing, type HistoryChange, type HistoryPage } from '../../api/history-pages.ts'
import { tenantPath } from '../../api/paths.ts'
import type { Moment } from '../../api/subtree.ts'
import { toJsonText } from '../../api/raw-json.ts'
import { ReviewRecords } from '../../api/review-records.ts'
import { withNote } from '../../terminal/expiry.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { table } from '../../terminal/table.ts'
import { timeText } from '../../terminal/time.ts'
import { exactChangeLine, inheritanceNote } from '../../writes/change-line.ts'
import { parseWithChanges } from '../../writes/listed-changes.ts'
import { explainMissingApprovals } from '../../api/old-node.ts'

export interface PeriodOptions {
  url: string
  since?: Moment
  until?: Moment
  json?: true
}

type Approval = 'approved' | 'commit' | 'none' | 'automatic' | 'unknown'

type Change = HistoryChange & { approval: Approval, untried?: ShownResult[] }

const totalTexts: Partial<Record<string, string>> = { commit: 'from a confirmed commit', none: 'without approval' }

/**
 * Prints all changes to a tenant in a period, newest first, and marks those without approval.
 *
 * @throws ExplainedError after the list, if it can be incomplete
 */
export async function auditChanges (tenant: string, options: PeriodOptions): Promise<void> {
  const counts: Record<Approval, number> = { approved: 0, commit: 0, none: 0, automatic: 0, unknown: 0 }
  const doubts = new Set<string>()
  let total = 0
  const bypassed = { emergency: 0, skipped: 0 }
  const commits = new Map<string | undefined, number>()
  const untriedByRollout = new Map<number, ShownResult[]>()
  const send = await openStreamCall(options.url)
  const records = new ReviewRecords(send)
  for await (const page of readPages(send, tenant, options)) {
    const changes: Change[] = []
    for (const change of page.changes) {
      const untried = await records.untriedOf(change)
      if (untried.length > 0) untriedByRollout.set(change.rollout!, untried)
      const completed = await records.complete(change)
      changes.push({ approval: approvalOf(change), ...completed, ...untried.length > 0 && { untried } })
    }
    if (options.json) stdout.write(changes.map((change) => `${toJsonText(change)}\n`).join(''))
    else await printChanges(changes, records, total === 0)
    total += changes.length
    for (const { approval, emergency, skippedBy, skippedStages, commit, confirmedRef } of changes) {
      counts[approval]++
      if (emergency !== undefined) bypassed.emergency++
      if ((skippedBy ?? skippedStages) !== undefined) bypassed.skipped++
      if (commit !== undefined) commits.set(confirmedRef, (commits.get(confirmedRef) ?? 0) + 1)
    }
    const cut = 'The history no longer has the start of the period. Set a later --since, or restore a backup.'
    for (const sentence of describeMissing(page, cut)) doubts.add(sentence)
    if (tenant.includes('/') && changes.some((change) => change.type === 'tenant-delete' && change.tenant === tenant)) {
      doubts.add(`The changes that ${tenant} inherited before its deletion are missing. Also audit its ancestors.`)
    }
  }
  await warnIfRenamed(options.url, tenant)
  if (counts.unknown > 0) doubts.add('Inherited changes have no visible author. Audit their tenant, which needs the role read on it.')
  const totals = Object.entries(counts)
    .filter(([approval, number]) => number > 0 || approval === 'none')
    .map(([approval, number]) => `${numberText(number)} ${totalTexts[approval] ?? approval}`)
  stderr.write(`${countText(total, 'change')}: ${totals.join(', ')}.\n`)
  if (bypassed.emergency > 0) stderr.write(`${countText(bypassed.emergency, 'change')} in an emergency.\n`)
  if (bypassed.skipped > 0) stderr.write(`${countText(bypassed.skipped, 'change')} with skipped stages.\n`)
  for (const [id, untried] of untriedByRollout) {
    for (const each of untried) stderr.write(`Rollout ${id}, ${escapeLine(subjectOf(each))}: ${resultText(each)}.\n`)
  }
  for (const [ref, number] of commits) {
    const evidence = ref === undefined ? 'only the author states' : `CI confirms ${escapeLine(refText(ref))}`
    stderr.write(`${countText(number, 'change')} with a commit that ${evidence}.\n`)
  }
  if (doubts.size > 0) throw new ExplainedError(`this list is incomplete. ${[...doubts].join(' ')}`)
}

async function * readPages (
  send: StreamCall, tenant: string, { since, until }: PeriodOptions
): AsyncGenerator<HistoryPage> {
  const query = new URLSearchParams({ inherit: 'true', consistency: 'linearizable', since: since ? boundOf(since) : '0' })
  if (until !== undefined) query.set('until', boundOf(until))
  for (;;) {
    const { body } = await send('GET', `${tenantPath(tenant)}/history?${query}`).catch(explainMissingApprovals)
    const page = parseWithChanges<HistoryPage>(await buffer(body))
    yield page
    if (page.next === null) return
    query.set('before', String(page.next))
  }
}

async function warnIfRenamed (url: string, name: string): Promise<void> {
  const tenant = await callOnce<Tenant>(url, 'GET', tenantPath(name)).catch(nullIfRefused)
  if (tenant === null || String(tenant.revision) === tenant.id) return
  printWarning(`${name} got its name at revision ${tenant.revision}. For other tenants that had this name, audit their parent or their id.`)
}

function approvalOf (change: HistoryChange): Approval {
  const { approver, automatic, expired, from, author } = change
  if (automatic === true) return 'automatic'
  if (approver !== undefined) return 'approved'
  if (expired === true) return 'automatic'
  if (isPushed(change)) return 'commit'
  // Release 0.3.0 names the people only to the readers of the ancestor.
  return from !== undefined && author === undefined ? 'unknown' : 'none'
}

/** Unlike `printRows`, cuts nothing, and escapes for pipes too, so that no text can imitate a row. */
async function printChanges (changes: Change[], records: ReviewRecords, isFirst: boolean): Promise<void> {
  if (changes.length === 0) return
  const rows: string[][] = []
  for (const change of changes) rows.push(rowOf(change, await records.describe(change)).map(escapeLine))
  if (!stdout.isTTY) return void stdout.write(rows.map((row) => `${row.join('\t')}\n`).join(''))
  const headings = isFirst ? [['REVISION', 'TIME', 'AUTHOR', 'APPROVAL', 'MESSAGE', 'CHANGE']] : []
  const text = table([...headings, ...rows])
  const fits = text.split('\n').every((line) => line.length <= stdout.columns)
  stdout.write(fits ? text : rows.map(blockOf).join(''))
}

/** Puts the message and the change on lines of their own. */
function blockOf (row: string[]): string {
  const [message, change] = row.slice(-2)
  const lines = [row.slice(0, -2).join('  '), ...message === '' ? [] : [`"${message}"`], change]
  return `${lines.join('\n    ')}\n`
}

function rowOf (change: Change, reviewed: string | undefined): string[] {
  // Programs read the text of a change with skipped stages.
  const untried = bypassText(change) === undefined ? change.untried : undefined
  const review = untried ? `${reviewed}, UNTRIED by ${shortList(untried.map(subjectOf))}` : reviewed
  const { revision, timestamp, author, approval, message = '' } = change
  const marks = {
    approved: review!,
    commit: review!,
    none: withNote('NOT APPROVED', review),
    automatic: withNote('automatic', review),
    unknown: withNote('UNKNOWN', review),
  }
  const person = authorText(author, change) ?? '-'
  // Programs read the text that release 0.3.0 printed for a deletion, so the inherited value follows it.
  const { inherited, ...own } = change
  const line = withNote(exactChangeLine(own), inheritanceNote(change))
  return [String(revision), timeText(timestamp), person, withCommitLink(marks[approval], change), message, line]
}
