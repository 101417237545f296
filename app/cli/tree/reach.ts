import type { Reach } from '../api/reach.ts'
import type { PlannedChange } from './plan.ts'
import { isWithin, parentOf, type Tree } from './tree.ts'

/** Limits of a preview. */
const [keysMax, namesMax] = [1000, 100]

/**
 * Finds the tenants that the changes of shared collections affect. The node knows only the current state, but the same
 * write can create descendants, add overrides and share a collection.
 */
export function reachOf (changes: PlannedChange[], current: Tree): Reach {
  const after = stateAfter(changes, current)
  const keys = new Map<string, { tenant: string, collection: string, key: string }>()
  for (const { tenant, collection, key, shared } of changes) {
    if (collection === undefined) continue
    const now = current.get(tenant)?.get(collection)
    const later = after.get(tenant)?.get(collection)
    if (!now?.shared && !later?.shared) continue
    const changed = shared === undefined ? [key] : [...now?.values.keys() ?? []]
    for (const key of changed) {
      if (key !== undefined) keys.set(JSON.stringify([tenant, collection, key]), { tenant, collection, key })
    }
  }
  const listed = [...keys.values()].slice(0, keysMax).map((place) => {
    const { tenant: source, collection, key } = place
    const has = (tenant: string): boolean => after.get(tenant)?.get(collection)?.keys.has(key) === true
    const hides = (tenant: string): boolean => (
      tenant !== source && ((has(tenant) && after.get(tenant)!.get(collection)!.shared) || hides(parentOf(tenant))))
    const descendants = [...after.keys()].filter((tenant) => tenant !== source && isWithin(tenant, source))
    const candidates = descendants.filter((tenant) => !hides(parentOf(tenant))).sort()
    const reaches = candidates.filter((tenant) => !has(tenant))
    const overriddenBy = candidates.filter(has)
    return {
      ...place,
      ...after.get(source)?.get(collection)?.shared === false && { unshared: true as const },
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
