import { escapeLine } from '../../lib/escape-controls.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { hideUnsealed } from '../../presentation/hide-unsealed.ts'
import { nameOf } from '../api/item.ts'
import { expiryNote, withNote } from '../terminal/expiry.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { startOf, valueChanges } from '../terminal/value-differences.ts'
import { describeChange, type ListedChange } from './listed-changes.ts'

export type LineChange = ListedChange & {
  /** The ancestor that has made an inherited change. */
  from?: string
  rollout?: number
  /** True if the key can have had a value, although `before` is absent. */
  beforeUnknown?: true
}

/**
 * Describes a change in one line without secrets, styles and control characters, such as
 * `~ acme/env/A: 4 → 8`.
 */
export function changeLine (change: LineChange): string {
  return exactChangeLine(shownInPlan(change))
}

/** Like `changeLine`, but hides only a value that replaces a sealed one, or that gets sealed. */
export function exactChangeLine (change: LineChange): string {
  const { type, from, rollout, lease } = change
  const isOverride = rollout !== undefined && lease !== undefined
  const note = isOverride ? 'staged' : expiryNote(change, type === 'delete')
  const line = withNote(describe(change), note)
  return escapeLine(withNote(line, from && `inherited from ${from}`))
}

/** Returns a note such as `inherits 100 again from acme` for the deletion of an override. */
export function inheritanceNote (change: LineChange): string | undefined {
  const { before, inherited, inheritedFrom } = change
  if (inherited === undefined) return undefined
  const [json] = hideUnsealed(inherited.bytes.toString(), before?.bytes.toString())
  return `inherits ${startOf(json)} again from ${inheritedFrom}`
}

function describe (change: LineChange): string {
  const { type, tenant, collection, key, data } = change
  const name = nameOf(tenant, collection, key)
  if (type.endsWith('-create')) return `+ ${name}/`
  if (type.endsWith('-delete')) return `- ${name}/`
  const changesSettings = type === 'tenant-rename' || type === 'collection-update'
  if (changesSettings) return describeChange(change).trimEnd()
  if (type === 'delete') return describeDeletion(name, change)
  if (key !== undefined) return describePut(name, change)
  return data === undefined ? `+ ${name}/ (event)` : `+ ${name}/ (event): ${shown(data)}`
}

function describeDeletion (name: string, { before, inherited, inheritedFrom }: LineChange): string {
  if (before === undefined) return `- ${name}`
  if (inherited === undefined) return `- ${name}: was ${shown(before)}`
  return `- ${name}: ${difference(before, inherited)} (inherits again from ${inheritedFrom})`
}

function describePut (name: string, change: LineChange): string {
  const { before, data, inherited, inheritedFrom, beforeUnknown } = change
  if (before !== undefined) return `~ ${name}: ${difference(before, data!)}`
  if (inherited !== undefined) {
    return `+ ${name}: ${difference(inherited, data!)} (overrides ${inheritedFrom})`
  }
  return beforeUnknown ? `~ ${name}: unknown → ${shown(data!)}` : `+ ${name}: ${shown(data!)}`
}

function difference (before: RawJson, after: RawJson): string {
  return valueChanges(before.bytes, after.bytes, false).lines.join(', ') || `still ${shown(after)}`
}

function shown ({ bytes }: RawJson): string {
  return startOf(bytes.toString())
}
