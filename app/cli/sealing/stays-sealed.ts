/* Files with plain text for a sealed key usually mean a forgotten `--seal`, and the history would keep the secret. */
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isSealed } from '../../../model/sealed/format.ts'
import { nullIfRefused, openStreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { inheriting, isTopLevel } from '../api/inheritance.ts'
import { nameOf, type Source } from '../api/item.ts'
import { readPlace } from '../api/place.ts'
import type { Target } from '../api/target.ts'

/** @param sealed the full names of the keys that are sealed in the cluster */
export async function assertStaysSealed (source: Source, sealed: ReadonlySet<string>): Promise<void> {
  assertNone(await plainKeysOf(source, sealed), 'Add --seal for these keys. If they are not secret, delete them first.')
}

/** `export --unseal` also opens inherited values, which an import would turn into overrides. */
export async function assertInheritedStaySealed (source: Source, target: Target, url: string): Promise<void> {
  if (isTopLevel(target.tenant)) return
  const sealed = await findInheritedSealed(url, target).catch(nullIfRefused) ?? new Set<string>()
  assertNone(await plainKeysOf(source, sealed),
    'These keys are inherited. Remove them from the file, or add --seal. If the new values are not secret, use put.')
}

export function assertPlanStaysSealed (changes: Array<Change & { before?: Buffer | undefined }>): void {
  const opened = changes.filter(({ before, data }) => before && data && isSealed(before) && !isSealed(data))
  assertNone(opened.map(({ tenant, collection, key }) => nameOf(tenant, collection, key)),
    'Put the output of changewell seal into the files. If the values are not secret, delete the keys first.')
}

async function findInheritedSealed (url: string, target: Target): Promise<Set<string>> {
  const names = new Set<string>()
  for await (const { value } of readPlace(inheriting(await openStreamCall(url)), target)) {
    if (value?.from === undefined || !isSealed(value.data)) continue
    names.add(nameOf(target.tenant, target.collection, value.key))
  }
  return names
}

async function plainKeysOf (source: Source, names: ReadonlySet<string>): Promise<string[]> {
  const keys: string[] = []
  if (names.size === 0) return keys
  for await (const { tenant, collection, value } of source()) {
    if (value === undefined || isSealed(value.data)) continue
    if (names.has(nameOf(tenant, collection, value.key))) keys.push(value.key)
  }
  return keys
}

function assertNone (keys: string[], fix: string): void {
  if (keys.length === 0) return
  throw new ExplainedError(`nothing was written, because plain text would replace sealed values: ${escapeLine(shortList(keys))}. ${fix}`)
}
