/* A model of inheritance that shares no code with the nodes. */
import type { ProposedChange } from '../../../model/proposal-record.ts'
import type { Change } from './rollouts.ts'

/** By `collection/key`: the JSON text, and the tenant that has the value. */
export type Values = Map<string, { text: string, from: string }>

export interface Reader {
  tenant: string
  inherit: boolean
}

/** A line of a trial, or a change of the feed. */
export type Line = Omit<Change, 'revision'> & { from?: string }

/** Returns the values that a reader in a child of a top-level tenant has after some changes. It is not a ring. */
export function valuesOf (changes: readonly Line[], { tenant, inherit }: Reader): Values {
  const own: Values = new Map()
  const above: Values = new Map()
  const shared = new Set<string>()
  const [parent] = tenant.split('/')
  for (const { type, tenant: from = '', collection = '', key, data } of changes) {
    if (from !== tenant && from !== parent) continue
    const values = from === tenant ? own : above
    if (type === 'put') values.set(`${collection}/${key}`, { text: JSON.stringify(data), from })
    if (type === 'delete') values.delete(`${collection}/${key}`)
    if (type !== 'collection-update' || from !== parent) continue
    if ((data as { shared?: boolean }).shared === true) shared.add(collection)
    else shared.delete(collection)
  }
  return new Map([...[...above].filter(([name]) => inherit && shared.has(name.split('/')[0]!)), ...own])
}

export function lineOf ({ data, ...change }: ProposedChange): Line {
  return { ...change, data: data === undefined ? undefined : JSON.parse(data) }
}

/** Describes each value that differs, in sorted order. */
export function differencesOf (before: Values, after: Values): string[] {
  const puts = [...after].filter(([name, { text }]) => before.get(name)?.text !== text)
  const deletions = [...before.keys()].filter((name) => !after.has(name))
  return [...puts.map(([name, { text, from }]) => `put ${name} ${text} ${from}`), ...deletions.map((name) => `delete ${name}`)].sort()
}

/** Describes the lines of a trial like `differencesOf`. */
export function describeLines (lines: readonly Line[], before: Values): string[] {
  return lines.flatMap(({ type, tenant, collection, key, data, from = tenant }) => {
    if (type === 'put') return `put ${collection}/${key} ${JSON.stringify(data)} ${from}`
    if (type === 'delete') return `delete ${collection}/${key}`
    return [...before.keys()].filter((name) => name.startsWith(`${collection}/`)).map((name) => `delete ${name}`)
  }).sort()
}
