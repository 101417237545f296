/*
 * Finds the values of a write that a temporary value hides. No stage can try them, and they would reach all readers
 * together when the TTL or the lease ends.
 */
import { Slices } from '../../lib/pacing/slices.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import type { Protection } from '../../model/protection.ts'
import type { Operation, Settings, StoredValue } from '../../model/types.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import { currentValues, readValue } from '../read/values.ts'
import { idsOf, type TenantNode } from '../rows/catalog.ts'
import { asOfNow, Guards } from '../rows/guards.ts'
import type { Leases } from '../rows/leases.ts'
import { isSourceOf } from '../rows/sources.ts'
import type { UsageCounters } from '../rows/usage-counters.ts'

type Database = CachedDatabase & {
  readonly settings: Settings
  readonly leases: Pick<Leases, 'byId'>
  readonly usage: Pick<UsageCounters, 'collection'>
}

/** The own value of a key in one tenant, as JSON texts. A permanent value has only `lasting`. */
interface OwnValue {
  temporary?: string | undefined
  lasting?: string | undefined
}

/** The operations of a write on one collection of one tenant. */
interface Changed {
  byKey: Map<string, Operation[]>
  shared?: boolean
}

/** The operations on all collections with one name. */
interface ChangedName {
  byTenant: Map<TenantNode, Changed>
  keys: Set<string>
  isReshared: boolean
}

type Moment = 'before' | 'after'

/** @throws Problem STAGES_REQUIRED if a protected tenant would get a value of the write without its stages */
export async function assertNoLateValue (database: Database, operations: readonly Operation[]): Promise<void> {
  const guards = Guards.of(database.settings)
  if (guards !== null) await new LateValues(database, guards, operations).check()
}

class LateValues {
  readonly #database: Database
  readonly #guards: Guards
  readonly #operations: readonly Operation[]
  readonly #byName = new Map<string, ChangedName>()
  readonly #slices = new Slices()

  constructor (database: Database, guards: Guards, operations: readonly Operation[]) {
    this.#database = database
    this.#guards = guards
    this.#operations = operations
  }

  async check (): Promise<void> {
    const { catalog } = this.#database
    /** The names of the changed collections, by the id of their tenant. */
    const changed = new Map<number, Set<string>>()
    for (const operation of this.#operations) {
      // A new tenant has no readers.
      const tenant = catalog.tenant(operation.tenant ?? '')
      if (tenant === null || operation.collection === undefined) continue
      this.#add(tenant, operation.collection, operation)
      changed.set(tenant.id, (changed.get(tenant.id) ?? new Set<string>()).add(operation.collection))
    }
    const tops = [...changed.keys()].map((id) => catalog.tenantById(id)!)
      .filter(({ path }) => !path.slice(0, -1).some((id) => changed.has(id)))
    for (const tenant of tops.flatMap((top) => catalog.unsortedTenants(top))) {
      if (this.#slices.isOver) await this.#slices.next()
      if (!this.#guards.concerns(catalog, tenant)) continue
      for (const name of new Set([...tenant.collections.keys(), ...changed.get(tenant.id) ?? []])) {
        if (this.#byName.has(name)) await this.#checkCollection(tenant, name)
      }
    }
  }

  #add (tenant: TenantNode, name: string, operation: Operation): void {
    const { type, key, data } = operation
    const all: ChangedName = this.#byName.get(name) ?? { byTenant: new Map(), keys: new Set(), isReshared: false }
    const own: Changed = all.byTenant.get(tenant) ?? { byKey: new Map() }
    this.#byName.set(name, all)
    all.byTenant.set(tenant, own)
    if (key !== undefined) {
      all.keys.add(key)
      if (!own.byKey.has(key)) own.byKey.set(key, [])
      own.byKey.get(key)!.push(operation)
    }
    const update = type === 'collection-update' ? decodeCollectionUpdate(data!) : {}
    if ('shared' in update) {
      all.isReshared = true
      own.shared = update.shared === true
    }
  }

  async #checkCollection (tenant: TenantNode, name: string): Promise<void> {
    for await (const key of this.#candidates(tenant, name)) {
      if (this.#slices.isOver) await this.#slices.next()
      const holder = await this.#temporaryHolder(tenant, name, key)
      if (holder === undefined) continue
      const protection = await this.#bypassedProtection(tenant, name, key)
      if (protection === undefined) continue
      const temporaryValue = { tenant: holder.name, collection: name, key }
      const { stages } = protection
      throw new Problem('STAGES_REQUIRED', { tenant: protection.tenant, stages, canStage: false, temporaryValue })
    }
  }

  /** Finds a temporary value after the write: an own one, or an inherited one that a deletion uncovers. */
  async #temporaryHolder (tenant: TenantNode, name: string, key: string): Promise<TenantNode | undefined> {
    const isChanged = this.#byName.get(name)!.byTenant.get(tenant)?.byKey.has(key) === true
    for (const source of this.#sourcesOf('after', isChanged ? this.#lineOf(tenant) : [tenant], name)) {
      const { temporary, lasting } = await this.#ownValue('after', source, name, key)
      if (temporary !== undefined) return source
      if (lasting !== undefined) return undefined
    }
    return undefined
  }

  /** Returns the protection under which a tenant or a descendant gets a late value. */
  async #bypassedProtection (tenant: TenantNode, name: string, key: string): Promise<Protection | undefined> {
    const isNewlyShared = await this.#sharesReturningValue(tenant, name, key)
    if (!isNewlyShared && !await this.#getsLateValue(tenant, name, key)) return undefined
    for (const reader of [tenant, ...this.#guards.holdersBelow(this.#database.catalog, tenant)]) {
      if (this.#slices.isOver) await this.#slices.next()
      const protection = this.#protectionOf(reader, name)
      if (protection === undefined) continue
      // A search for overrides in all children would be too much work.
      if ((isNewlyShared && reader.children.size > 0) || await this.#getsLateValue(reader, name, key)) return protection
    }
    return undefined
  }

  /** Returns true if the write starts to share a temporary value, after which another value returns. */
  async #sharesReturningValue (tenant: TenantNode, name: string, key: string): Promise<boolean> {
    const isShared = this.#byName.get(name)!.byTenant.get(tenant)?.shared === true
    if (!isShared || tenant.collections.get(name)?.shared === true) return false
    const { temporary, lasting } = await this.#ownValue('after', tenant, name, key)
    return lasting !== undefined && lasting !== temporary
  }

  /** Yields the keys that can have a temporary value in a collection. Reads the shorter one of two lists. */
  async * #candidates (tenant: TenantNode, name: string): AsyncGenerator<string> {
    const { store, usage } = this.#database
    const changed = this.#byName.get(name)!
    yield * changed.byTenant.get(tenant)?.byKey.keys() ?? []
    const row = tenant.collections.get(name)
    const count = row === undefined ? 0 : usage.collection(tenant.id, row.id).keys
    if (count === 0) return
    if (!changed.isReshared && changed.keys.size <= count) return yield * changed.keys
    for await (const value of currentValues(store, idsOf(row!))) {
      if (this.#slices.isOver) await this.#slices.next()
      if (isTemporary(value) && (changed.isReshared || changed.keys.has(value.key))) yield value.key
    }
  }

  #protectionOf (tenant: TenantNode, collection: string): Protection | undefined {
    const { catalog } = this.#database
    const protection = this.#guards.protections.nearest(catalog, tenant)
    if (protection === undefined || protection.stages.length === 0) return undefined
    return protection.exempt.includes(collection) ? undefined : asOfNow(catalog, protection)
  }

  /** Returns true if a value arrives later that the stages do not try, and that would not come without the write. */
  async #getsLateValue (reader: TenantNode, name: string, key: string): Promise<boolean> {
    // Readers can also do without inheritance.
    for (const tenants of [this.#lineOf(reader), [reader]]) {
      const before = await this.#valuesOverTime('before', tenants, name, key)
      const [tried, ...later] = await this.#valuesOverTime('after', tenants, name, key)
      if (later.some((value) => value !== tried && !before.includes(value))) return true
    }
    return false
  }

  /**
   * Returns the effective value of a key, and those that follow when temporary values end. Null stands for no value.
   *
   * @param line the reader, and then its ancestors
   */
  async #valuesOverTime (moment: Moment, line: TenantNode[], name: string, key: string): Promise<Array<string | null>> {
    const values: string[] = []
    for (const tenant of this.#sourcesOf(moment, line, name)) {
      const { temporary, lasting } = await this.#ownValue(moment, tenant, name, key)
      if (temporary !== undefined) values.push(temporary)
      if (lasting !== undefined) return [...values, lasting]
    }
    return [...values, null]
  }

  #lineOf (reader: TenantNode): TenantNode[] {
    return reader.path.flatMap((id) => this.#database.catalog.tenantById(id) ?? []).reverse()
  }

  /** Returns those tenants of a line whose collection the first one reads. */
  #sourcesOf (moment: Moment, line: TenantNode[], name: string): TenantNode[] {
    return line.filter((tenant) => {
      const changed = moment === 'after' ? this.#byName.get(name)!.byTenant.get(tenant) : undefined
      const shared = changed?.shared ?? tenant.collections.get(name)?.shared
      return isSourceOf(this.#database.catalog, line[0]!, { tenant: tenant.id, ...shared && { shared } })
    })
  }

  async #ownValue (moment: Moment, tenant: TenantNode, name: string, key: string): Promise<OwnValue> {
    const { cache, leases } = this.#database
    const row = tenant.collections.get(name)
    const stored = row === undefined ? null : await readValue(cache, tenant.id, row.id, key)
    // The overrides of a rollout end with its last write.
    const isStage = leases.byId.get(stored?.lease ?? '')?.rollout !== undefined
    const before = stored === null || isStage ? {} : ownValueOf(stored)
    if (moment === 'before') return before
    const operations = this.#byName.get(name)!.byTenant.get(tenant)?.byKey.get(key) ?? []
    return operations.reduce(ownValueAfter, before)
  }
}

function isTemporary ({ ttlSeconds, lease }: Pick<Operation, 'ttlSeconds' | 'lease'>): boolean {
  return (ttlSeconds ?? lease) !== undefined
}

function ownValueOf (value: StoredValue): OwnValue {
  const text = value.data.toString()
  return isTemporary(value) ? { temporary: text, lasting: value.previousJson } : { lasting: text }
}

function ownValueAfter (before: OwnValue, operation: Operation): OwnValue {
  if (operation.type === 'delete') return {}
  const text = operation.data?.toString() ?? 'null'
  if (operation.keepsExpiry === true) {
    return before.temporary === undefined ? { lasting: text } : { ...before, temporary: text }
  }
  if (!isTemporary(operation)) return { lasting: text }
  return { temporary: text, lasting: operation.keepPrevious === true ? before.lasting : undefined }
}
