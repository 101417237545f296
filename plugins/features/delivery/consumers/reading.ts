import { decodeCollectionUpdate } from '../../../../model/collection-update.ts'
import type { ConsumerReport } from '../../../../model/consumer.ts'
import { Problem } from '../../../../model/problem.ts'
import type { StoredValue } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { allChanges, readChange, type Page } from '../../../../storage/read/history.ts'
import { readNewestEffectiveValue, sourcesOf } from '../../../../storage/read/inheritance.ts'
import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import { dataOf, headOf, lastOfWrite, timestampOf, type Change } from '../../../../storage/rows/change.ts'
import { EffectiveSource } from '../../../feed/effective-source.ts'
import { historySource, type ReadLimits, type Source } from '../../../feed/source.ts'
import type { Tail } from '../../../feed/tail.ts'
import type { ReadBudget } from './read-budget.ts'

export interface ReadingContext {
  database: Database
  tail: Tail
  limits: ReadLimits
  budget: ReadBudget
}

/** A change that a consumer must apply. */
export interface Pending {
  revision: number
  /** Milliseconds since 1970. */
  timestamp: number
}

export type Selection = Pick<ConsumerReport, 'inherit' | 'collections'>

const writesMax = 1000

const wholeFeed = { key: null, tags: [], author: null, startedAt: 0 }

/** The data that a consumer reads: some collections of a tenant, with or without inherited values. */
export class Reading {
  readonly #database: Database
  readonly #tenant: TenantNode
  readonly #selection: Selection
  readonly #source: Source
  /** The changes of the tenant and its ancestors, as they were written. */
  readonly #lineage: Source
  readonly #budget: ReadBudget

  constructor ({ database, tail, limits, budget }: ReadingContext, tenant: TenantNode, selection: Selection) {
    const { inherit, collections } = selection
    // The sharing of another collection would interrupt the feed of the whole tenant.
    const collection = collections?.length === 1 ? collections[0]! : null
    const query = { ...wholeFeed, collection, path: tenant.path, reference: tenant.name }
    this.#database = database
    this.#budget = budget
    this.#tenant = tenant
    this.#selection = selection
    const isVisible = ({ scope }: Change): boolean => tenant.path.includes(scope.tenants.at(-1)!)
    const filter = { ...allChanges, tenant: tenant.path[0]!, descendants: true, isVisible }
    this.#lineage = historySource(database, tail, filter, () => null, limits)
    this.#source = inherit
      ? new EffectiveSource(database, tail, query, limits)
      : historySource(database, tail, { ...allChanges, tenant: tenant.id }, () => null, limits)
  }

  /**
   * Returns the changes after `since`, up to `until`, that concern the consumer. Returns null if they are unknown,
   * because the history was trimmed, the inheritance has changed, or the budget is used up.
   */
  async page (since: number, until: number, limit: number, source = this.#source): Promise<Page | null> {
    if (!this.#budget.startPage()) return null
    try {
      const { changes, lastRevision } = await source.read(since, Math.min(limit, until - since))
      this.#budget.count(changes)
      const isWanted = (change: Change): boolean => source === this.#lineage || this.#concerns(change)
      return { changes: changes.filter((change) => change.revision <= until && isWanted(change)), lastRevision }
    } catch (error) {
      if (error instanceof Problem && error.code !== 'STORAGE_FAILED') return null
      throw error
    }
  }

  /** Like `page`, for a whole range. Yields null as the last item if further changes are unknown. */
  async * changes (since: number, until: number, pageLimit: number): AsyncGenerator<Change | null> {
    for (let position = since; position < until;) {
      const page = await this.page(position, until, pageLimit)
      if (page === null) return yield null
      yield * page.changes
      position = page.lastRevision
    }
  }

  /**
   * Returns the last change of each of the newest writes after `since` that concern the consumer, as far as the history
   * and the budget reach. A switch of sharing is such a write.
   */
  async lastWrites (since: number): Promise<Pending[]> {
    const { revision: until, firstRevision, store } = this.#database
    const writes = new Map<number, Pending>()
    function add (change: Change): void {
      writes.set(lastOfWrite(change), { revision: change.revision, timestamp: timestampOf(change) })
    }
    let position = Math.max(since, this.#tenant.id, firstRevision - 1)
    while (position < until && this.#budget.startPage()) {
      try {
        const { changes, lastRevision } = await this.#source.read(position, writesMax)
        this.#budget.count(changes)
        for (const change of changes) if (this.#concerns(change)) add(change)
        if (lastRevision <= position) break
        position = lastRevision
      } catch (error) {
        if (!(error instanceof Problem) || error.code === 'STORAGE_FAILED') throw error
        const { revision = 0, firstRevision = 0 } = error.params as { revision?: number, firstRevision?: number }
        const next = error.code === 'INHERITANCE_CHANGED' ? revision : firstRevision - 1
        if (next <= position) break
        const change = error.code === 'INHERITANCE_CHANGED' ? await readChange(store, next) : null
        if (change !== null) add(change)
        position = next
      }
    }
    return [...writes.values()].slice(-writesMax)
  }

  /**
   * Returns true if a write has switched sharing, and no later one has taken back one of its changes. `page` cannot
   * read such a write.
   */
  async isSharingIntact (since: number, until: number, limit: number): Promise<boolean> {
    const page = await this.page(since, until, limit, this.#lineage)
    if (page === null || page.lastRevision < until) return false
    let hasSwitched = false
    for (const { scope: { type, tenants }, text } of page.changes) {
      const { collection = '', key } = headOf(text)
      const update = type === 'collection-update' ? decodeCollectionUpdate(dataOf(text)!) : undefined
      if (update !== undefined && 'shared' in update) {
        const row = this.#database.catalog.tenantById(tenants.at(-1)!)?.collections.get(collection)
        if ((row?.shared === true) !== update.shared) return false
        hasSwitched = true
      } else if (key !== undefined) {
        const revision = (await this.value(collection, key))?.revision ?? (type === 'put' ? Infinity : 0)
        if (revision > until) return false
      }
    }
    return hasSwitched
  }

  /** Returns the value that the consumer reads when it is current. */
  value (collection: string, key: string): Promise<StoredValue | null> {
    const sources = sourcesOf(this.#database.catalog, this.#tenant, collection)
      .filter(({ tenant }) => this.#selection.inherit || tenant.id === this.#tenant.id)
    return readNewestEffectiveValue(this.#database, sources, key)
  }

  /** Events and changes of schemas do not change the values of a consumer. */
  #concerns ({ scope: { type, key }, text }: Change): boolean {
    if (key === null && type !== 'collection-delete') return false
    return this.#selection.collections?.includes(headOf(text).collection!) ?? true
  }
}
