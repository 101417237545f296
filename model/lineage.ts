/* The rule of inheritance by names, for a state that a write will produce. `isSourceOf` has it for the catalog. */
import { parentOf } from './names.ts'

/** One collection name in a tree of tenants. */
export interface Lineage {
  isRing: (tenant: string) => boolean
  /** Undefined if the tenant has no such collection. */
  isShared: (tenant: string) => boolean | undefined
}

/** A descendant of the owner of a collection. */
export interface Descendant {
  name: string
  /** Inherits the collection even if it is not shared. */
  isRing: boolean
  hasCollection: boolean
  /** The tenants between the owner and the descendant whose values the descendant prefers. */
  nearer: string[]
}

/**
 * Returns true if a tenant gets all collections of another one, shared or not.
 *
 * @param owner the reader or one of its ancestors
 */
export function seesAllOf (reader: string, owner: string, isRing: Lineage['isRing']): boolean {
  return reader === owner || (isRing(reader) && seesAllOf(parentOf(reader), owner, isRing))
}

export function descendantOf (name: string, owner: string, { isRing, isShared }: Lineage): Descendant {
  const nearer: string[] = []
  for (let tenant = parentOf(name); tenant !== owner; tenant = parentOf(tenant)) {
    const shared = isShared(tenant)
    if (shared !== undefined && (shared || seesAllOf(name, tenant, isRing))) nearer.push(tenant)
  }
  return { name, isRing: seesAllOf(name, owner, isRing), hasCollection: isShared(name) !== undefined, nearer }
}

/**
 * Divides the descendants into those that get a key from the owner, and those that have a value of tdescendant own.
 * The others get the key from a nearer tenant.
 */
export function divideDescendants (
  descendants: readonly Descendant[], hasKey: (tenant: string) => boolean
): { reached: Descendant[], overriding: Descendant[] } {
  const [reached, overriding]: [Descendant[], Descendant[]] = [[], []]
  for (const descendant of descendants) {
    const { name, hasCollection, nearer } = descendant
    if (!nearer.some(hasKey)) (hasCollection && hasKey(name) ? overriding : reached).push(descendant)
  }
  return { reached, overriding }
}
