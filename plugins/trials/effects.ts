import { isRolling, type ProposalContent } from '../../model/proposal-record.ts'
import { trialLimits } from '../../model/trial.ts'
import type { Database } from '../../storage/database/database.ts'
import { overheadBytes, PendingWrite, readDifferences } from '../../storage/plan/pending-write.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import type { TenantNode } from '../../storage/rows/catalog.ts'
import { headOf, type StoredChange } from '../../storage/rows/change.ts'

/** The names of the collections in which a reader gets a change. Null if the changes are too large for a trial. */
export type Reach = ReadonlySet<string> | null

/** The changes that one pending write would make for the readers of each tenant. */
export class Effect {
  readonly write: PendingWrite
  /** The ids of the top-level tenants of the write. */
  readonly tops: ReadonlySet<number>
  readonly #database: Database
  readonly #createdAt: number
  /** By the id of a tenant: the last revision that can have changed the effect on it and its descendants. */
  readonly #changedAt = new Map<number, number>()
  readonly #reaches = new Map<string, { changedAt: number, reach: Promise<Reach> }>()

  constructor (database: Database, content: ProposalContent) {
    this.#database = database
    this.#createdAt = database.revision
    this.write = new PendingWrite(content)
    this.tops = new Set(this.tenants.flatMap((name) => database.catalog.tenantByName(name.split('/', 1)[0]!)?.id ?? []))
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

  changedAt (path: readonly number[]): number {
    return path.reduce((last, id) => Math.max(last, this.#changedAt.get(id) ?? 0), this.#createdAt)
  }

  reachOf (reader: TenantNode, inherit: boolean): Promise<Reach> {
    const [key, changedAt] = [`${reader.id} ${inherit}`, this.changedAt(reader.path)]
    const known = this.#reaches.get(key)
    if (known?.changedAt === changedAt) return known.reach
    // A write can reach thousands of tenants.
    const isSmall = this.#estimateBytes(reader) < trialLimits.bytes
    const reach = readDifferences(this.#database, [this.write], reader, inherit, trialLimits.bytes, isSmall)
      .then((differences) => differences && new Set(differences.map(({ collection }) => collection)))
    reach.catch(() => this.#reaches.delete(key))
    this.#reaches.set(key, { changedAt, reach })
    return reach
  }

  #estimateBytes ({ path, name }: TenantNode): number {
    const { catalog, usage } = this.#database
    const { bytes, keys, reshared } = this.write
    const rows = path.flatMap((id) => (
      [...reshared].flatMap((each) => catalog.tenantById(id)?.collections.get(each) ?? [])))
    const sizes = rows.map(({ tenant, id }) => usage.collection(tenant, id))
    const sharedBytes = sizes.reduce((sum, size) => sum + size.bytes + size.keys * (2 * overheadBytes + name.length), 0)
    return bytes + keys.size * name.length + sharedBytes
  }

  /** Returns true if a committed change can alter the effect. */
  learn ({ revision, scope: { type, tenants, key }, text }: StoredChange): boolean {
    const { keys, reshared } = this.write
    const matters = key === null ? type !== 'put' : keys.has(key) || (reshared.size > 0 && reshared.has(headOf(text).collection!))
    if (matters) this.#changedAt.set(tenants.at(-1)!, revision)
    return matters
  }
}

/** Keeps the effects of the running rollouts up to date. */
export class Effects {
  /** Counts the changes that can have altered an effect. */
  version = 0
  readonly #database: Database
  readonly #loading = new Map<number, Promise<Effect>>()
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
    if (!this.#loading.has(rollout)) {
      const loading = readProposalContent(this.#database.store, rollout).then((content) => {
        const effect = new Effect(this.#database, content)
        if (this.#loading.get(rollout) === loading) this.#loaded.set(rollout, effect)
        return effect
      })
      loading.catch(() => this.#loading.delete(rollout))
      this.#loading.set(rollout, loading)
    }
    return this.#loading.get(rollout)!
  }

  #learn (changes: StoredChange[]): void {
    const tops = new Set(changes.map(({ scope }) => scope.tenants[0]))
    for (const [rollout, effect] of this.#loaded) {
      const record = this.#database.proposals.active.get(rollout)
      if (record === undefined || !isRolling(record)) {
        this.#loading.delete(rollout)
        this.#loaded.delete(rollout)
      } else if ([...effect.tops].some((top) => tops.has(top))) {
        const own = changes.filter(({ scope }) => effect.tops.has(scope.tenants[0]!))
        for (const change of own) if (effect.learn(change)) this.version++
      }
    }
  }
}
