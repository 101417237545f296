import { stderr } from 'node:process'
import { shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import type { Change } from './change.ts'
import { nameOf } from './item.ts'

/** Names the new tenants and collections of a write, so that a person notices a typo. */
export function printCreations (changes: Change[]): void {
  const parts = ['tenant', 'collection'].flatMap((kind) => {
    const names = changes.filter(({ type }) => type === `${kind}-create`).map(({ tenant, collection }) => nameOf(tenant, collection))
    return names.length === 0 ? [] : `the ${kind}${names.length > 1 ? 's' : ''} ${shortList(names)}`
  })
  if (parts.length > 0) stderr.write(`Created ${escapeLine(parts.join(' and '))}.\n`)
}
