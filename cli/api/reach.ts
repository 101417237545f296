import { count, shortList } from '../../lib/amounts.ts'
import { keysByCollection } from '../../presentation/differences.ts'
import { withoutRingsOf } from '../../presentation/lost-keys.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { jsonWith, RawJson } from '../../model/json/raw-json.ts'
import { isWithin } from '../../model/names.ts'
import type { Reach as ReachResponse } from '../../presentation/responses.ts'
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

interface Change {
  type?: string
  tenant: string
  collection?: string
  key?: string
  ring?: boolean | undefined
  /** A `collection-update` that a command plans has `shared`, and one that the node lists has `data`. */
  shared?: boolean
  data?: Buffer | RawJson
}

/** Limits of one preview. The node accepts 100 keys in a request. */
const [requestsMax, keysMax] = [100, 100]

/** Asks which tenants inherit the keys that a write would change. */
export async function readReach (url: string, changes: readonly Change[]): Promise<Reach> {
  const call = await openCall(url)
  async function ask (target: Target, keys: string[]): Promise<ReachResponse | null> {
    const others = otherChanges(target, new Set(keys), changes)
    // The collection can be new, and the node can run an earlier release. The dry run itself reports invalid names.
    const send = (body: object) => (
      call<ReachResponse>('POST', `${collectionPath(target)}/reach`, body).then(({ body }) => body, nullIfRefused))
    // Release 0.3.0 knows only the state before the write.
    return (others.length > 0 ? await send({ keys, changes: others }) : null) ?? await send({ keys })
  }
  const reach: Reach = { keys: [], omitted: 0 }
  // Shared collections are usually near the top.
  const sorted = keysByCollection(changes).sort((a, b) => a.tenant.split('/').length - b.tenant.split('/').length)
  for (const [at, { keys, ...target }] of sorted.entries()) {
    const body = at >= requestsMax ? { shared: true, keys: [] } : await ask(target, keys.slice(0, keysMax))
    if (body === null) continue
    const hasHeirs = body.keys.some(({ reachesCount, overriddenByCount }) => reachesCount + overriddenByCount > 0)
    if (!body.shared && !hasHeirs) continue
    reach.keys.push(...body.keys.map((key) => ({ ...target, ...key, ...!body.shared && { ringsOnly: true as const } })))
    reach.omitted += keys.length - body.keys.length
  }
  return reach
}

/** Returns the changes of a write that decide which tenants get some keys of a collection. */
function otherChanges (target: Target, keys: ReadonlySet<string>, changes: readonly Change[]): object[] {
  return changes.flatMap(({ type, tenant, collection = target.collection, key, ring, shared, data }): object[] => {
    if (type === undefined || type === 'tenant-rename') return []
    if (collection !== target.collection || !isWithin(tenant, target.tenant)) return []
    if (type === 'collection-update') {
      const update = data instanceof RawJson ? decodeCollectionUpdate(data.bytes) : { shared }
      return 'shared' in update && update.shared !== undefined ? [{ type, tenant, ...update }] : []
    }
    return tenant === target.tenant || (key !== undefined && !keys.has(key)) ? [] : [{ type, tenant, key, ring }]
  })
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
