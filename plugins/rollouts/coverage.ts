/* Determines which values of a stage reach a running program. */
import { count } from '../../lib/amounts.ts'
import type { Consumer } from '../../model/consumer.ts'
import type { Overrides } from '../proposals/stages.ts'

export interface Coverage {
  hasReader: boolean
  /** Describes the values that the stage does not test. */
  gap?: string
}

export function coverageOf (consumers: Consumer[], { compare: written, pinned }: Overrides): Coverage {
  // A consumer without a list of collections reads the whole tenant.
  const read = new Set(consumers.filter(({ inherit, state }) => inherit && state !== 'silent' && state !== 'failed')
    .flatMap(({ tenant, collections }) => collections?.map((name) => placeOf(tenant, name)) ?? placeOf(tenant)))
  const unread = written.filter(({ tenant, collection }) => (
    !read.has(placeOf(tenant)) && !read.has(placeOf(tenant, collection))))
  const hasReader = unread.length < written.length
  const first = unread[0] ?? pinned[0]
  if (first === undefined) return { hasReader }
  const cause = unread.length > 0 ? 'has no consumer' : `has its own value for ${JSON.stringify(first.key)}`
  const untested = count(unread.length + pinned.length, 'value')
  return { hasReader, gap: `${untested} not tested: ${first.tenant}/${first.collection} ${cause}` }
}

function placeOf (...names: string[]): string {
  return JSON.stringify(names)
}
