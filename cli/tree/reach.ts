import { descendantOf, divideDescendants } from '../../model/lineage.ts'
import { isWithin, parentOf } from '../../model/names.ts'
import type { Reach } from '../api/reach.ts'
import type { PlannedChange } from './plan.ts'
import type { Tree } from './tree.ts'

/** Limits of a preview. */
const [keysMax, namesMax] = [1000, 100]

/**
 * Finds the tenants that inherit the changed keys. The same write can create the collection and descendants, add
 * overrides and change the sharing. This needs no request, so it also works with release 0.3.0.
 */
export function reachOf (changes: PlannedChange[], current: Tree): Reach {
  const after = stateAfter(changes, current)
  const rings = new Set([...current.rings, ...changes.filter(({ ring }) => ring).map(({ tenant }) => tenant)])
  const ringParents = new Set([...rings].filter((ring) => after.has(ring)).map(parentOf))
  const keys = new Map<string, { tenant: string, collection: string, key: string }>()
  for (const { tenant, collection, key, shared } of changes) {
    if (collection === undefined) continue
    const now = current.get(tenant)?.get(collection)
    const later = after.get(tenant)?.get(collection)
    if (!now?.shared && !later?.shared && !ringParents.has(tenant)) continue
    const changed = shared === undefined ? [key] : [...now?.values.keys() ?? []]
    for (const key of changed) {
      if (key !== undefined) keys.set(JSON.stringify([tenant, collection, key]), { tenant, collection, key })
    }
  }
  const listed = [...keys.values()].slice(0, keysMax).map((place) => {
    const { tenant: source, collection, key } = place
    const has = (tenant: string): boolean => after.get(tenant)?.get(collection)?.keys.has(key) === true
    const isShared = (tenant: string): boolean | undefined => after.get(tenant)?.get(collection)?.shared
    const wasShared = current.get(source)?.get(collection)?.shared === true
    const ringsOnly = !wasShared && !isShared(source)
    const unshared = wasShared && isShared(source) === false
    const descendants = [...after.keys()].filter((tenant) => tenant !== source && isWithin(tenant, source))
      .sort().map((tenant) => descendantOf(tenant, source, { isRing: (name) => rings.has(name), isShared }))
      // Rings keep a collection whose sharing ends.
      .filter(({ isRing }) => isRing ? !unshared : !ringsOnly)
    const { reached, overriding } = divideDescendants(descendants, has)
    const [reaches, overriddenBy] = [reached.map(({ name }) => name), overriding.map(({ name }) => name)]
    return {
      ...place,
      ...unshared && { unshared },
      ...ringsOnly && { ringsOnly },
      reaches: reaches.slice(0, namesMax),
      reachesCount: reaches.length,
      overriddenBy: overriddenBy.slice(0, namesMax),
      overriddenByCount: overriddenBy.length,
    }
  })
  return { keys: listed, omitted: keys.size - listed.length }
}

type State = Map<string, Map<string, { keys: Set<string>, shared: boolean }>>

function stateAfter (changes: PlannedChange[], current: Tree): State {
  const state: State = new Map([...current.keys()].map((tenant) => [tenant, new Map()]))
  for (const [tenant, collections] of current) {
    for (const [name, { values, shared }] of collections) {
      state.get(tenant)!.set(name, { keys: new Set(values.keys()), shared })
    }
  }
  for (const { type, tenant, collection, key, shared } of changes) {
    if (type === 'tenant-create') state.set(tenant, new Map())
    if (type === 'tenant-delete') state.delete(tenant)
    if (collection === undefined) continue
    if (type === 'collection-create') state.get(tenant)!.set(collection, { keys: new Set(), shared: false })
    const content = state.get(tenant)!.get(collection)!
    if (type === 'put') content.keys.add(key!)
    if (type === 'delete') content.keys.delete(key!)
    content.shared = shared ?? content.shared
  }
  return state
}
