import { isDecimal } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { CollectionIds, ExpectedTenantName, StoredValue } from '../../model/types.ts'
import { idsOf, type CollectionRow, type TenantNode } from '../rows/catalog.ts'
import { revisionOfKey, versionKeyName } from '../rows/keys.ts'
import type { Leases } from '../rows/leases.ts'
import { sourcesOf } from '../rows/sources.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { readCatalogHistory, rewind, type InverseStep } from '../read/branch.ts'
import { ChangedKeys } from '../read/changed-keys.ts'
import { inheritedDifferences, type RevertStates } from './inherited-differences.ts'
import { findPastTenant } from '../read/past-catalog.ts'
import { readPastValue, versionsAt } from '../read/past-values.ts'
import { isSameValue, nameNow, PlannedChanges, type CollectionNames, type KeyNames, type PlanDatabase } from './planned-changes.ts'

type Database = PlanDatabase & { readonly leases: Pick<Leases, 'keysIn'> }

export interface RevertTarget {
  /** Name or id. */
  tenant: string
  /** Also revert all child tenants. */
  descendants: boolean
  /** Undefined reverts all collections. */
  collection?: string | undefined
  /** Undefined reverts all keys. */
  key?: string | undefined
  /** Called with the tenant that the revert reads, and with the tenant that it writes. Throws to refuse the revert. */
  assertVisible?: (tenant: Pick<TenantNode, 'name' | 'path'>) => void
}

export interface Revert extends Pick<PlannedChanges, 'changes' | 'compare' | 'notes'> {
  /** The changes must not reach another tenant that takes one of these names. */
  expectedTenantNames: ExpectedTenantName[]
  /** Id of the tenant whose earlier state was read. */
  tenant: number
}

/**
 * Returns the changes that set a tenant, collection or key back to its state at a revision. Deleted tenants and
 * collections are created again. Child tenants, collections and keys that did not exist at the revision are deleted.
 * Renamed tenants keep their new names, and existing collections keep their schemas. A restored value gets its
 * `ttlSeconds` again, and keys with a lease stay as they are. The notes name what the changes do not show.
 *
 * @throws Problem TENANT_NOT_FOUND or COLLECTION_NOT_FOUND if the target did not exist; REVERT_TOO_LARGE
 */
export async function planRevert (database: Database, target: RevertTarget, revision: number): Promise<Revert> {
  const { tenant, descendants } = target
  // The id of a deleted tenant does not select the tenants that now have its name.
  const isDeletedId = isDecimal(tenant) && database.catalog.tenant(tenant) === null
  const branches = isDeletedId ? null : { references: [tenant], descendants }
  const { catalog: now, revision: current, steps } = await readCatalogHistory(database, branches, revision + 1)
  const past = rewind(now.copy(), steps)
  const planner = new Planner(database, { now, current, past, revision, lastSegments: lastSegmentsOf(steps) })
  await planner.add(target)
  const { changes, compare, notes } = planner.plan
  const written = new Set(changes.flatMap((change) => now.tenantByName(change.tenant!) ?? []))
  const expectedTenantNames = [...written].map(({ id, name }) => ({ id: String(id), name }))
  return { changes, compare, expectedTenantNames, notes, tenant: planner.tenant }
}

/** Maps the id of each deleted or renamed tenant to the segment of its name before the last such change. */
function lastSegmentsOf (steps: InverseStep[]): Map<number, string> {
  const segments = new Map<number, string>()
  for (const { kind, row } of steps.flatMap(({ mutations }) => mutations)) {
    if (kind === 'tenant' && row !== null && !segments.has(row.id)) segments.set(row.id, row.segment)
  }
  return segments
}

type States = RevertStates & { lastSegments: Map<number, string> }

class Planner {
  readonly plan: PlannedChanges
  tenant = 0
  readonly #database: Database
  readonly #states: States
  readonly #changed: ChangedKeys

  constructor (database: Database, states: States) {
    this.plan = new PlannedChanges(database, 'REVERT_TOO_LARGE')
    this.#database = database
    this.#states = states
    this.#changed = new ChangedKeys(database.store, states.revision, states.current)
  }

  async add ({ tenant: reference, descendants, collection, key, assertVisible }: RevertTarget): Promise<void> {
    const { now, past } = this.#states
    const top = findPastTenant(now, past, reference)
    // A revert must not write to a tenant that now has another name.
    const isRenamed = top !== null && now.tenantById(top.id) !== null && now.tenant(reference)?.id !== top.id
    if (top === null || isRenamed) throw new Problem('TENANT_NOT_FOUND', { tenant: reference, revision: this.#states.revision })
    this.tenant = top.id
    assertVisible?.(top)
    // The parents of a deleted tenant can have new names.
    assertVisible?.({ name: nameNow(this.#states, top), path: [] })
    if (collection === undefined) await this.#revertTenants(top, descendants)
    else await this.#revertOneCollection(top, collection, key)
    const scope = { top, descendants, collection, key }
    for await (const note of inheritedDifferences(this.#database, this.#states, scope, this.#changed)) {
      if (!this.plan.note(note)) break
    }
  }

  async #revertTenants (top: TenantNode, descendants: boolean): Promise<void> {
    const { now, past } = this.#states
    if (this.#findNow(top) === null) this.#assertParentExists(top)
    const kept = new Set<number>()
    const slices = new Slices()
    for (const before of descendants ? past.tenants(top) : [top]) {
      if (slices.isOver) await slices.next()
      const after = this.#findNow(before)
      const name = nameNow(this.#states, before)
      if (after !== null) kept.add(after.id)
      else if (now.tenantByName(name) === null) this.plan.createTenant(name, before)
      // An older tenant was renamed and now has the name of the deleted tenant.
      else throw new Problem('TENANT_EXISTS', { tenant: name })
      await this.#revertTenant(before, after, name)
    }
    const after = this.#findNow(top)
    if (descendants && after !== null) await this.#deleteNewTenants(after, kept)
  }

  /** Returns the same tenant, or a new tenant that now has its name. */
  #findNow (before: TenantNode): TenantNode | null {
    const { now, past } = this.#states
    const named = now.tenantByName(nameNow(this.#states, before))
    return named !== null && (named.id === before.id || past.tenantById(named.id) === null) ? named : null
  }

  #assertParentExists ({ parent }: TenantNode): void {
    const before = parent === 0 ? null : this.#states.past.tenantById(parent)
    if (before === null || this.#findNow(before) !== null) return
    throw new Problem('TENANT_NOT_FOUND', { tenant: nameNow(this.#states, before) })
  }

  /** Deletes the descendants that did not exist at the revision. */
  async #deleteNewTenants (top: TenantNode, kept: Set<number>): Promise<void> {
    const tenants = [...this.#states.now.tenants(top)]
    // A new tenant stays if an older tenant has moved into it.
    for (const { id, parent } of [...tenants].reverse()) if (kept.has(id)) kept.add(parent)
    for (const { id, parent, name } of tenants) {
      // The deletion of a tenant includes its descendants.
      if (kept.has(id) || !kept.has(parent)) continue
      const newest = await this.#newestRevision(id)
      this.plan.add({ type: 'tenant-delete', tenant: name, recursive: true, newest })
    }
    for (const tenant of tenants) {
      if (!kept.has(tenant.id)) for (const row of tenant.collections.values()) this.#noteLosses(tenant.name, row)
    }
  }

  /** Names the schemas and the leased keys that end with a collection. */
  #noteLosses (tenant: string, { id, name: collection, schemas = [] }: CollectionRow): void {
    for (const { pattern } of schemas) this.plan.note({ type: 'schema-removed', tenant, collection, pattern })
    for (const { key } of this.#database.leases.keysIn(id)) this.plan.note({ type: 'leased-key-deleted', tenant, collection, key })
  }

  /** Returns the revision of the newest change in a tenant or collection that was created after the past revision. */
  async #newestRevision (tenant: number, collection?: number): Promise<number> {
    const { revision: past, current } = this.#states
    const range = tenantListRange(tenant, past + 1, current + 1)
    for await (const row of this.#database.store.scan('history', range, { reverse: true })) {
      const changes = decodeTenantList(row).filter((change) => change.collection === (collection ?? change.collection))
      const newest = changes.findLast(({ revision }) => revision > past && revision <= current)
      if (newest !== undefined) return newest.revision
    }
    return 0
  }

  async #revertTenant (before: TenantNode, after: TenantNode | null, tenant: string): Promise<void> {
    for (const row of this.#states.past.collections(before)) {
      await this.#revertCollection(row, after, { tenant, collection: row.name })
    }
    for (const row of after === null ? [] : this.#states.now.collections(after)) {
      if (before.collections.has(row.name)) continue
      const newest = await this.#newestRevision(row.tenant, row.id)
      this.plan.add({ type: 'collection-delete', tenant, collection: row.name, recursive: true, newest })
      this.#noteLosses(tenant, row)
    }
  }

  async #revertOneCollection (before: TenantNode, collection: string, key: string | undefined): Promise<void> {
    const after = this.#findNow(before)
    if (after === null) throw new Problem('TENANT_NOT_FOUND', { tenant: before.name })
    const place = { tenant: after.name, collection }
    const row = before.collections.get(collection)
    if (row !== undefined) return await this.#revertCollection(row, after, place, key)
    if (sourcesOf(this.#states.past, before, collection).length === 0) {
      throw new Problem('COLLECTION_NOT_FOUND', { tenant: before.name, collection, revision: this.#states.revision })
    }
    // The tenant only inherited the collection. Its own one had no keys at the revision, so the overrides are deleted.
    const existing = after.collections.get(collection)
    if (existing === undefined) return
    const { shared, ...unshared } = existing
    await this.#revertCollection(unshared, after, place, key)
  }

  /** Reverts the keys and the sharing of a collection. Creates it again, with its schemas, if it was deleted. */
  async #revertCollection (
    row: CollectionRow, after: TenantNode | null, place: CollectionNames, key?: string
  ): Promise<void> {
    const existing = after?.collections.get(row.name)
    if (existing === undefined) {
      const isSameTenant = after === null ? this.#getsLastName(row.tenant) : after.id === row.tenant
      this.plan.createCollection(place, row, { isSameTenant })
    }
    const changesSharing = row.shared !== existing?.shared && (key === undefined || existing === undefined)
    // Sharing ends first and starts last, so that descendants never see values of a state that was not shared.
    if (changesSharing && row.shared === undefined) this.plan.update(place, { shared: false })
    await this.#revertValues(row, existing, place, key)
    const schemas = existing === undefined ? row.schemas ?? [] : []
    for (const { pattern, text } of schemas) this.plan.update(place, { pattern, schema: text })
    if (changesSharing && row.shared === true) this.plan.update(place, { shared: true })
  }

  /** Returns true if a deleted tenant and its deleted ancestors get the names under which they were deleted. */
  #getsLastName (tenant: number): boolean {
    const { now, past, lastSegments } = this.#states
    const deleted = past.tenantById(tenant)!.path.filter((id) => now.tenantById(id) === null)
    return deleted.every((id) => lastSegments.get(id) === past.tenantById(id)!.segment)
  }

  async #revertValues (
    row: CollectionRow, existing: CollectionRow | undefined, place: CollectionNames, key?: string
  ): Promise<void> {
    const { current, revision } = this.#states
    const before = idsOf(row)
    const now = existing === undefined ? null : idsOf(existing)
    if (key !== undefined) return this.#revertKeys(place, [key], before, now)
    const keys = existing?.id === row.id
      ? await this.#changed.find(this.tenant, [before])
      : await this.#allKeys(before, now)
    if (keys !== null) {
      for (let at = 0; at < keys.length; at += 64) await this.#revertKeys(place, keys.slice(at, at + 64), before, now)
      return
    }
    // Keys without a version after the revision have not changed.
    for await (const keys of this.#keysAt(before, current, revision + 1)) {
      await this.#revertKeys(place, keys, before, now)
    }
  }

  /** Returns the keys of a deleted collection, and those of the collection that now has its name. */
  async #allKeys (before: CollectionIds, now: CollectionIds | null): Promise<string[]> {
    const { current, revision } = this.#states
    const found = new Set<string>()
    for await (const keys of this.#keysAt(before, revision)) for (const each of keys) found.add(each)
    if (now !== null) for await (const keys of this.#keysAt(now, current)) for (const each of keys) found.add(each)
    return [...found]
  }

  /** Returns the keys whose newest version at a revision is at least `from`. */
  async * #keysAt (ids: CollectionIds, revision: number, from = 0): AsyncGenerator<string[]> {
    for await (const versions of versionsAt(this.#database.store, ids, revision)) {
      yield versions.filter(({ key }) => revisionOfKey(key) >= from).map(({ key }) => versionKeyName(key))
    }
  }

  async #revertKeys (
    place: CollectionNames, keys: string[], before: CollectionIds, now: CollectionIds | null
  ): Promise<void> {
    const { store } = this.#database
    const { current, revision } = this.#states
    const values = await Promise.all(keys.map((key) => Promise.all([
      readPastValue(store, before, key, revision), now === null ? null : readPastValue(store, now, key, current),
    ])))
    for (const [at, [wanted, existing]] of values.entries()) {
      this.#revertKey({ ...place, key: keys[at]! }, wanted, existing)
    }
  }

  #revertKey (place: KeyNames, wanted: StoredValue | null, existing: StoredValue | null): void {
    if (isSameValue(wanted, existing)) return
    // These keys belong to running programs. A restored lock would have no holder.
    if (wanted?.lease !== undefined || existing?.lease !== undefined) {
      this.plan.note({ type: existing?.lease === undefined ? 'leased-key-not-restored' : 'leased-key-kept', ...place })
      return
    }
    this.plan.compare.push({ ...place, revision: existing?.revision ?? 0 })
    if (wanted === null) this.plan.add({ type: 'delete', ...place, before: existing!.data })
    else this.plan.restore(place, wanted, existing)
  }
}
