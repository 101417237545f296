/* The text that a person reads before an approval. Unlike other previews, it never shortens a value. */
import { count, shortList } from '../../lib/amounts.ts'
import type { ProposalDetails, ProposalEffects, ProposalSummary } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { commitText, withCommitLink } from '../../presentation/commit-text.ts'
import { effectiveLines, reviewWarnings } from '../../presentation/review.ts'
import { withinWholeWrite } from '../../presentation/whole-write.ts'
import { escapeInvisible, escapeLine } from '../../lib/escape-controls.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { shownValue } from '../../model/sealed/format.ts'
import { nameOf } from '../api/item.ts'
import { describeDifference, describeWholeValues } from '../terminal/difference.ts'
import { expiryNote, withNote } from '../terminal/expiry.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { eventText } from '../terminal/rollout-text.ts'
import { table } from '../terminal/table.ts'
import { timeText } from '../terminal/time.ts'
import { describePromotion } from './listed-changes.ts'
import { forecastLines, stagingText } from '../terminal/staging.ts'

type Proposal = ProposalDetails<RawJson>
type Change = Proposal['changes'][number]
type Row = [name: string, text: string | undefined]

/** @param effects absent unless the proposal is open */
export function describeProposal (proposal: Proposal, effects?: ProposalEffects): string {
  const forecast = effects?.forecast && proposal.stages && forecastLines(effects.forecast, proposal.stages)
  const texts = withTexts(proposal)
  const effective = effectiveLines(texts, effects).flatMap(({ heading, lines }): Row[] => (
    [['effective', heading], ...lines.map((line): Row => ['', `  ${line}`])]))
  const warnings = reviewWarnings(texts, effects).map((warning): Row => ['warning', warning])
  return [
    tableOf(factsOf(proposal)),
    describeChanges(proposal),
    ...[effective, warnings].filter((rows) => rows.length > 0).map(tableOf),
    effects === undefined
      ? tableOf(proposal.events.map((event) => [timeText(event.timestamp), eventText(event)]))
      : tableOf(effectsOf(effects)),
    ...forecast === undefined ? [] : [`${forecast.join('\n')}\n`],
  ].join('\n')
}

/** While a proposal is open, its reviewer must also see the values that look like secrets. */
export function describeChanges ({ changes, state, erasedAt }: Proposal): string {
  if (erasedAt !== undefined) return changes.map(headOf).join('')
  return withinWholeWrite(changes).map((change) => describeChange(state === 'open' ? change : shownInPlan(change))).join('')
}

export function withTexts ({ changes, ...proposal }: Proposal): ProposalDetails<string> {
  const textOf = (value: unknown): unknown => value instanceof RawJson ? value.bytes.toString() : value
  const texts = changes.map((change) => Object.entries(change).map(([name, value]) => [name, textOf(value)]))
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
  return table(rows.flatMap(([name, text]) => text === undefined ? [] : [[name, visibleLine(text)]]))
}

function factsOf (proposal: Proposal): Row[] {
  const { id, blocked, author, approver, message, createdAt, expiresAt, changes, tenants, plan } = proposal
  const source = changes.find(({ promotedFrom }) => promotedFrom !== undefined)?.promotedFrom
  return [
    ['proposal', String(id)],
    ['state', stateText(proposal)],
    ['blocked', blocked],
    ['erased', proposal.erasedAt && `${timeText(proposal.erasedAt)} by ${proposal.erasedBy ?? 'an anonymous caller'}`],
    ['author', authorText(author, proposal)],
    ['approver', approver],
    ['commit', withCommitLink(commitText(proposal), proposal)?.replace('commit ', '')],
    ['message', message],
    ['created', timeText(createdAt)],
    ['expires', expiresAt && timeText(expiresAt)],
    ['changes', withNote(`${changes.length} in ${tenants.join(', ')}`, source && describePromotion(source))],
    ['stages', stagingText(proposal) ?? 'none'],
    ['plan', plan],
  ]
}

function headOf (change: Change): string {
  const { type, tenant, collection, key, before } = change
  const place = `${nameOf(tenant, collection, key)}${key === undefined ? '/' : ''}`
  const name = visibleLine(withNote(place, notesOf(change).join('; ') || undefined))
  return describeDifference({ name, type: type.endsWith('delete') ? 'removed' : before === undefined ? 'added' : 'changed' })
}

function describeChange (change: Change): string {
  const { type, before, data, inherited } = change
  const head = headOf(change)
  const [old, current] = type.endsWith('delete') ? [before, inherited] : [before ?? inherited, data]
  if (old !== undefined && current !== undefined) return head + describeWholeValues(old, current)
  const only = old ?? current
  return only === undefined ? head : `${head}    ${visibleLine(shownValue(only.bytes.toString()))}\n`
}

function notesOf (change: Change): string[] {
  const { type, data, inheritedFrom, ring, tags = [], staged } = change
  const { pattern } = (type === 'collection-update' ? JSON.parse(data!.bytes.toString()) : {}) as { pattern?: string }
  return [
    type === 'collection-update' && (pattern === undefined ? 'sharing' : `schema for ${pattern}`),
    inheritedFrom !== undefined && `${type === 'delete' ? 'inherits again from' : 'overrides'} ${inheritedFrom}`,
    ring === true && 'ring',
    change.ttlSeconds !== undefined && `${expiryNote(change, false)}${change.keepPrevious ? '' : ', then deleted'}`,
    tags.length > 0 && `tags: ${tags.join(', ')}`,
    staged === false && 'not staged',
  ].filter((note) => typeof note === 'string')
}

function effectsOf (effects: ProposalEffects): Row[] {
  const { checks, reaches, reachesCount, overriddenBy, overriddenByCount, consumers, consumersCount, gaps } = effects
  const tenants = (names: string[], total: number): string => `${count(total, 'tenant')}: ${shortList(names, total)}`
  // A forecast has the programs, so only the consumers with problems remain of interest.
  const listed = effects.forecast === undefined ? consumers : consumers.filter(({ state }) => state !== 'current')
  const omitted = listed.length === 0 ? 0 : consumersCount - listed.length
  return [
    ...checks.map((check): Row => [check.type, checkText(check)]),
    ['reaches', reachesCount === 0 ? 'no other tenant' : tenants(reaches, reachesCount)],
    ['overridden', overriddenByCount === 0 ? undefined : `in ${tenants(overriddenBy, overriddenByCount)}`],
    ['consumers', consumersCount === 0 ? 'none' : String(consumersCount)],
    ...listed.map(({ name, instance, tenant, state }): Row => ['', `${name} ${instance} in ${tenant}: ${state}`]),
    ['', omitted === 0 ? undefined : `and ${omitted} more`],
    ['incomplete', effects.truncated ? 'The proposal is too large to find all tenants and consumers.' : undefined],
    ...gaps.map((gap): Row => ['incomplete', gap]),
  ]
}

function checkText ({ type, result, names, detail }: ProposalEffects['checks'][number]): string {
  if (result === 'skipped') return 'not checked'
  if (result === 'failed') return `failed: ${detail}`
  if (type === 'data') return 'passed'
  return names.length === 0 ? 'none apply' : `passed (${names.join(', ')})`
}
