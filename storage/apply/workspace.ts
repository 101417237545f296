import type { Settings } from '../../model/types.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import type { Catalog, Mutation, TenantRow } from '../rows/catalog.ts'
import { PendingValue, type PendingValues, type TentativeValue } from '../engine/pending-values.ts'
import { releaseChanges, type StoredChange } from '../rows/change.ts'
import { putChange } from '../rows/change-rows.ts'
import { encodeValue, keyStateOf, valueData, type KeyState } from '../rows/value.ts'
import { chainEffects } from '../rows/checksum.ts'
import { Guards } from '../rows/guards.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import type { Leases } from '../rows/leases.ts'
import type { Marks } from '../rows/marks.ts'
import type { StoredReceipt } from '../rows/outcomes.ts'
import type { Proposals } from '../rows/proposals.ts'
import type { Position } from '../rows/meta.ts'
import type { TenantLists } from '../rows/tenant-lists.ts'
import { metaKeys, tenantRowKey } from '../rows/keys.ts'
import type { CachedKey, RowCache } from '../engine/row-cache.ts'
import type { Family, Range, Row, RowKey, RowOperation, Store } from '../rows/store.ts'
import type { UsageCounters } from '../rows/usage-counters.ts'

interface RangeRequest {
  family: Family
  range: Range
  /** Maximum number of bytes to load of each value. Limits the memory for large ranges. */
  valueBytes: number
  /** Maximum number of rows. */
  limit?: number
  /** The read stops after the row that reaches this size. */
  bytesMax?: number
}

/** A point to which `rollbackTo` returns: the length of each list of effects, and the revision. */
interface Savepoint {
  effects: number
  changes: number
  mutations: number
  inverses: number
  replaced: number
  values: number
  dropped: number
  rollbacks: number
  revision: number
  usage: number
}

interface WorkspaceOptions {
  store: Store
  cache: RowCache
  pending: PendingValues
  catalog: Catalog
  position: Position
  /** Key of the newest chunk of outcomes. */
  lastOutcomes: number
  tenantLists: TenantLists
  usage: UsageCounters
  gaps: Map<number, HistoryGap>
  leases: Leases
  proposals: Proposals
  marks: Marks
  access: AccessRecords
  settings: Settings
  guards: Guards | null
  clusterVersion: number
  /** Returns the cached rows that the commands of the batch probably need. */
  neededRows: () => CachedKey[]
}

/** The changes of a batch that affect the timers of the leader. Can include changes that were rolled back. */
export interface ExpiryNews {
  /** The earliest deadline of the written keys, or Infinity. */
  deadline: number
  /** Ids of the leases that were granted, changed or deleted. */
  leases: string[]
}

/** A row of a range. `value` can be truncated to `RangeRequest.valueBytes`. */
export interface RangeRow extends Row {
  /** Size of the stored value. */
  valueBytes: number
}

/** Rows that a command needs before it can be executed. */
interface Missing {
  cached?: CachedKey[]
  rows?: RowKey[]
  range?: RangeRequest
}

/**
 * Thrown when a command needs rows that are not loaded. The caller loads the rows and executes the command again. This
 * class is not an `Error`, because a stack trace costs more than a write.
 */
export class MissingRows {
  readonly missing: Missing
  constructor (missing: Missing) {
    this.missing = missing
  }
}

/**
 * The state during a batch: the stored rows, overlaid with the effects of the commands executed so far. The effects of
 * the running command can be rolled back until `commit`.
 */
export class Workspace {
  readonly catalog: Catalog
  readonly usage: UsageCounters
  /** Only for reading. `Cluster` changes the records at the end of a batch. */
  readonly access: AccessRecords
  /**
   * A rollback does not restore this map. A command must therefore change the map in its last step, which cannot fail.
   */
  readonly gaps: Map<number, HistoryGap>
  /** A rollback does not restore these lists. The rule for `gaps` also applies to them. */
  readonly tenantLists: TenantLists
  /** A command that changes the leases, the proposals or the marks must call `onRollback`. */
  readonly leases: Leases
  readonly proposals: Proposals
  readonly marks: Marks
  readonly expiryNews: ExpiryNews = { deadline: Infinity, leases: [] }
  /** See `setSettings`. */
  settings: Settings
  /** Null without protections and freezes. */
  guards: Guards | null
  readonly clusterVersion: number
  readonly lastOutcomes: number
  readonly changes: StoredChange[] = []
  /** All puts and deletes of keys. They become pending values at the end of the batch. */
  readonly values: TentativeValue[] = []
  /** Ids of the deleted collections. */
  readonly droppedCollections: number[] = []
  readonly mutations: Mutation[] = []
  /** Outcomes to store for receipts. */
  readonly outcomes: StoredReceipt[] = []
  /** All row operations of the batch. */
  readonly effects: RowOperation[] = []
  /** The position after the last executed command. `rollback` restores only the revision of this position. */
  readonly position: Position
  readonly #store: Store
  readonly #cache: RowCache
  readonly #pending: PendingValues
  #neededRows: () => CachedKey[]
  /** Rows that were read for this batch and are not in the cache. */
  readonly #loaded = new Map<string, Buffer | null>()
  readonly #ranges = new Map<string, RangeRow[]>()
  /** Previous values of the cached rows that the running command has written. */
  readonly #replaced: Array<{ row: CachedKey, value: Buffer | null }> = []
  readonly #inverses: Mutation[] = []
  readonly #rollbacks: Array<() => void> = []
  /** The outcome to store for the running command. */
  #outcome: StoredReceipt | null = null
  /** The state at the start of the running command. */
  #checkpoint: Savepoint

  constructor ({
    store, cache, pending, catalog, position, lastOutcomes, tenantLists, usage, gaps, settings, clusterVersion,
    leases, proposals, marks, access, guards, neededRows,
  }: WorkspaceOptions) {
    this.#pending = pending
    this.#store = store
    this.#cache = cache
    this.#neededRows = neededRows
    this.catalog = catalog
    this.usage = usage
    this.gaps = gaps
    this.leases = leases
    this.proposals = proposals
    this.marks = marks
    this.access = access
    this.tenantLists = tenantLists
    this.settings = settings
    this.guards = guards
    this.clusterVersion = clusterVersion
    this.lastOutcomes = lastOutcomes
    this.position = { ...position }
    this.#checkpoint = this.savepoint()
  }

  /** Returns the current state of a key, including effects of this batch. */
  keyState (row: CachedKey): KeyState {
    const pending = this.#pending.get(row)
    return pending === undefined ? keyStateOf(this.cached(row)) : pending.tentative ?? pending
  }

  /** Returns the current value of an existing key, including effects of this batch. */
  keyData (row: CachedKey): Buffer {
    const pending = this.#pending.get(row)
    return valueData(pending === undefined ? this.cached(row)! : encodeValue((pending.tentative ?? pending).change))
  }

  /**
   * Makes a put or delete the newest change of its key.
   *
   * @param before the result of `keyState`
   * @param dataBytes see `KeyState`
   */
  setValue (row: CachedKey, before: KeyState, change: StoredChange, dataBytes: number): void {
    const known = before instanceof PendingValue ? before : this.#pending.get(row)
    const pending = known ?? this.#pending.add(row, before.revision)
    const { revision, scope: { expiry } } = change
    pending.tentative = { revision, dataBytes, expiry, pending, change, replaced: pending.tentative }
    this.values.push(pending.tentative)
  }

  /** Returns the current value of a cached row, including the effects of `putCached`. */
  cached (row: CachedKey): Buffer | null {
    const value = this.#cache.peek(row)
    if (value === undefined) throw new MissingRows({ cached: [row] })
    return value
  }

  /** Returns the current values of several cached rows, which are loaded together. */
  allCached (rows: CachedKey[]): Array<Buffer | null> {
    const missing = rows.filter((row) => this.#cache.peek(row) === undefined)
    if (missing.length > 0) throw new MissingRows({ cached: missing })
    return rows.map((row) => this.cached(row))
  }

  /** Returns the stored values of several other rows. The batch must not have changed these rows before. */
  rows (family: Family, keys: Buffer[]): Array<Buffer | null> {
    const values = keys.map((key) => this.#loaded.get(nameOf(family, key)))
    if (values.includes(undefined)) throw new MissingRows({ rows: keys.map((key) => ({ family, key })) })
    return values as Array<Buffer | null>
  }

  /** Returns the stored rows of a range in order, without pending values and effects of this batch. */
  range (
    family: Family, range: Range, valueBytes: number, limits: Pick<RangeRequest, 'limit' | 'bytesMax'> = {}
  ): RangeRow[] {
    const loaded = this.#ranges.get(rangeName(family, range))
    if (loaded === undefined) throw new MissingRows({ range: { family, range, valueBytes, ...limits } })
    return loaded
  }

  /** Adds a change to the history and its indexes. */
  addChange (change: StoredChange): void {
    this.changes.push(change)
    putChange(this.effects, change, ['changes', 'tags', 'history'])
    // `PendingValues` stores the changes of keys.
    if (change.scope.key === null) putChange(this.effects, change, ['tenant_changes'])
  }

  put (family: Family, key: Buffer, value: Buffer): void {
    this.effects.push({ family, key, value })
  }

  delete (family: Family, key: Buffer): void {
    this.effects.push({ family, key, value: null })
  }

  /**
   * Deletes all rows of a range. Later commands of the same batch must not read the range. Writes never read a deleted
   * range, because ids are not reused. The commands `forget` and `trim` run in their own batches.
   */
  deleteRange (family: Family, range: Range): void {
    this.effects.push({ family, range })
  }

  /**
   * Writes a cached row.
   *
   * @param before the result of `cached`
   * @param key the key of the row in the store
   * @param value null deletes the row
   */
  putCached (row: CachedKey, before: Buffer | null, key: Buffer, value: Buffer | null): void {
    this.#replaced.push({ row, value: before })
    this.#cache.set(row, value)
    this.effects.push({ family: row.collection === 0 ? 'requests' : 'entries', key, value })
  }

  /** Creates or changes a tenant. */
  setTenant (row: TenantRow): void {
    this.mutate({ kind: 'tenant', id: row.id, row })
    this.put('catalog', tenantRowKey(row.id), Buffer.from(JSON.stringify(row)))
  }

  /** Replaces the cluster settings. The later commands of the batch see them. */
  setSettings (settings: Settings): void {
    const before = { settings: this.settings, guards: this.guards }
    this.onRollback(() => Object.assign(this, before))
    this.settings = settings
    this.guards = Guards.of(settings)
    this.put('meta', metaKeys.settings, Buffer.from(JSON.stringify(settings)))
  }

  mutate (mutation: Mutation): void {
    this.#inverses.push(this.catalog.mutate(mutation))
    this.mutations.push(mutation)
  }

  /** Registers the step that undoes a change to the memory. */
  onRollback (rollback: () => void): void {
    this.#rollbacks.push(rollback)
  }

  /** Returns the mutations that undo all mutations of the running command since a savepoint, in the order to apply. */
  inversesSince ({ inverses }: Savepoint): Mutation[] {
    return this.#inverses.slice(inverses).reverse()
  }

  /** Stores the outcome of the running command for its receipt. The command must not fail after this call. */
  storeOutcome ({ id, keptUntil, outcome }: Pick<StoredReceipt, 'id' | 'keptUntil' | 'outcome'>): void {
    const { index, timestamp } = this.position
    this.#outcome = { index, timestamp, id, keptUntil, outcome }
  }

  /** Adds the effects of the running command to the batch. */
  commit (): void {
    if (this.#outcome !== null) this.outcomes.push(this.#outcome)
    this.#outcome = null
    if (this.#replaced.length > 0) this.#replaced.length = 0
    if (this.#inverses.length > 0) this.#inverses.length = 0
    if (this.#rollbacks.length > 0) this.#rollbacks.length = 0
    this.#checkpoint = this.savepoint()
  }

  /** Discards the effects of the running command. */
  rollback (): void {
    this.rollbackTo(this.#checkpoint)
    this.#outcome = null
  }

  /** Marks a point in the running command, for `rollbackTo`. */
  savepoint (): Savepoint {
    return {
      effects: this.effects.length,
      changes: this.changes.length,
      mutations: this.mutations.length,
      inverses: this.#inverses.length,
      replaced: this.#replaced.length,
      values: this.values.length,
      dropped: this.droppedCollections.length,
      rollbacks: this.#rollbacks.length,
      revision: this.position.revision,
      usage: this.usage.mark(),
    }
  }

  /** Discards the effects that the running command added after the savepoint. */
  rollbackTo (savepoint: Savepoint): void {
    const { effects, changes, mutations, inverses, replaced, values, dropped, rollbacks, revision, usage } = savepoint
    while (this.#rollbacks.length > rollbacks) this.#rollbacks.pop()!()
    this.usage.rollbackTo(usage)
    while (this.#inverses.length > inverses) this.catalog.mutate(this.#inverses.pop()!)
    while (this.#replaced.length > replaced) {
      const { row, value } = this.#replaced.pop()!
      this.#cache.set(row, value)
    }
    while (this.values.length > values) this.#pending.rollback(this.values.pop()!)
    this.droppedCollections.length = dropped
    this.effects.length = effects
    // A command runs without interruption, so no other database has used the slab since the savepoint.
    releaseChanges(this.changes.splice(changes))
    this.mutations.length = mutations
    this.position.revision = revision
  }

  /** Loads the missing rows. The first call also loads the rows for all later commands of the batch. */
  async load ({ missing: { cached = [], rows = [], range } }: MissingRows): Promise<void> {
    const needed = [...this.#neededRows(), ...cached]
    this.#neededRows = () => []
    const [values] = await Promise.all([
      this.#store.getMany(rows),
      ...new Set(needed.map((row) => this.#cache.prefetch(row))),
    ])
    rows.forEach(({ family, key }, at) => this.#loaded.set(nameOf(family, key), values[at]!))
    if (range === undefined) return
    const found: RangeRow[] = []
    const options = range.limit === undefined ? {} : { limit: range.limit }
    let bytes = 0
    for await (const { key, value } of this.#store.scan(range.family, range.range, options)) {
      const isShort = value.length <= range.valueBytes
      found.push({
        key, value: isShort ? value : Buffer.from(value.subarray(0, range.valueBytes)), valueBytes: value.length,
      })
      bytes += value.length
      if (bytes >= (range.bytesMax ?? Infinity)) break
    }
    this.#ranges.set(rangeName(range.family, range.range), found)
  }

  /** Updates the checksum after the last command of the batch. */
  finish (): void {
    this.position.checksum = chainEffects(this.effects, this.position.checksum)
  }
}

function nameOf (family: Family, key: Buffer): string {
  return `${family} ${key.toString('latin1')}`
}

function rangeName (family: Family, { start, end }: Range): string {
  return `${nameOf(family, start)}-${end.toString('latin1')}`
}
