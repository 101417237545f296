import { stderr, stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { countText, numberText } from '../../../../lib/amounts.ts'
import type { Tenant, TenantHistory } from '../../../../presentation/responses.ts'
import { authorText } from '../../../../presentation/author-text.ts'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import type { RawJson } from '../../../../model/json/raw-json.ts'
import { callOnce, nullIfRefused, openStreamCall, RejectedError } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import type { Moment } from '../../api/place.ts'
import { toJsonText } from '../../api/raw-json.ts'
import { withNote } from '../../terminal/expiry.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { reviewText } from '../../terminal/review-text.ts'
import { table } from '../../terminal/table.ts'
import { timeText } from '../../terminal/time.ts'
import { changeLine } from '../../writes/change-line.ts'
import { parseWithChanges } from '../../writes/listed-changes.ts'

export interface PeriodOptions {
  url: string
  since?: Moment
  until?: Moment
  json?: true
}

type Change = TenantHistory<RawJson>['changes'][number] & { tenant: string }
type Page = Omit<TenantHistory<RawJson>, 'changes'> & { changes: Change[] }

type Approval = 'approved' | 'none' | 'automatic' | 'unknown'

/**
 * Prints all changes to a tenant in a period, newest first, and marks those without approval.
 *
 * @throws ExplainedError after the list, if it can be incomplete
 */
export async function auditChanges (tenant: string, options: PeriodOptions): Promise<void> {
  const counts: Record<Approval, number> = { approved: 0, none: 0, automatic: 0, unknown: 0 }
  const doubts = new Set<string>()
  let total = 0
  for await (const { changes, trimmed } of readPages(tenant, options)) {
    if (options.json) stdout.write(changes.map((change) => `${toJsonText({ approval: approvalOf(change), ...change })}\n`).join(''))
    else printChanges(changes, total === 0)
    total += changes.length
    for (const change of changes) counts[approvalOf(change)]++
    if (trimmed) doubts.add('The history no longer has the start of the period. Set a later --since, or restore a backup.')
    if (tenant.includes('/') && changes.some((change) => change.type === 'tenant-delete' && change.tenant === tenant)) {
      doubts.add(`The changes that ${tenant} inherited before its deletion are missing. Also audit its ancestors.`)
    }
  }
  await warnIfRenamed(options.url, tenant)
  if (counts.unknown > 0) doubts.add('Inherited changes have no visible author. Ask for the role read on their tenant, and audit it.')
  const totals = Object.entries(counts)
    .filter(([approval, number]) => number > 0 || approval === 'none')
    .map(([approval, number]) => `${numberText(number)} ${approval === 'none' ? 'without approval' : approval}`)
  stderr.write(`${countText(total, 'change')}: ${totals.join(', ')}.\n`)
  if (doubts.size > 0) throw new ExplainedError(`this list is incomplete. ${[...doubts].join(' ')}`)
}

async function * readPages (tenant: string, { url, since, until }: PeriodOptions): AsyncGenerator<Page> {
  const send = await openStreamCall(url)
  const textOf = (moment: Moment): string => 'at' in moment ? moment.at : moment.revision
  const query = new URLSearchParams({ inherit: 'true', consistency: 'linearizable', since: since ? textOf(since) : '0' })
  if (until !== undefined) query.set('until', textOf(until))
  for (;;) {
    const { body } = await send('GET', `${tenantPath(tenant)}/history?${query}`).catch(explainOldNode)
    const page = parseWithChanges<Page>(await buffer(body))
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

function explainOldNode (error: unknown): never {
  if (!(error instanceof RejectedError) || error.problem.field !== 'inherit') throw error
  throw new ExplainedError('the node runs a release without approvals. Upgrade it, or run: changewell history')
}

function approvalOf ({ approver, expired, from, author }: Change): Approval {
  if (approver !== undefined) return 'approved'
  if (expired === true) return 'automatic'
  // The node names the people only to the readers of the ancestor.
  return from !== undefined && author === undefined ? 'unknown' : 'none'
}

/** Unlike `printRows`, cuts nothing, and escapes for pipes too, so that no text can imitate a row. */
function printChanges (changes: Change[], isFirst: boolean): void {
  if (changes.length === 0) return
  const rows = changes.map((change) => rowOf(change).map(escapeLine))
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

function rowOf (change: Change): string[] {
  const { revision, timestamp, author, message = '' } = change
  const review = reviewText(change)
  const marks = { approved: review!, none: withNote('NOT APPROVED', review), automatic: 'automatic', unknown: 'UNKNOWN' }
  const person = authorText(author, change) ?? '-'
  return [String(revision), timeText(timestamp), person, marks[approvalOf(change)], message, changeLine(change)]
}
