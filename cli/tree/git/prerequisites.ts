import { keyOf } from '../../../formats/mark/item.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { isWithin } from '../../../model/names.ts'
import { containersOf, contentIn } from './items.ts'
import type { PlannedChange } from '../plan.ts'
import type { Tree } from '../tree.ts'

/**
 * Returns the candidates without which some changes would give a tenant a value that no commit gives it, or would fail:
 *
 * - A default, or the start of sharing, needs the new overrides that hide it.
 * - The deletion of an override needs the changes of the default that then applies.
 * - A new item needs its collection and its tenants.
 */
export function prerequisitesOf (
  changes: PlannedChange[], candidates: PlannedChange[], current: Tree
): PlannedChange[] {
  const nameOf = ({ collection, key }: PlannedChange): string => JSON.stringify([collection, key])
  const byName = groupBy(changes.filter(({ key, shared }) => key !== undefined || shared === true), nameOf)
  const containers = new Set(changes.flatMap((change) => [...containersOf(change)].map(keyOf)))
  const isBelow = (lower: PlannedChange, upper: PlannedChange): boolean => (
    lower.tenant !== upper.tenant && isWithin(lower.tenant, upper.tenant))

  return candidates.filter((candidate) => {
    const { type, collection, key } = candidate
    if (key === undefined) return type.endsWith('-create') && containers.has(keyOf(candidate))
    const sameKey = byName.get(nameOf(candidate)) ?? []
    if (sameKey.some((change) => change.type === 'delete' && isBelow(change, candidate))) return true
    const sharings = byName.get(JSON.stringify([collection, undefined])) ?? []
    const isNew = type === 'put' && contentIn(current, candidate) === undefined
    return isNew && [...sameKey, ...sharings].some((change) => isBelow(candidate, change))
  })
}
