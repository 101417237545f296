/* Reads of a few tenants use only the branches of these tenants, because a catalog can be large. */
import { isDecimal, segmentsMax } from '../../model/names.ts'
import { Catalog, rowOf, type CollectionRow, type Mutation } from '../rows/catalog.ts'
import { catalogRevisionKey, catalogRevisionRange, metaKeys, revisionOfKey } from '../rows/keys.ts'
import { decodePosition } from '../rows/meta.ts'
import type { View } from '../rows/store.ts'
import type { Replacement } from '../rows/inverse-index.ts'
import { readCatalog } from './catalog.ts'
import type { ReadableDatabase } from './readable-database.ts'

/** Selects each tenant that a reference refers to at some revision, and its ancestors. */
export interface Branches {
  /** Names or ids. */
  references: readonly string[]
  /** Also selects the descendants of these tenants. */
  descendants?: boolean
}

/** The mutations that undo one change to the catalog. */
export interface InverseStep {
  revision: number
  mutations: Mutation[]
}

export interface CatalogHistory {
  /** Contains at least the selected tenants. The caller can change it. */
  catalog: Catalog
  /** The revision of `catalog`. */
  revision: number
  /** The changes to these tenants, newest first. */
  steps: InverseStep[]
}

/**
 * The revisions of the states that must have their schemas, or `all`. Each inverse row contains all schemas of its
 * collection, so the rows of a few hundred changes can fill the heap.
 */
type SchemasAt = readonly number[] | 'all'

export interface SchemaOptions {
  /** By default, only the state after all steps has its schemas. */
  at?: SchemasAt
  /** Gets each step with all its schemas, and the current catalog. The steps of a collection come newest first. */
  inspect?: (step: InverseStep, now: Catalog) => void
}

/** Number of inverse rows that one request reads. Each can have several hundred KiB. */
const rowsPerRead = 32

/**
 * Returns the current state of some branches, and their changes from a revision on, as far as the history has them.
 *
 * @param branches null selects all tenants
 */
export async function readCatalogHistory (
  database: ReadableDatabase, branches: Branches | null, from: number, schemas: SchemaOptions = {}
): Promise<CatalogHistory> {
  while (!database.inverseIndex.covers(from)) await database.inverseIndex.loadOlder(database.store)
  const { catalog: now, revision, store } = database
  const replacements = database.inverseIndex.since(from)
  const ids = branches === null ? null : selectTenants(now, replacements, branches)
  const catalog = ids === null ? now.copy() : copyTenants(now, ids)
  const dropSchemas = schemaDropper(schemas.at ?? [from - 1])
  const readSteps = async (revisions: number[]): Promise<InverseStep[]> => {
    const steps: InverseStep[] = []
    for (let at = 0; at < revisions.length; at += rowsPerRead) {
      const wanted = revisions.slice(at, at + rowsPerRead)
      const rows = await store.getMany(wanted.map((one) => ({ family: 'history', key: catalogRevisionKey(one) })))
      for (const [place, row] of rows.entries()) {
        if (row === null) continue
        const step = stepOf(wanted[place]!, row)
        schemas.inspect?.(step, catalog)
        steps.push(dropSchemas(step))
      }
    }
    return steps
  }
  const selected = ids === null ? replacements : replacements.filter(({ tenant }) => ids.has(tenant))
  const replaced = await readSteps(selected.map((one) => one.revision))
  const creations = new Set([
    ...catalog.unsortedTenants().flatMap((node) => [node, ...node.collections.values()]).map(({ id }) => id),
    ...replaced.flatMap(({ mutations }) => mutations.map(({ row }) => row!.id)),
  ])
  const created = await readSteps([...creations].filter((id) => id >= from))
  // The history can be trimmed during the reads.
  const steps = replaced.concat(created).filter((step) => step.revision >= database.firstRevision)
  return { catalog, revision, steps: steps.sort((a, b) => b.revision - a.revision) }
}

/** Returns a function that removes the unneeded schemas from steps. It must get the steps newest first. */
function schemaDropper (schemasAt: SchemasAt): (step: InverseStep) => InverseStep {
  if (schemasAt === 'all') return (step) => step
  /** The oldest row so far, by the id of its collection and the state that it belongs to. */
  const kept = new Map<string, CollectionRow>()
  return (step) => {
    const state = Math.max(-1, ...schemasAt.filter((revision) => revision < step.revision))
    for (const { kind, row } of step.mutations) {
      if (kind !== 'collection' || row === null) continue
      // The id of a collection is the revision that created it.
      const existed = row.id <= state
      const key = `${row.id} ${state}`
      delete (existed ? kept.get(key) : row)?.schemas
      if (existed) kept.set(key, row)
    }
    return step
  }
}

/** Applies steps to a catalog, and returns this catalog. */
export function rewind (catalog: Catalog, steps: readonly InverseStep[]): Catalog {
  for (const { mutations } of steps) for (const mutation of mutations) catalog.mutate(mutation)
  return catalog
}

/** Like `CatalogHistory`, but at the revision of a view. It can include other tenants. */
export interface ViewHistory {
  readCatalog: () => Promise<Catalog>
  steps: Iterable<InverseStep[]> | AsyncIterable<InverseStep[]>
}

/**
 * Like `readCatalogHistory`, but for a view. The `trimmedRevision` of a tenant can be newer than the view.
 *
 * @param database the database of the view. Without it, or if it has trimmed needed changes, all tenants are read.
 * @param keepsAllSchemas if false, only the states before and after all steps have their schemas
 */
export async function readViewHistory (
  view: View, database: ReadableDatabase | undefined, branches: Branches | null, from = Infinity,
  keepsAllSchemas = false
): Promise<ViewHistory> {
  const { revision: newest, firstRevision, indexedSince } = decodePosition(await view.get('meta', metaKeys.applied))
  const first = Math.max(firstRevision, Math.min(from, newest + 1))
  const schemas: SchemaOptions = { at: keepsAllSchemas ? 'all' : [first - 1, newest] }
  if (database !== undefined && branches !== null && (indexedSince ?? Infinity) <= newest) {
    const { catalog, revision, steps } = await readCatalogHistory(database, branches, first, schemas)
    if (revision >= newest && database.firstRevision <= first) {
      rewind(catalog, steps.filter((step) => step.revision > newest))
      return { readCatalog: async () => catalog, steps: [steps.filter((step) => step.revision <= newest)] }
    }
  }
  return { readCatalog: () => readCatalog(view), steps: scanSteps(view, first, newest) }
}

async function * scanSteps (view: View, from: number, until: number): AsyncGenerator<InverseStep[]> {
  if (from > until) return
  for await (const rows of view.scanChunks('history', catalogRevisionRange(from, until + 1), { reverse: true })) {
    yield rows.map(({ key, value }) => stepOf(revisionOfKey(key), value))
  }
}

function stepOf (revision: number, row: Buffer): InverseStep {
  return { revision, mutations: JSON.parse(row.toString()) as Mutation[] }
}

/** @param replacements newest first, so that a deleted tenant comes before its children */
function selectTenants (
  catalog: Catalog, replacements: Replacement[], { references, descendants }: Branches
): Set<number> {
  const moves = replacements.flatMap(({ tenant, before }) => before === undefined ? [] : [{ tenant, ...before }])
  const selected = new Set<number>()
  const tops = new Set<number>()
  const parentOf = (id: number): number => (
    catalog.tenantById(id)?.parent ?? moves.find(({ tenant }) => tenant === id)?.parent ?? 0)
  const childrenNamed = (parents: Set<number>, segment: string): Set<number> => new Set([
    ...[...parents].flatMap((id) => catalog.child(id, segment)?.id ?? []),
    ...moves.filter((move) => move.segment === segment && parents.has(move.parent)).map(({ tenant }) => tenant),
  ])
  for (const reference of references) {
    let level = new Set([isDecimal(reference) ? Number(reference) : 0])
    for (let [id = 0] = level; id !== 0; id = parentOf(id)) selected.add(id)
    for (const segment of isDecimal(reference) ? [] : reference.split('/', segmentsMax + 1)) {
      level = childrenNamed(level, segment)
      for (const id of level) selected.add(id)
    }
    for (const id of level) if (id !== 0) tops.add(id)
  }
  if (descendants !== true) return selected
  // The loop also visits the added tenants.
  for (const id of tops) for (const child of catalog.tenantById(id)?.children.values() ?? []) tops.add(child.id)
  for (const { tenant, parent } of moves) if (tops.has(parent)) tops.add(tenant)
  for (const id of tops) selected.add(id)
  return selected
}

function copyTenants (catalog: Catalog, ids: Set<number>): Catalog {
  const copy = new Catalog()
  // Parents have smaller ids than their children.
  for (const id of [...ids].sort((a, b) => a - b)) {
    const node = catalog.tenantById(id)
    if (node === null) continue
    copy.mutate({ kind: 'tenant', id, row: rowOf(node) })
    for (const row of node.collections.values()) copy.mutate({ kind: 'collection', tenant: id, name: row.name, row })
  }
  return copy
}
