import { areRelated } from '../../../../model/names.ts'
import {
  isRolling, isWithdrawing, operationOf, type ProposalContent,
} from '../../../../model/proposal-record.ts'
import type { Protection } from '../../../../model/protection.ts'
import { isSealed } from '../../../../model/sealed/format.ts'
import { trialLimits } from '../../../../model/trial.ts'
import type { Database } from '../../../../storage/database/database.ts'
import {
  overheadBytes, PendingWrite, readDifferences, sharingOf,
} from '../../../../storage/plan/pending-write.ts'
import { findProposalConflict } from '../../../../storage/plan/proposal-conflict.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import { headOf, type StoredChange } from '../../../../storage/rows/change.ts'
import { asOfNow } from '../../../../storage/rows/guards.ts'

/** The changes that a reader gets. Null if they are too large for a trial. */
export type Reach = {
  /** The names of their collections. */
  collections: ReadonlySet<string>
  /** Those with a new sealed value. */
  sealed: ReadonlySet<string>
} | null

/**
 * Returns true if the trial of a write that will not be made could hide another write: one that has
 * changed its keys, or any write to a collection that the trial hides or shows as a whole.
 */
export async function canHideWrite (
  database: Database, content: ProposalContent
): Promise<boolean> {
  const changesSources = content.changes.some((change) => (
    change.type.endsWith('-delete') || sharingOf(change) !== undefined))
  return changesSources || await findProposalConflict(database, content) !== null
}

/** The changes that one pending write would make for the readers of each tenant. */
export class Effect {
  /** Counts the changes that can have altered the effect on any tenant. */
  version = 0
  readonly write: PendingWrite
  /** The ids of the top-level tenants of the write. */
  readonly tops: ReadonlySet<number>
  /** The names of the collections to which the write puts a sealed value. */
  readonly sealed: ReadonlySet<string>
  readonly #database: Database
  readonly #content: ProposalContent
  /** Valid until the next change that can alter the effect. */
  #canHideWrite: Promise<boolean> | undefined
  /** Valid for these settings, until the next change that can alter the effect. */
  #protections: { settings: unknown, list: Protection[] } | undefined
  /** The revision at which this object was created. */
  readonly #createdAt: number
  /** By tenant id: the last revision that can have changed the effect on it and its descendants. */
  readonly #changedAt = new Map<number, number>()
  /** By tenant id and `inherit`. A reach is valid while `changedAt` of its tenant is the same. */
  readonly #reaches = new Map<string, { changedAt: number, reach: Promise<Reach> }>()

  constructor (database: Database, content: ProposalContent) {
    this.#database = database
    this.#content = content
    this.#createdAt = database.revision
    this.write = new PendingWrite(content)
    this.sealed = sealedCollectionsOf(content.changes)
    const topNames = this.tenants.map((name) => name.split('/', 1)[0]!)
    this.tops = new Set(topNames.flatMap((name) => database.catalog.tenantByName(name)?.id ?? []))
  }

  /** The names of the tenants whose collections the write changes, and of those that it deletes. */
  get tenants (): string[] {
    return [...this.write.tenants.keys(), ...this.write.deletedTenants]
  }

  /** Returns true if the write changes a tenant or one of its ancestors. */
  canReach (tenant: number): boolean {
    const { catalog } = this.#database
    const node = catalog.tenantById(tenant)
    if (node === null) return false
    if (this.write.deletedTenants.has(node.name)) return true
    return node.path.some((id) => this.write.tenants.has(catalog.tenantById(id)!.name))
  }

  /**
   * Returns the last revision that can have changed the effect on a tenant.
   *
   * @param path the ids from the top level down to the tenant
   */
  changedAt (path: readonly number[]): number {
    let last = this.#createdAt
    for (const id of path) last = Math.max(last, this.#changedAt.get(id) ?? 0)
    return last
  }

  /** @param keepsSealed without it, `sealed` of the result can be incomplete */
  reachOf (reader: TenantNode, inherit: boolean, keepsSealed = false): Promise<Reach> {
    const needsSealed = keepsSealed && this.sealed.size + this.write.reshared.size > 0
    const key = `${reader.id} ${inherit} ${needsSealed}`
    const changedAt = this.changedAt(reader.path)
    const known = this.#reaches.get(key)
    if (known?.changedAt === changedAt) return known.reach

    const reach = this.#readReach(reader, inherit, needsSealed)
    // The next call repeats a failed read.
    reach.catch(() => this.#reaches.delete(key))
    this.#reaches.set(key, { changedAt, reach })
    return reach
  }

  /** Like the function with this name, but reads once for all readers. */
  canHideWrite (): Promise<boolean> {
    this.#canHideWrite ??= canHideWrite(this.#database, this.#content).catch((error: unknown) => {
      // The next call repeats a failed read.
      this.#canHideWrite = undefined
      throw error
    })
    return this.#canHideWrite
  }

  /** Returns the protections with stages that the write reaches. */
  async protections (): Promise<Protection[]> {
    const { settings, catalog } = this.#database
    if (this.#protections?.settings === settings) return this.#protections.list
    const names = (settings.protections ?? []).map((each) => asOfNow(catalog, each).tenant)
    if (!areRelated(names, this.tenants)) return []
    const { version } = this
    const then = this.#content.changes.map((change) => operationOf(change, undefined))
    const { protections: list } = await this.#database.reachOf({ then })
    // A write that a quota refuses for the moment reaches nothing.
    if (list.length > 0 && version === this.version) this.#protections = { settings, list }
    return list
  }

  /** Notes a committed change. Returns true if it can alter the effect. */
  learn (change: StoredChange): boolean {
    if (!this.#dependsOn(change)) return false
    this.#changedAt.set(change.scope.tenants.at(-1)!, change.revision)
    this.#canHideWrite = undefined
    this.#protections = undefined
    this.version++
    return true
  }

  #dependsOn ({ scope: { type, key }, text }: StoredChange): boolean {
    // The change is about a whole tenant or collection.
    if (key === null) return type !== 'put'
    const { keys, reshared } = this.write
    if (keys.has(key)) return true
    // Most writes change no sharing, and then the text need not be parsed.
    return reshared.size > 0 && reshared.has(headOf(text).collection!)
  }

  async #readReach (reader: TenantNode, inherit: boolean, needsSealed: boolean): Promise<Reach> {
    const bytesMax = trialLimits.bytes
    // A write can reach thousands of tenants. If the differences cannot exceed the limit, the first
    // one of each collection is enough.
    const isSample = !needsSealed && this.#estimateBytes(reader) < bytesMax
    const differences = await readDifferences(
      this.#database, [this.write], reader, inherit, bytesMax, isSample)
    if (differences === null) return null
    const collections = new Set(differences.map(({ collection }) => collection))
    return { collections, sealed: sealedCollectionsOf(differences) }
  }

  /** Estimates the largest size that the differences of a reader can have. */
  #estimateBytes ({ path, name }: TenantNode): number {
    const { catalog, usage } = this.#database
    const { bytes, keys, reshared } = this.write
    // Each difference contains the name of the reader.
    let estimate = bytes + keys.size * name.length
    // A change of the sharing can show or hide each key of the collection in each ancestor.
    for (const tenant of path) {
      for (const collection of reshared) {
        const row = catalog.tenantById(tenant)?.collections.get(collection)
        if (row === undefined) continue
        const size = usage.collection(row.tenant, row.id)
        estimate += size.bytes + size.keys * (2 * overheadBytes + name.length)
      }
    }
    return estimate
  }
}

/** A deletion can uncover an inherited value. */
function sealedCollectionsOf (
  changes: Array<{ collection?: string | undefined, data?: string, inherited?: string }>
): Set<string> {
  const sealed = changes.filter(({ data, inherited }) => isSealed(data ?? inherited ?? ''))
  return new Set(sealed.map(({ collection }) => collection!))
}

/** Keeps the effects of the running rollouts up to date. */
export class Effects {
  /** Counts the changes that can have altered an effect. */
  version = 0
  readonly #database: Database
  /** By the id of the rollout. A promise stays here after it has resolved. */
  readonly #loading = new Map<number, Promise<Effect>>()
  /** The results of the promises in `#loading` that have resolved. */
  readonly #loaded = new Map<number, Effect>()

  constructor (database: Database) {
    this.#database = database
    database.onChanges((changes) => { if (this.#loading.size > 0) this.#learn(changes) })
    database.onRestore(() => {
      this.#loading.clear()
      this.#loaded.clear()
      this.version++
    })
  }

  /** Returns undefined unless `of` has resolved. */
  peek (rollout: number): Effect | undefined {
    return this.#loaded.get(rollout)
  }

  of (rollout: number): Promise<Effect> {
    const known = this.#loading.get(rollout)
    if (known !== undefined) return known

    const loading = readProposalContent(this.#database.store, rollout).then((content) => {
      const effect = new Effect(this.#database, content)
      // A restore during the read has made the result obsolete.
      if (this.#loading.get(rollout) === loading) this.#loaded.set(rollout, effect)
      return effect
    })
    // The next call repeats a failed read.
    loading.catch(() => this.#loading.delete(rollout))
    this.#loading.set(rollout, loading)
    return loading
  }

  #learn (changes: StoredChange[]): void {
    const changedTops = new Set(changes.map(({ scope }) => scope.tenants[0]))
    for (const [rollout, effect] of this.#loaded) {
      const record = this.#database.proposals.byId.get(rollout)
      if (record === undefined || !(isRolling(record) || isWithdrawing(record))) {
        this.#loading.delete(rollout)
        this.#loaded.delete(rollout)
        continue
      }
      // Most batches concern other tenants, and need no look at each change.
      const isConcerned = [...effect.tops].some((top) => changedTops.has(top))
      if (!isConcerned) continue
      for (const change of changes) {
        if (!effect.tops.has(change.scope.tenants[0]!)) continue
        if (effect.learn(change)) this.version++
      }
    }
  }
}
