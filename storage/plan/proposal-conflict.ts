import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Compare } from '../../model/types.ts'
import { isAsExpected, type Catalog } from '../rows/catalog.ts'
import { readNewestEffectiveValue, sourcesOf, type CachedDatabase } from '../read/inheritance.ts'

/** Number of keys to load together. */
const chunkSize = 64

/**
 * Says why a proposal is outdated, or returns null. The text has only names that the proposal contains. Only the write
 * itself finds a collection or a tenant that is no longer empty.
 */
export async function findProposalConflict (
  database: CachedDatabase, content: ProposalContent
): Promise<string | null> {
  const { catalog } = database
  const renamed = content.expectedTenantNames.find(({ id, name }) => (catalog.tenant(id)?.name ?? null) !== name)
  // `Permitted.reasonOf` hides this name from some readers, and depends on the wording.
  if (renamed !== undefined) return `the tenant ${renamed.name} was ${catalog.tenant(renamed.id) === null ? 'deleted' : 'renamed'}`
  const changed = content.expectedCollections.find((expected) => !isAsExpected(catalog, expected))
  if (changed !== undefined) return `the sharing or the schemas of ${changed.tenant}/${changed.collection} have changed`
  const conflict = await findFirst(content.compare, (each) => keyConflict(database, each)) ??
    await findInheritedConflict(database, content)
  if (conflict !== null) return conflict
  const lost = findPutWithoutCollection(database.catalog, content.changes)
  if (lost !== undefined) return `the collection ${pathOf(lost)} no longer exists`
  const created = firstCreations(content.changes).find((change) => exists(database.catalog, change))
  return created === undefined ? null : `another write has created ${pathOf(created)}`
}

/**
 * Finds a deletion that would uncover, or a new key that would hide, another inherited value than the proposal shows.
 * The conditions of its write do not cover these values.
 */
export function findInheritedConflict (database: CachedDatabase, { changes }: ProposalContent): Promise<string | null> {
  const shown = changes.filter(({ type, before }) => type === 'delete' || (type === 'put' && before === undefined))
  return findFirst(shown, async (change) => {
    const tenant = database.catalog.tenantByName(change.tenant)
    if (tenant === null) return null
    const above = sourcesOf(database.catalog, tenant, change.collection!).filter((source) => source.tenant !== tenant)
    const inherited = await readNewestEffectiveValue(database, above, change.key!)
    if (inherited?.data.toString() === change.inherited) return null
    return `the inherited value of the key ${JSON.stringify(change.key)} in ${pathOf(change)} has changed`
  })
}

async function findFirst<Item> (
  items: Item[], conflictOf: (item: Item) => Promise<string | null>
): Promise<string | null> {
  const slices = new Slices()
  for (let at = 0; at < items.length; at += chunkSize) {
    if (slices.isOver) await slices.next()
    const found = await Promise.all(items.slice(at, at + chunkSize).map(conflictOf))
    const conflict = found.find((each) => each !== null)
    if (conflict !== undefined) return conflict
  }
  return null
}

/** Ignores the names of the collections that the proposal itself can create or share. */
function findPutWithoutCollection (catalog: Catalog, changes: ProposedChange[]): ProposedChange | undefined {
  const changed = new Set(changes.filter(({ key }) => key === undefined).map(({ collection }) => collection))
  return changes.find(({ type, tenant, collection }) => {
    const node = type === 'put' && !changed.has(collection) ? catalog.tenantByName(tenant) : null
    return node !== null && sourcesOf(catalog, node, collection!).length === 0
  })
}

/** Like the state machine, a comparison with 0 ignores inherited values. */
async function keyConflict (database: CachedDatabase, compare: Compare): Promise<string | null> {
  const { catalog } = database
  const tenant = catalog.tenantByName(compare.tenant)
  const sources = tenant === null ? [] : sourcesOf(catalog, tenant, compare.collection)
  const read = compare.revision === 0 ? sources.filter((source) => source.tenant === tenant) : sources
  const revision = (await readNewestEffectiveValue(database, read, compare.key))?.revision ?? 0
  if (revision === compare.revision) return null
  // After the deletion of an override, an older value applies.
  const change = revision > (compare.revision as number) ? `has changed at revision ${revision}` : 'was deleted'
  return `the key ${JSON.stringify(compare.key)} in ${pathOf(compare)} ${change}`
}

/** Omits the tenants and collections that an earlier change deletes. */
function firstCreations (changes: ProposedChange[]): ProposedChange[] {
  const deleted = new Set(changes.filter(({ type }) => type.endsWith('-delete')).map(pathOf))
  return changes.filter((change) => change.type.endsWith('-create') && !deleted.has(pathOf(change)))
}

/** Returns true if the tenant or the collection of a change exists. */
export function exists (catalog: Catalog, { tenant, collection }: ProposedChange): boolean {
  const node = catalog.tenantByName(tenant)
  return node !== null && (collection === undefined || node.collections.has(collection))
}

export function pathOf ({ tenant, collection }: { tenant: string, collection?: string }): string {
  return collection === undefined ? tenant : `${tenant}/${collection}`
}
