/* A unit is a set of changes that a job writes together or not at all. See docs/decisions/0192. */
import type { ItemName } from '../../../formats/mark/item.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { parentOf } from '../../../model/names.ts'
import { containersOf } from './items.ts'
import type { Tree } from '../tree.ts'

/**
 * Divides items into units. A unit has all items of a tenant. It also has those of each descendant that inherits one of
 * them and was changed by the same commit.
 *
 * @param trees say which collections are shared before and after the changes
 * @param commitsOf returns the commits that have changed an item
 */
export function unitsOf<Item extends ItemName> (
  items: Item[], trees: Tree[], commitsOf: (item: Item) => string[] = () => ['']
): Item[][] {
  const ringParents = new Set(trees.flatMap(({ rings }) => [...rings].map(parentOf)))
  // A schema also applies to the collections of descendants, and a ring inherits all collections.
  const isInherited = ({ tenant, collection = '', pattern }: Item): boolean => pattern !== undefined ||
    ringParents.has(tenant) || trees.some((tree) => tree.get(tenant)?.get(collection)?.shared)
  const tenants = new Map([...groupBy(items, ({ tenant }) => tenant)].map(([tenant, own]) => [tenant, {
    commits: new Set(own.flatMap(commitsOf)),
    inheritedCommits: new Set(own.filter(isInherited).flatMap(commitsOf)),
    isCreatedOrDeleted: own.some(({ collection }) => collection === undefined),
  }]))

  const links = new Map<string, string>()
  const leaderOf = (tenant: string): string => links.has(tenant) ? leaderOf(links.get(tenant)!) : tenant
  for (const [tenant, { commits }] of tenants) {
    for (const { tenant: name } of containersOf({ tenant })) {
      const ancestor = tenants.get(name)
      if (ancestor === undefined || leaderOf(name) === leaderOf(tenant)) continue
      const hasSameCommit = [...commits].some((commit) => ancestor.inheritedCommits.has(commit))
      if (hasSameCommit || ancestor.isCreatedOrDeleted) links.set(leaderOf(tenant), leaderOf(name))
    }
  }
  return [...groupBy(items, ({ tenant }) => leaderOf(tenant)).values()]
}
