/* Determines which values of a stage reach a running program. */
import { count } from '../../../../lib/amounts.ts'
import type { Consumer } from '../../../../model/consumer.ts'
import type { Overrides } from '../proposals/stages.ts'

export interface Coverage {
  /** A running program reads at least one of the values. */
  hasReader: boolean
  /** Describes the values that the stage does not test. Absent if it tests all of them. */
  gap?: string
}

export function coverageOf (consumers: Consumer[], overrides: Overrides): Coverage {
  const { compare: written, pinned } = overrides
  const read = readScopesOf(consumers)
  const unread = written.filter(({ tenant, collection }) => {
    const isRead = read.has(scopeKeyOf(tenant)) || read.has(scopeKeyOf(tenant, collection))
    return !isRead
  })
  const hasReader = unread.length < written.length

  const example = unread[0] ?? pinned[0]
  if (example === undefined) return { hasReader }
  const { tenant, collection, key } = example
  const cause = unread.length > 0
    ? 'has no instance'
    : `has its own value for ${JSON.stringify(key)}`
  const untested = count(unread.length + pinned.length, 'value')
  return { hasReader, gap: `${untested} not tested: ${tenant}/${collection} ${cause}` }
}

/** Returns the keys of the tenants and collections that running consumers read with inheritance. */
function readScopesOf (consumers: Consumer[]): Set<string> {
  const read = new Set<string>()
  for (const { tenant, collections, inherit, state } of consumers) {
    const isRunning = state !== 'silent' && state !== 'failed'
    if (!inherit || !isRunning) continue
    // A consumer without a list of collections reads the whole tenant.
    if (collections === undefined) read.add(scopeKeyOf(tenant))
    else for (const collection of collections) read.add(scopeKeyOf(tenant, collection))
  }
  return read
}

function scopeKeyOf (...names: [tenant: string] | [tenant: string, collection: string]): string {
  return JSON.stringify(names)
}
