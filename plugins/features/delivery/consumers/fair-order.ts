import { groupBy } from '../../../../lib/group-by.ts'

/**
 * Returns the first items in an order in which the branches of a tree take turns, at each level. So a branch with many
 * items or many children displaces no item of a smaller sibling. The result does not depend on the given order.
 *
 * @param pathOf returns the names from the root to an item
 */
export function fairOrder<Item> (items: Item[], pathOf: (item: Item) => string[], limit: number, depth = 0): Item[] {
  if (items.length < 2 || items.every((item) => pathOf(item).length <= depth)) return items.slice(0, limit)
  const branches = groupBy(items, (item) => pathOf(item)[depth] ?? '')
  return [...branches.keys()].sort().slice(0, limit)
    .flatMap((name) => fairOrder(branches.get(name)!, pathOf, limit, depth + 1).map((item, turn) => ({ item, turn })))
    .sort((a, b) => a.turn - b.turn)
    .slice(0, limit)
    .map(({ item }) => item)
}
