/*
 * The parts of a review that the command line and the console share. They derive from the proposal and from its
 * effects, never from the client of the author. The texts contain names and values as they are, without escapes.
 */
import { count, shortList } from '../lib/amounts.ts'
import { hasInvisible } from '../lib/escape-controls.ts'
import { groupBy } from '../lib/group-by.ts'
import { erasedText } from '../model/proposal-record.ts'
import type { ReviewNote } from '../model/review-note.ts'
import { valueFaultOf, type ValueFault } from '../model/sealed/faults.ts'
import { isSealed, shownValue } from '../model/sealed/format.ts'
import { deletionsText, isDeletion } from './differences.ts'
import { hideUnsealed } from './hide-unsealed.ts'
import { describeLostKeys } from './lost-keys.ts'
import type { ProposalDetails, ProposalEffects } from './responses.ts'
import { findingSentences, isValueFault, type Finding } from './value-faults.ts'

type Proposal = Pick<ProposalDetails<string>, 'changes' | 'skipsSchemas'>
type Change = Proposal['changes'][number]
type Group = ProposalEffects['differences'][number]

/** A node of release 0.3.0 sends none of these fields. */
type Effects = Partial<Pick<ProposalEffects, 'differences' | 'differencesTruncated' | 'notes' | 'notesTruncated'>>

/** A shorter list of changes hides no deletion. */
export const shortListMax = 10

const [groupsMax, keysMax, valueLengthMax] = [20, 20, 100]

type NoteText = (name: string, detail: string | undefined) => string

const noteTexts: Record<Exclude<ReviewNote['type'], ValueFault>, NoteText> = {
  'permanent-value-replaced': (name) => `${name} loses its permanent value. The key is deleted when the new value ends.`,
  'no-value-returns': (name) => `${name} has no permanent value that could return. The key is deleted when the new value ends.`,
  'made-permanent': (name) => `${name} has a temporary value. This makes the key permanent, so no earlier value returns.`,
  'lease-removed': (name) => `${name} has a lease, which this change removes. If the key is a lock or an election, its holder loses it.`,
  'similar-key': (name, similar) => `${name} is new, and similar to the existing key ${JSON.stringify(similar)}.`,
  'schema-violated': (name, rule) => `${name} violates a schema: ${rule}`,
}

/** Returns the sentences that a reviewer must read besides the changes. */
export function reviewWarnings (proposal: Proposal, effects: Effects = {}): string[] {
  const { changes, skipsSchemas } = proposal
  const { notes = [], differences = [], notesTruncated, differencesTruncated } = effects
  const puts = changes.filter(({ type, key }) => type === 'put' && key !== undefined)
  const faults = puts.filter(({ data }) => data !== JSON.stringify(erasedText)).flatMap(({ tenant, collection = '', key = '', data = '', before, inherited }): Finding[] => {
    const type = valueFaultOf({ collection, key }, data, before ?? inherited)
    return type === null ? [] : [{ type, tenant, collection, key }]
  })
  const deletions = changes.filter(isDeletion)
  const hidesDeletions = deletions.some(({ key }) => key === undefined || changes.length > shortListMax)
  const listed = (text: string, names: string[]): string | false => names.length > 0 && `${text}: ${shortList(names)}.`
  return [
    hidesDeletions && `This deletes ${deletionsText(changes)}.`,
    // A later release can add types.
    ...notes.flatMap(({ type, ...note }) => (
      isValueFault(type) ? [] : noteTexts[type]?.(nameOf(note), note.detail) ?? `${nameOf(note)}: ${type}`)),
    ...findingSentences([...notes.filter((note): note is ReviewNote & Finding => isValueFault(note.type)), ...faults]),
    notesTruncated === true && 'More keys can have such warnings, which are not listed.',
    listed('These values get another type', puts.flatMap(typeChangeOf)),
    listed('These keys or values contain invisible characters', puts.filter(addsInvisible).map(nameOf)),
    listed('These schemas are removed', changes.flatMap(removedSchemaOf)),
    skipsSchemas === true && 'Schemas do not refuse these changes, because they are a revert or an undo.',
    ...sharingWarnings(changes, differences),
    differencesTruncated === true && 'The list of effective values is incomplete, because the proposal changes too many.',
  ].filter((text) => text !== false)
}

export interface EffectiveLines {
  /** The collection and its readers. */
  heading: string
  lines: string[]
}

/** Describes the effective values that differ after the whole write, unless a change of the tenant shows the same. */
export function effectiveLines ({ changes }: Proposal, { differences = [] }: Effects = {}): EffectiveLines[] {
  const own = new Set(changes.map(nameOf))
  const groups = differences.flatMap((group) => {
    const { collection, tenants: [tenant = ''], tenantsCount } = group
    const keys = group.keys.filter(({ key, from = tenant }) => (
      tenantsCount > 1 || from !== tenant || !own.has(nameOf({ tenant, collection, key }))))
    return keys.length === 0 ? [] : { ...group, keys }
  })
  // The effects omit a long sealed value.
  const sealed = new Map<string, string>()
  for (const { collection, key, before, inherited, data } of changes) {
    const json = [before, inherited, data].find((each) => each !== undefined && isSealed(each))
    if (json !== undefined) sealed.set(JSON.stringify([collection, key]), json)
  }
  const linesOf = (collection: string, keys: Group['keys']): string[] => (
    keys.slice(0, keysMax).map((each) => lineOf(each, sealed.get(JSON.stringify([collection, each.key])))))
  const shown = groups.slice(0, groupsMax).map(({ collection, tenants, tenantsCount, keys }) => ({
    heading: `${collection} in ${shortList(tenants, tenantsCount)}`,
    lines: [...linesOf(collection, keys), ...keys.length > keysMax ? [`and ${count(keys.length - keysMax, 'more key')}`] : []],
  }))
  if (groups.length > groupsMax) shown.push({ heading: `and ${count(groups.length - groupsMax, 'more group')} of tenants`, lines: [] })
  return shown
}

function lineOf ({ key, type, beforeJson, afterJson, from }: Group['keys'][number], sealedJson: string | undefined): string {
  const [before, after] = hideUnsealed(beforeJson, afterJson, sealedJson).map((json) => {
    const text = json === undefined ? undefined : shownValue(json)
    return text === undefined || text.length > valueLengthMax ? 'a long value' : text
  })
  return `${key}: ${type === 'added' ? 'none' : before} → ${type === 'removed' ? 'none' : `${after} (from ${from})`}`
}

function nameOf ({ tenant, collection, key }: Pick<Change, 'tenant' | 'collection' | 'key'>): string {
  return [tenant, collection?.replaceAll('/', '%2F'), key].filter((part) => part !== undefined).join('/')
}

function typeChangeOf (change: Change): string[] {
  const [old, next] = [change.before ?? change.inherited, change.data].map((json) => (
    json === undefined || json === 'null' || isSealed(json) ? undefined : typeOf(json)))
  return old === undefined || next === undefined || old === next ? [] : [`${nameOf(change)} (${old} → ${next})`]
}

function typeOf (json: string): string {
  return { '"': 'text', '{': 'object', '[': 'array', t: 'boolean', f: 'boolean' }[json[0]!] ?? 'number'
}

function addsInvisible ({ collection, key, before, inherited, data = '' }: Change): boolean {
  const isAffected = (json: string): boolean => (
    hasInvisible(json.replace(/\\(?:u[\dA-Fa-f]{4}|.)/g, (escape) => JSON.parse(`"${escape}"`) as string)))
  const old = before ?? inherited
  return old === undefined ? hasInvisible(`${collection} ${key}`) || isAffected(data) : isAffected(data) && !isAffected(old)
}

function removedSchemaOf (change: Change): string[] {
  const { type, data = '' } = change
  if (type !== 'collection-update' || !data.endsWith(',"schema":null}')) return []
  return [`${JSON.stringify((JSON.parse(data) as { pattern: string }).pattern)} of ${nameOf(change)}`]
}

/** Names the keys that tenants lose or get without a change of these keys. */
function sharingWarnings (changes: Change[], differences: Group[]): string[] {
  const switches = groupBy(changes.filter(({ type, data }) => type === 'collection-update' && data!.startsWith('{"shared":')), nameOf)
  const ended = new Set([...switches.values()].flatMap((all) => all.at(-1)!.data!.includes('false') ? all[0]!.collection! : []))
  const written = new Set(changes.map(nameOf))
  const unshared = differences.filter(({ collection }) => ended.has(collection))
  const lost = unshared.flatMap(({ tenants, tenantsCount, keys }) => (
    keys.filter(({ type }) => type === 'removed').map(({ key }) => ({ key, reaches: tenants, reachesCount: tenantsCount }))))
  const revealed = differences.flatMap(({ collection, tenants, tenantsCount, keys }) => {
    const names = keys.flatMap(({ key, from: tenant = '' }) => (
      switches.has(nameOf({ tenant, collection })) && !written.has(nameOf({ tenant, collection, key })) ? key : []))
    if (names.length === 0) return []
    return `The sharing of ${collection} reveals ${count(names.length, 'existing key')} to ${shortList(tenants, tenantsCount)}: ${shortList(names)}.`
  })
  return [...describeLostKeys(lost, false), ...revealed.slice(0, shortListMax)]
}
