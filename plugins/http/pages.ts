import { Problem } from '../../model/problem.ts'

/**
 * Returns one page of an in-memory list, sorted by name.
 *
 * @throws Problem INVALID_FIELD if the limit exceeds `limitMax`
 */
export function pageOf<Item> (
  items: Item[], nameOf: (item: Item) => string, after: string | undefined, limit: number, limitMax: number
): { items: Item[], next: string | null } {
  checkLimit(limit, limitMax)
  const byName = (a: Item, b: Item): number => nameOf(a) < nameOf(b) ? -1 : 1
  // A sort of all items would take too long, so only the first items so far are kept.
  let first: Item[] = []
  let end: string | undefined
  for (const item of items) {
    const name = nameOf(item)
    if ((after !== undefined && name <= after) || (end !== undefined && name > end)) continue
    if (first.push(item) <= 2 * limit) continue
    first = first.sort(byName).slice(0, limit + 1)
    end = nameOf(first[limit]!)
  }
  const page = first.sort(byName).slice(0, limit)
  return { items: page, next: first.length > page.length ? nameOf(page.at(-1)!) : null }
}

export function checkLimit (limit: number, limitMax: number): void {
  if (limit > limitMax) {
    throw new Problem('INVALID_FIELD', { field: 'limit', reason: `must be at most ${limitMax} (CHANGEWELL_PAGE_CHANGES_MAX)` })
  }
}
