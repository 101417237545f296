import { count, shortList } from '../../../lib/amounts.ts'
import { keysByCollection } from '../../../presentation/differences.ts'
import { withoutRingsOf } from '../../../presentation/lost-keys.ts'
import { jsonWith } from '../../../model/json/raw-json.ts'
import type { Reach as ReachResponse } from '../../../presentation/responses.ts'
import { nullIfRefused, openCall } from './call.ts'
import { collectionPath } from './paths.ts'
import { inLine } from '../terminal/guard.ts'
import type { Target } from './target.ts'
import { nameOf } from './item.ts'

/** The tenants that a change of a key affects. */
type KeyReach = Target & ReachResponse['keys'][number] & {
  /** The write ends the sharing. */
  unshared?: true
  /** The collection is not shared, so the key reaches only rings. */
  ringsOnly?: true
}

export interface Reach {
  /** Empty if no changed collection is shared or has rings. */
  keys: KeyReach[]
  /** Number of changed keys that may be shared, but are not in `keys`. */
  omitted: number
}

/** Limits of one preview. The node accepts 100 keys in a request. */
const [requestsMax, keysMax] = [100, 100]

/** Asks which tenants inherit the keys that a write would change. */
export async function readReach (
  url: string, changes: Iterable<{ tenant: string, collection?: string, key?: string }>
): Promise<Reach> {
  const call = await openCall(url)
  const reach: Reach = { keys: [], omitted: 0 }
  // Shared collections are usually near the top.
  const sorted = keysByCollection(changes).sort((a, b) => a.tenant.split('/').length - b.tenant.split('/').length)
  for (const [at, { keys, ...target }] of sorted.entries()) {
    // The collection can be new, and the node can run an earlier release. The dry run itself reports invalid names.
    const body = at >= requestsMax
      ? { shared: true, keys: [] }
      : await call<ReachResponse>('POST', `${collectionPath(target)}/reach`, { keys: keys.slice(0, keysMax) })
        .then(({ body }) => body, nullIfRefused)
    if (body === null) continue
    const hasHeirs = body.keys.some(({ reachesCount, overriddenByCount }) => reachesCount + overriddenByCount > 0)
    if (!body.shared && !hasHeirs) continue
    reach.keys.push(...body.keys.map((key) => ({ ...target, ...key, ...!body.shared && { ringsOnly: true as const } })))
    reach.omitted += keys.length - body.keys.length
  }
  return reach
}

/** Returns the part of a reach that ends with the sharing. Rings keep the keys. */
export function withoutRings ({ keys, omitted }: Reach): Reach {
  return { keys: keys.filter(({ ringsOnly }) => !ringsOnly).map(withoutRingsOf), omitted }
}

/** Returns an empty text if no key is inherited. */
export function describeReach ({ keys, omitted }: Reach): string {
  const lines: string[] = []
  for (const reach of keys) {
    const { tenant, collection, key, reaches, reachesCount, overriddenBy, overriddenByCount } = reach
    lines.push(`${nameOf(tenant, collection, key)} ${effectOf(reach)} ${listOf(reaches, reachesCount)}`)
    if (overriddenByCount > 0) lines.push(`    overridden in ${listOf(overriddenBy, overriddenByCount)}`)
  }
  if (keys.length > 0 && omitted > 0) lines.push(`The reach of ${count(omitted, 'other key')} is not shown.`)
  return lines.map((line) => `${inLine(line)}\n`).join('')
}

function effectOf ({ unshared, ringsOnly }: KeyReach): string {
  if (unshared) return 'is no longer shared, and leaves'
  return ringsOnly ? 'is inherited by rings and reaches' : 'is shared and reaches'
}

function listOf (names: string[], total: number): string {
  return total === 0 ? 'no tenant' : `${count(total, 'tenant')}: ${shortList(names, total)}`
}

/** Adds the member `reach` to a JSON object, if anything is shared. */
export function withReach (object: string, { keys }: Reach): string {
  return keys.length === 0 ? object : jsonWith(object, { reach: JSON.stringify(keys) })
}
