/* The text that a person reads before an approval. Unlike other previews, it shortens no value. */
import { count, shortList } from '../../lib/amounts.ts'
import type {
  ProposalDetails, ProposalEffects, ProposalSummary,
} from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { commitText, withCommitLink } from '../../presentation/commit-text.ts'
import { expectText } from '../../presentation/requests.ts'
import { effectiveLines, reviewWarnings } from '../../presentation/review.ts'
import { withinWholeWrite } from '../../presentation/whole-write.ts'
import { escapeInvisible, escapeLine } from '../../lib/escape-controls.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { shownValue } from '../../model/sealed/format.ts'
import { nameOf } from '../api/item.ts'
import { describeDifference, describeWholeValues } from '../terminal/difference.ts'
import { expiryNote, withNote } from '../terminal/expiry.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { eventText } from '../terminal/rollout-text.ts'
import { table } from '../terminal/table.ts'
import { timeText } from '../terminal/time.ts'
import { describePromotion } from './listed-changes.ts'
import { forecastLines, stagingText } from '../terminal/staging.ts'

type Proposal = ProposalDetails<RawJson>
type Change = Proposal['changes'][number]
type Row = [name: string, text: string | undefined]

/**
 * @param effects absent unless the proposal is open
 * @param stream the one that gets the text
 */
export function describeProposal (
  proposal: Proposal, effects: ProposalEffects | undefined, stream: NodeJS.WriteStream
): string {
  const texts = withTexts(proposal)
  const effective = effectiveLines(texts, effects).flatMap(({ heading, lines }): Row[] => (
    [['effective', heading], ...lines.map((line): Row => ['', `  ${line}`])]))
  const warnings = reviewWarnings(texts, effects).map((warning): Row => ['warning', warning])

  const sections = [tableOf(factsOf(proposal)), describeChanges(proposal)]
  if (effective.length > 0) sections.push(tableOf(effective))
  if (warnings.length > 0) sections.push(tableOf(warnings))
  const rows = effects === undefined ? eventsOf(proposal) : effectsOf(effects, instanceNoun(stream))
  sections.push(tableOf(rows))
  if (effects?.forecast && proposal.stages) {
    sections.push(`${forecastLines(effects.forecast, proposal.stages, stream).join('\n')}\n`)
  }
  return sections.join('\n')
}

/** While a proposal is open, its reviewer must also see the values that look like secrets. */
export function describeChanges ({ changes, state, erasedAt }: Proposal): string {
  if (erasedAt !== undefined) return changes.map(headOf).join('')
  const shown = (change: Change): Change => state === 'open' ? change : shownInPlan(change)
  return withinWholeWrite(changes).map(shown).map(describeChange).join('')
}

export function withTexts ({ changes, ...proposal }: Proposal): ProposalDetails<string> {
  const textOf = (value: unknown): unknown => (
    value instanceof RawJson ? value.bytes.toString() : value)
  const texts = changes.map((change) => (
    Object.entries(change).map(([name, value]) => [name, textOf(value)])))
  return { ...proposal, changes: texts.map((entries) => Object.fromEntries(entries)) }
}

/** Returns one line in which a person sees each character, also in a pipe. */
export function visibleLine (text: string): string {
  return escapeInvisible(escapeLine(text))
}

export function stateText ({ state, reason, revision, erasedAt }: ProposalSummary): string {
  if (state === 'applied') return `applied at revision ${revision}`
  return visibleLine(withNote(state, erasedAt === undefined ? reason : 'erased'))
}

function tableOf (rows: Row[]): string {
  const filled = rows.filter(([, text]) => text !== undefined)
  return table(filled.map(([name, text]) => [name, visibleLine(text!)]))
}

function factsOf (proposal: Proposal): Row[] {
  const { changes, tenants, expiresAt, erasedAt, erasedBy } = proposal
  const source = changes.find(({ promotedFrom }) => promotedFrom !== undefined)?.promotedFrom
  const size = `${changes.length} in ${tenants.join(', ')}`
  return [
    ['proposal', String(proposal.id)],
    ['state', stateText(proposal)],
    ['blocked', proposal.blocked],
    ['erased', erasedAt && `${timeText(erasedAt)} by ${erasedBy ?? 'an anonymous caller'}`],
    ['author', authorText(proposal.author, proposal)],
    ['approver', proposal.approver],
    ['commit', withCommitLink(commitText(proposal), proposal)?.replace('commit ', '')],
    ['message', proposal.message],
    ['created', timeText(proposal.createdAt)],
    ['expires', expiresAt && timeText(expiresAt)],
    ['changes', withNote(size, source && describePromotion(source))],
    ['stages', stagingText(proposal) ?? 'none'],
    ['expected', expectText(proposal.expect)],
    ['plan', proposal.plan],
  ]
}

function eventsOf ({ events }: Proposal): Row[] {
  return events.map((event) => [timeText(event.timestamp), eventText(event)])
}

function headOf (change: Change): string {
  const { type, tenant, collection, key, before } = change
  const fullName = `${nameOf(tenant, collection, key)}${key === undefined ? '/' : ''}`
  const name = visibleLine(withNote(fullName, notesOf(change).join('; ') || undefined))
  if (type.endsWith('delete')) return describeDifference({ name, type: 'removed' })
  return describeDifference({ name, type: before === undefined ? 'added' : 'changed' })
}

function describeChange (change: Change): string {
  const { type, before, data, inherited } = change
  const head = headOf(change)
  const [old, current] = type.endsWith('delete') ? [before, inherited] : [before ?? inherited, data]
  if (old !== undefined && current !== undefined) return head + describeWholeValues(old, current)
  const only = old ?? current
  if (only === undefined) return head
  return `${head}    ${visibleLine(shownValue(only.bytes.toString()))}\n`
}

function notesOf (change: Change): string[] {
  const { type, data, inheritedFrom, ring, ttlSeconds, keepPrevious, tags = [], staged } = change
  const notes: string[] = []
  if (type === 'collection-update') {
    const { pattern } = JSON.parse(data!.bytes.toString()) as { pattern?: string }
    notes.push(pattern === undefined ? 'sharing' : `schema for ${pattern}`)
  }
  if (inheritedFrom !== undefined) {
    notes.push(`${type === 'delete' ? 'inherits again from' : 'overrides'} ${inheritedFrom}`)
  }
  if (ring === true) notes.push('ring')
  if (ttlSeconds !== undefined) {
    notes.push(`${expiryNote(change, false)}${keepPrevious ? '' : ', then deleted'}`)
  }
  if (tags.length > 0) notes.push(`tags: ${tags.join(', ')}`)
  if (staged === false) notes.push('not staged')
  return notes
}

function effectsOf (effects: ProposalEffects, noun: string): Row[] {
  const { checks, reachesCount, overriddenByCount, truncated, gaps } = effects
  const reached = tenantsText(effects.reaches, reachesCount)
  const overriding = tenantsText(effects.overriddenBy, overriddenByCount)
  const tooLarge = `The proposal is too large to find all tenants and ${noun}s.`
  return [
    ...checks.map((check): Row => [check.type, checkText(check)]),
    ['reaches', reachesCount === 0 ? 'no other tenant' : reached],
    ['overridden', overriddenByCount === 0 ? undefined : `in ${overriding}`],
    ...consumersOf(effects, noun),
    ['incomplete', truncated ? tooLarge : undefined],
    ...gaps.map((gap): Row => ['incomplete', gap]),
  ]
}

function tenantsText (names: string[], total: number): string {
  return `${count(total, 'tenant')}: ${shortList(names, total)}`
}

function consumersOf (effects: ProposalEffects, noun: string): Row[] {
  const { consumers, consumersCount, forecast } = effects
  // A forecast has the programs, so only the consumers with problems remain of interest.
  const listed = consumers.filter(({ state }) => forecast === undefined || state !== 'current')
  const omitted = listed.length === 0 ? 0 : consumersCount - listed.length
  const lines = listed.map(({ name, instance, tenant, state }) => (
    `${name} ${instance} in ${tenant}: ${state}`))
  return [
    [`${noun}s`, consumersCount === 0 ? 'none' : String(consumersCount)],
    ...lines.map((line): Row => ['', line]),
    ['', omitted === 0 ? undefined : `and ${omitted} more`],
  ]
}

function checkText ({ type, result, names, detail }: ProposalEffects['checks'][number]): string {
  if (result === 'skipped') return 'not checked'
  if (result === 'failed') return `failed: ${detail}`
  if (type === 'data') return 'passed'
  return names.length === 0 ? 'none apply' : `passed (${names.join(', ')})`
}
