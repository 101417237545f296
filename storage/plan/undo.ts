/* Takes back one atomic write, and leaves all other data alone (docs/decisions/0132). */
import { invalidField, Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Authored, ExpectedCollection, ExpectedTenantName } from '../../model/types.ts'
import {
  expectedCollection, idsOf, rowOf, type Catalog, type CollectionRow, type SchemaRow, type TenantNode,
} from '../rows/catalog.ts'
import type { Leases } from '../rows/leases.ts'
import type { UsageCounters } from '../rows/usage-counters.ts'
import { readCatalogHistory, rewind, type InverseStep } from '../read/branch.ts'
import { allChanges } from '../read/history.ts'
import { assertReadableAt } from '../read/past-catalog.ts'
import { nameNow, PlannedChanges, type CollectionNames, type PlanDatabase } from './planned-changes.ts'
import { SchemaChanges } from './schema-changes.ts'
import { KeyPlanner, type Conflict } from './undo-keys.ts'
import type { WholeWrite } from './whole-write.ts'

type Database = PlanDatabase & {
  readonly clusterVersion: number
  readonly leases: Pick<Leases, 'byId'>
  readonly usage: Pick<UsageCounters, 'collection'>
}

export interface UndoCaller {
  authored: Authored
  /** Called with each name of a tenant that the undo uses. Throws to refuse the undo. */
  assertAllowed: (tenant: string) => void
  /** Returns true for a new tenant that the undo only empties. */
  keeps?: (tenant: string) => boolean
  /** Adds the descendants of the changed tenants to the catalogs of the result. */
  needsDescendants?: boolean
}

export interface Undo extends Pick<PlannedChanges, 'changes' | 'compare' | 'notes'> {
  /** With `compare`, the conditions under which the changes are right. */
  expectedTenantNames: ExpectedTenantName[]
  expectedCollections: ExpectedCollection[]
  /** The names of the tenants that the write has changed, as they will be after the undo. */
  tenants: string[]
  /** The revision at which the data was read. */
  current: number
  /** The tenants and collections before the write, and at `current`. */
  past: Catalog
  now: Catalog
  /** Like `now`, but with the restored tenants and collections under their earlier ids, and the restored schemas. */
  catalog: Catalog
}

/**
 * Returns the changes that take back a write. Returns no changes if all its data is already as it was before.
 *
 * @throws Problem UNDO_CONFLICT, UNDO_TOO_LARGE, REVISION_TRIMMED
 */
export async function planUndo (database: Database, write: WholeWrite, caller: UndoCaller): Promise<Undo> {
  const touched = touchedBy(write)
  const references = [...[...touched.keys()].map(String), ...await earlierNames(database, write)]
  // Children decide whether a new tenant can be deleted.
  const descendants = caller.needsDescendants === true || write.scopes.some(({ type }) => type === 'tenant-create')
  const schemaChanges = new SchemaChanges()
  const history = await readCatalogHistory(database, { references, descendants }, write.previous + 1, {
    at: [write.previous, write.revision],
    inspect: (step, catalog) => { if (step.revision > write.revision) schemaChanges.add(step, catalog) },
  })
  const { catalog: now, revision: current, steps } = history
  const later = steps.filter(({ revision }) => revision > write.revision)
  const [left, past] = [rewind(now.copy(), later), rewind(now.copy(), steps)]
  const states = { now, current, later, schemaChanges, left, past }
  // The history can be trimmed during the reads.
  const assertReadable = (): void => {
    for (const tenant of touched.keys()) assertReadableAt(database, write.previous, { ...allChanges, tenant })
  }
  assertReadable()
  return await new Planner(database, write, states, caller).plan(touched).finally(assertReadable)
}

/** Returns the names that the undo gives back to deleted and renamed tenants. Other tenants can have them by now. */
async function earlierNames (database: Database, { previous, scopes }: WholeWrite): Promise<string[]> {
  const ids = scopes.filter(({ type }) => type === 'tenant-delete' || type === 'tenant-rename').map(({ tenants }) => tenants.at(-1)!)
  if (ids.length === 0) return []
  const { catalog: now, steps } = await readCatalogHistory(database, { references: ids.map(String) }, previous + 1)
  const past = rewind(now.copy(), steps)
  return ids.flatMap((id) => past.tenantById(id) ?? []).map(({ parent, segment }) => (
    parent === 0 ? segment : `${nameNow({ now, past }, past.tenantById(parent)!)}/${segment}`))
}

/** The written keys, by the ids of their tenant and collection. Includes tenants and collections without such keys. */
type Touched = Map<number, Map<number, Set<string>>>

function touchedBy ({ scopes }: WholeWrite): Touched {
  const touched: Touched = new Map()
  for (const { type, tenants, collection, key } of scopes) {
    const isEvent = type === 'put' && key === null
    if (isEvent) continue
    const tenant = tenants.at(-1)!
    const collections = touched.get(tenant) ?? new Map<number, Set<string>>()
    touched.set(tenant, collections)
    if (collection === 0) continue
    const keys = collections.get(collection) ?? new Set<string>()
    collections.set(collection, keys)
    if (key !== null) keys.add(key)
  }
  return touched
}

interface States {
  /** The tenants and collections before the write, after it, and now. */
  past: Catalog
  left: Catalog
  now: Catalog
  /** The revision of `now`. */
  current: number
  /** The changes from `left` to `now`, newest first. */
  later: InverseStep[]
  schemaChanges: SchemaChanges
}

/** One collection before the write, after it, and now. Undefined if it does not exist at that time. */
interface Versions {
  place: CollectionNames
  past: CollectionRow | undefined
  left: CollectionRow | undefined
  now: CollectionRow | undefined
}

class Planner {
  readonly #database: Database
  readonly #write: WholeWrite
  readonly #states: States
  readonly #caller: UndoCaller
  readonly #plan: PlannedChanges
  readonly #expectedTenantNames: ExpectedTenantName[] = []
  readonly #expectedCollections: ExpectedCollection[] = []
  /** Ids of the tenants and collections that the plan deletes. */
  readonly #deleted = new Set<number>()
  readonly #result: Catalog
  readonly #keys: KeyPlanner
  readonly #slices = new Slices()
  /** By the id of a deleted tenant: the later write that has created another one in its place. */
  readonly #successors = new Map<number, Conflict>()

  constructor (database: Database, write: WholeWrite, states: States, caller: UndoCaller) {
    this.#plan = new PlannedChanges(database, 'UNDO_TOO_LARGE')
    this.#database = database
    this.#write = write
    this.#states = states
    this.#caller = caller
    this.#result = states.now.copy()
    this.#keys = new KeyPlanner({
      database,
      write,
      current: states.current,
      authored: caller.authored,
      plan: this.#plan,
      problemOf: (conflict) => this.#conflict(conflict),
    })
  }

  async plan (touched: Touched): Promise<Undo> {
    // Parents have smaller ids than their children.
    const tenants = [...touched.keys()].sort((a, b) => a - b)
    for (const id of tenants) this.#caller.assertAllowed(this.#nameOf(id))
    for (const id of tenants) await this.#undoTenant(id, touched.get(id)!)
    for (const id of tenants.toReversed()) this.#deleteTenantIfNew(id)
    const { changes, compare, notes } = this.#plan
    return {
      changes,
      compare,
      notes,
      expectedTenantNames: this.#expectedTenantNames,
      expectedCollections: this.#expectedCollections,
      tenants: tenants.map((id) => this.#result.tenantById(id)?.name ?? this.#nameOf(id)),
      current: this.#states.current,
      past: this.#states.past,
      now: this.#states.now,
      catalog: this.#result,
    }
  }

  #nameOf (id: number): string {
    const { past, left, now } = this.#states
    const catalog = left.tenantById(id) === null ? past : left
    return nameNow({ now, past: catalog }, catalog.tenantById(id)!)
  }

  async #undoTenant (id: number, written: Map<number, Set<string>>): Promise<void> {
    const tenant = this.#nameOf(id)
    const past = this.#states.past.tenantById(id)
    const left = this.#states.left.tenantById(id)
    const now = left === null ? this.#restoreTenant(past!, tenant) : this.#states.now.tenantById(id)
    if (now !== null) this.#expectedTenantNames.push({ id: String(now.id), name: now.name })
    if (past !== null && left !== null && past.segment !== left.segment) this.#undoRename(past, left, tenant)
    const [pastRows, leftRows, nowRows] = [collectionsById(past), collectionsById(left), collectionsById(now)]
    for (const collection of left === null ? pastRows.keys() : written.keys()) {
      if (this.#slices.isOver) await this.#slices.next()
      const { name } = leftRows.get(collection) ?? pastRows.get(collection)!
      const isDeletedByWrite = !leftRows.has(collection)
      const versions: Versions = {
        place: { tenant, collection: name },
        past: pastRows.get(collection),
        left: leftRows.get(collection),
        now: isDeletedByWrite ? now?.collections.get(name) : nowRows.get(collection),
      }
      if (isDeletedByWrite && left !== null && now === null) throw this.#tenantConflict(id)
      if (isDeletedByWrite) await this.#restoreCollection(versions)
      else await this.#undoCollection(versions, [...written.get(collection)!])
    }
  }

  /** Returns the tenant that a later write has created in place of the deleted one, or null. */
  #restoreTenant (past: TenantNode, tenant: string): TenantNode | null {
    const { left, now } = this.#states
    const successor = now.tenantByName(tenant)
    if (successor !== null) {
      const conflict = { tenant, revision: successor.revision }
      if (successor.id <= this.#write.revision || successor.ring !== past.ring) throw this.#conflict(conflict)
      this.#successors.set(past.id, conflict)
      return successor
    }
    const hasLostParent = left.tenantById(past.parent) !== null && now.tenantById(past.parent) === null
    if (hasLostParent) throw this.#tenantConflict(past.parent)
    this.#assertNoSuccessor(past.parent)
    if (past.parent !== 0 && this.#result.tenantById(past.parent) === null) {
      throw invalidField('/tenant', 'was deleted together with its parent, and can return only with it')
    }
    const parent = now.tenantById(past.parent)
    if (parent !== null) this.#expectedTenantNames.push({ id: String(parent.id), name: parent.name })
    this.#plan.createTenant(tenant, past)
    this.#result.mutate({ kind: 'tenant', id: past.id, row: rowOf(past) })
    return null
  }

  /** A tenant that only has the name of a deleted one must not get its data. */
  #assertNoSuccessor (tenant: number): void {
    const conflict = this.#successors.get(tenant)
    if (conflict !== undefined) throw this.#conflict(conflict)
  }

  #undoRename (past: TenantNode, left: TenantNode, tenant: string): void {
    const now = this.#states.now.tenantById(past.id)
    if (now?.segment === past.segment) return
    if (now?.segment !== left.segment) throw this.#tenantConflict(past.id)
    const name = tenant.slice(0, -now.segment.length) + past.segment
    this.#caller.assertAllowed(name)
    const other = this.#states.now.tenantByName(name)
    if (other !== null) throw this.#conflict({ tenant: name, revision: other.revision })
    this.#plan.add({ type: 'tenant-rename', tenant, name })
    this.#result.mutate({ kind: 'tenant', id: now.id, row: { ...rowOf(now), segment: past.segment } })
  }

  /** Creates a collection again that the write has deleted, with its keys, schemas and sharing. */
  async #restoreCollection (versions: Versions): Promise<void> {
    const { place, now: successor } = versions
    const past = versions.past!
    if (successor !== undefined) return await this.#assertRestored(place, past, successor)
    this.#assertNoSuccessor(past.tenant)
    this.#plan.createCollection(place, past, { isSameTenant: true })
    this.#result.mutate({ kind: 'collection', tenant: past.tenant, name: past.name, row: past })
    await this.#keys.restoreAll(place, idsOf(past))
    for (const { pattern, text } of past.schemas ?? []) this.#plan.update(place, { pattern, schema: text })
    if (past.shared === true) this.#plan.update(place, { shared: true })
  }

  /** A later write has created a collection in place of the deleted one. This is a conflict unless it has its data. */
  async #assertRestored (place: CollectionNames, past: CollectionRow, successor: CollectionRow): Promise<void> {
    const conflict = { ...place, revision: successor.id }
    const hasSettings = successor.shared === past.shared &&
      (past.schemas ?? []).every(({ pattern, text }) => schemaOf(successor, pattern)?.text === text)
    const continuesPast = successor.continues?.some(({ collection }) => collection === past.id) === true
    if (!continuesPast || !hasSettings) throw this.#conflict(conflict)
    if (!await this.#keys.areRestored(place, idsOf(past), idsOf(successor))) throw this.#conflict(conflict)
  }

  /** Takes back the changes in a collection that the write has not deleted. */
  async #undoCollection (versions: Versions, keys: string[]): Promise<void> {
    const { place, past, now } = versions
    const left = versions.left!
    if (now === undefined) {
      if (past !== undefined) throw this.#conflict({ ...place, revision: this.#lastChangeOf(left.id) })
      // A later write can have restored the collection with the values of the write.
      const successor = this.#database.catalog.tenantByName(place.tenant)?.collections.get(place.collection)
      const isRestored = successor?.continues?.some(({ collection }) => collection === left.id) === true
      if (isRestored && keys.length > 0) throw this.#conflict({ ...place, revision: successor.id })
      return
    }
    const { changes } = this.#plan
    const start = changes.length
    const undoesSharing = past?.shared !== left.shared && now.shared === left.shared
    // Sharing ends first and starts last, so that descendants never see values of a state that was not shared.
    if (undoesSharing && now.shared === true) this.#plan.update(place, { shared: false })
    await this.#keys.undo(place, idsOf(now), keys)
    const schemas = this.#undoSchemas(versions)
    if (undoesSharing && now.shared !== true) this.#plan.update(place, { shared: true })
    this.#result.mutate({ kind: 'collection', tenant: now.tenant, name: now.name, row: { ...now, schemas } })
    if (past === undefined) {
      const deletedKeys = changes.slice(start).filter(({ type }) => type === 'delete').length
      const hasKeys = this.#database.usage.collection(now.tenant, now.id).keys > deletedKeys
      const isShared = now.shared === true && !undoesSharing
      this.#deleteCollection(place, now, hasKeys || isShared || schemas.length > 0)
    }
    // Earlier cluster versions cannot check this condition. They refuse a write that depends on it.
    const changesSettings = changes.slice(start).some(({ key }) => key === undefined)
    if (changesSettings || (changes.length > start && this.#database.clusterVersion >= 3)) {
      this.#expectedCollections.push(expectedCollection(place.tenant, now))
    }
  }

  #deleteCollection (place: CollectionNames, { id }: CollectionRow, isInUse: boolean): void {
    if (isInUse || this.#database.clusterVersion < 3) {
      this.#plan.note({ type: 'kept', ...place })
      return
    }
    // Without `recursive`, the deletion fails if the collection gets a key in the meantime.
    this.#plan.add({ type: 'collection-delete', ...place })
    this.#deleted.add(id)
  }

  #deleteTenantIfNew (id: number): void {
    const now = this.#states.now.tenantById(id)
    if (now === null || id <= this.#write.previous) return
    const content = [...now.collections.values(), ...now.children.values()]
    if (content.some((item) => !this.#deleted.has(item.id)) || this.#caller.keeps?.(now.name) === true) {
      this.#plan.note({ type: 'kept', tenant: now.name })
      return
    }
    this.#plan.add({ type: 'tenant-delete', tenant: now.name })
    this.#deleted.add(id)
  }

  /** Returns the schemas that the collection has afterwards. */
  #undoSchemas (versions: Versions): SchemaRow[] {
    const { place, past, left, now } = versions
    const result = new Map(now!.schemas?.map((schema) => [schema.pattern, schema]))
    const patterns = new Set([...past?.schemas ?? [], ...left!.schemas ?? []].map(({ pattern }) => pattern))
    for (const pattern of patterns) {
      const wanted = schemaOf(past, pattern)
      const [written, current] = [schemaOf(left, pattern)?.text, schemaOf(now, pattern)?.text]
      if (wanted?.text === written || wanted?.text === current) continue
      if (current !== written) {
        throw this.#conflict({ ...place, revision: this.#states.schemaChanges.lastOf(now!.id, pattern)! })
      }
      this.#plan.update(place, { pattern, schema: wanted?.text ?? null })
      if (wanted === undefined) result.delete(pattern)
      else result.set(pattern, wanted)
    }
    return [...result.values()]
  }

  /** Returns the revision of the newest change to the row of a tenant or a collection, or 0. */
  #lastChangeOf (id: number): number {
    return this.#states.later.find(({ mutations }) => mutations.some(({ row }) => row?.id === id))?.revision ?? 0
  }

  #tenantConflict (id: number): Problem {
    return this.#conflict({ tenant: this.#nameOf(id), revision: this.#lastChangeOf(id) })
  }

  #conflict (conflict: Conflict): Problem {
    const { previous, revision: undone } = this.#write
    return new Problem('UNDO_CONFLICT', { ...conflict, undone, previous })
  }
}

function collectionsById (tenant: TenantNode | null): Map<number, CollectionRow> {
  return new Map([...tenant?.collections.values() ?? []].map((row) => [row.id, row]))
}

function schemaOf (row: CollectionRow | undefined, pattern: string): SchemaRow | undefined {
  return row?.schemas?.find((schema) => schema.pattern === pattern)
}
