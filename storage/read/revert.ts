import { type Catalog, type CollectionRow, type TenantNode } from '../rows/catalog.ts'
import type { ReadableDatabase } from './readable-database.ts'
import { encodeCollectionUpdate, type CollectionUpdate } from '../../model/collection-update.ts'
import { isDecimal } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../model/slices.ts'
import type { CollectionIds, Compare, Operation, StoredValue } from '../../model/types.ts'
import { revisionOfKey, versionKeyName } from '../rows/keys.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { readCatalogHistory, undo } from './branch.ts'
import { ChangedKeys } from './changed-keys.ts'
import { findPastTenant } from './past-catalog.ts'
import { readPastValue, versionsAt } from './past-values.ts'

/** Limits of one revert. All its changes are one entry of the Raft log. */
const changesMax = 20_000
const bytesMax = 32 * 1024 * 1024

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

export interface PlannedOperation extends Operation {
  /** The current value of the key. */
  before?: Buffer
  /** Only for a promotion: the value that the key inherits, and the tenant that shares it. */
  inherited?: { from: string, data: Buffer }
  /** The revision of the newest change in a tenant or collection that the operation deletes. */
  newest?: number
}

export interface Revert {
  /** The changes to make. */
  changes: PlannedOperation[]
  /** The keys must still be at these revisions when the changes are made. */
  compare: Compare[]
  /** Id of the tenant whose earlier state was read. */
  tenant: number
}

/**
 * Returns the changes that set a tenant, collection or key back to its state at a revision. Deleted tenants and
 * collections are created again. Child tenants, collections and keys that did not exist at the revision are deleted.
 * Renamed tenants keep their new names, and existing collections keep their schemas. A restored value gets its
 * `ttlSeconds` again, and keys with a lease stay as they are.
 *
 * @throws Problem TENANT_NOT_FOUND or COLLECTION_NOT_FOUND if the target did not exist; REVERT_TOO_LARGE
 */
export async function planRevert (database: ReadableDatabase, target: RevertTarget, revision: number): Promise<Revert> {
  const { tenant, descendants } = target
  // The id of a deleted tenant does not select the tenants that now have its name.
  const isDeletedId = isDecimal(tenant) && database.catalog.tenant(tenant) === null
  const branches = isDeletedId ? null : { references: [tenant], descendants }
  const { catalog: now, revision: current, steps } = await readCatalogHistory(database, branches, revision + 1)
  const past = undo(now.copy(), steps)
  const planner = new Planner(database, { now, current, past, revision })
  await planner.add(target)
  return { changes: planner.changes, compare: planner.compare, tenant: planner.tenant }
}

interface States {
  /** The tenants and collections now, and the current revision. */
  now: Catalog
  current: number
  /** The tenants and collections at `revision`. */
  past: Catalog
  revision: number
}

class Planner {
  readonly changes: Revert['changes'] = []
  readonly compare: Compare[] = []
  tenant = 0
  readonly #database: ReadableDatabase
  readonly #states: States
  readonly #changed: ChangedKeys
  #bytes = 0

  constructor (database: ReadableDatabase, states: States) {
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
    assertVisible?.({ name: this.#nameNow(top), path: [] })
    if (collection !== undefined) return this.#revertOneCollection(top, collection, key)
    if (this.#findNow(top) === null) this.#assertParentExists(top)
    const kept = new Set<number>()
    const slices = new Slices()
    for (const before of descendants ? past.tenants(top) : [top]) {
      if (slices.isOver) await slices.next()
      const after = this.#findNow(before)
      const name = this.#nameNow(before)
      if (after !== null) kept.add(after.id)
      else if (now.tenantByName(name) === null) this.#push({ type: 'tenant-create', tenant: name })
      // An older tenant was renamed and now has the name of the deleted tenant.
      else throw new Problem('TENANT_EXISTS', { tenant: name })
      await this.#revertTenant(before, after, name)
    }
    const after = this.#findNow(top)
    if (descendants && after !== null) await this.#deleteNewTenants(after, kept)
  }

  /** Returns the current name of a tenant, or the name for a deleted tenant. Its parents can have new names. */
  #nameNow ({ id, parent, segment }: TenantNode): string {
    const existing = this.#states.now.tenantById(id)
    if (existing !== null) return existing.name
    return parent === 0 ? segment : `${this.#nameNow(this.#states.past.tenantById(parent)!)}/${segment}`
  }

  /** Returns the same tenant, or a new tenant that now has its name. */
  #findNow (before: TenantNode): TenantNode | null {
    const { now, past } = this.#states
    const named = now.tenantByName(this.#nameNow(before))
    return named !== null && (named.id === before.id || past.tenantById(named.id) === null) ? named : null
  }

  #assertParentExists ({ parent }: TenantNode): void {
    const before = parent === 0 ? null : this.#states.past.tenantById(parent)
    if (before === null || this.#findNow(before) !== null) return
    throw new Problem('TENANT_NOT_FOUND', { tenant: this.#nameNow(before) })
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
      this.#push({ type: 'tenant-delete', tenant: name, recursive: true, newest })
    }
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
    for (const { id, name } of after === null ? [] : this.#states.now.collections(after)) {
      if (before.collections.has(name)) continue
      const newest = await this.#newestRevision(after!.id, id)
      this.#push({ type: 'collection-delete', tenant, collection: name, recursive: true, newest })
    }
  }

  async #revertOneCollection (before: TenantNode, collection: string, key: string | undefined): Promise<void> {
    const after = this.#findNow(before)
    if (after === null) throw new Problem('TENANT_NOT_FOUND', { tenant: before.name })
    const row = before.collections.get(collection)
    if (row === undefined) {
      throw new Problem('COLLECTION_NOT_FOUND', { tenant: before.name, collection, revision: this.#states.revision })
    }
    await this.#revertCollection(row, after, { tenant: after.name, collection }, key)
  }

  /** Reverts the keys and the sharing of a collection. Creates it again, with its schemas, if it was deleted. */
  async #revertCollection (row: CollectionRow, after: TenantNode | null, place: Place, key?: string): Promise<void> {
    const existing = after?.collections.get(row.name)
    const update = (data: CollectionUpdate): void => this.#push({ type: 'collection-update', ...place, data: encodeCollectionUpdate(data) })
    if (existing === undefined) {
      this.#push({ type: 'collection-create', ...place, continues: [{ tenant: row.tenant, collection: row.id }, ...row.continues ?? []] })
    }
    const changesSharing = row.shared !== existing?.shared && (key === undefined || existing === undefined)
    // Sharing ends first and starts last, so that descendants never see values of a state that was not shared.
    if (changesSharing && row.shared === undefined) update({ shared: false })
    await this.#revertValues(row, existing, place, key)
    if (existing === undefined) for (const { pattern, text } of row.schemas ?? []) update({ pattern, schema: text })
    if (changesSharing && row.shared === true) update({ shared: true })
  }

  async #revertValues (
    row: CollectionRow, existing: CollectionRow | undefined, place: Place, key?: string
  ): Promise<void> {
    const { current, revision } = this.#states
    const before: CollectionIds = { tenant: row.tenant, collection: row.id }
    const now = existing === undefined ? null : { tenant: existing.tenant, collection: existing.id }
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

  async #revertKeys (place: Place, keys: string[], before: CollectionIds, now: CollectionIds | null): Promise<void> {
    const { store } = this.#database
    const { current, revision } = this.#states
    const values = await Promise.all(keys.map((key) => Promise.all([
      readPastValue(store, before, key, revision), now === null ? null : readPastValue(store, now, key, current),
    ])))
    for (const [at, [wanted, existing]] of values.entries()) {
      this.#revertKey({ ...place, key: keys[at]! }, wanted, existing)
    }
  }

  #revertKey (place: Place & { key: string }, wanted: StoredValue | null, existing: StoredValue | null): void {
    if (wanted === null && existing === null) return
    // These keys belong to running programs. A restored lock would have no holder.
    if (wanted?.lease !== undefined || existing?.lease !== undefined) return
    const ttlSeconds = wanted?.ttlSeconds
    if (existing !== null && wanted?.data.equals(existing.data) === true && ttlSeconds === existing.ttlSeconds) return
    this.compare.push({ ...place, revision: existing?.revision ?? 0 })
    const before = existing === null ? {} : { before: existing.data }
    if (wanted === null) this.#push({ type: 'delete', ...place, ...before })
    else this.#push({ type: 'put', ...place, data: wanted.data, ...ttlSeconds !== undefined && { ttlSeconds }, ...before })
  }

  #push (change: Revert['changes'][number]): void {
    this.changes.push(change)
    this.#bytes += (change.data?.length ?? 0) + (change.before?.length ?? 0)
    if (this.changes.length > changesMax) throw new Problem('REVERT_TOO_LARGE', { limit: `${changesMax} changes` })
    if (this.#bytes > bytesMax) throw new Problem('REVERT_TOO_LARGE', { limit: `${bytesMax / 1024 / 1024} MiB of values` })
  }
}

/** The current names of a collection and its tenant. */
interface Place {
  tenant: string
  collection: string
}
