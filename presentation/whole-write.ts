import { parentOf } from '../model/names.ts'

interface Change {
  type: string
  tenant: string
  collection?: string | undefined
  key?: string | undefined
  before?: unknown
  inherited?: unknown
  inheritedFrom?: string | undefined
  keepPrevious?: boolean | undefined
}

/**
 * Each change describes its key as if it were alone. This removes the statements that other changes of the write can
 * make false, or that do not hold for the key:
 *
 * - the inherited value that applies after a deletion
 * - that a permanent value returns after the TTL of a new key
 */
export function withinWholeWrite<Item extends Change> (changes: readonly Item[]): Item[] {
  const idOf = (tenant: string, collection?: string, key?: string): string => JSON.stringify([tenant, collection, key])
  const counts = new Map<string, number>()
  for (const { type, tenant, collection, key } of changes) {
    if (type === 'collection-create') continue
    const id = idOf(tenant, collection, key)
    counts.set(id, (counts.get(id) ?? 0) + 1)
  }
  const isChangedAbove = (tenant: string, collection?: string, key?: string): boolean => {
    const parent = parentOf(tenant)
    if (parent === '') return false
    return counts.has(idOf(parent, collection)) || counts.has(idOf(parent, collection, key)) ||
      isChangedAbove(parent, collection, key)
  }
  return changes.map((change) => {
    const { type, tenant, collection, key, before, keepPrevious } = change
    const isAlone = counts.get(idOf(tenant, collection, key)) === 1
    if (keepPrevious === true && before === undefined && isAlone) return { ...change, keepPrevious: false }
    if (type !== 'delete' || (isAlone && !counts.has(idOf(tenant)) && !isChangedAbove(tenant, collection, key))) return change
    const { inherited, inheritedFrom, ...rest } = change
    return rest as Item
  })
}
