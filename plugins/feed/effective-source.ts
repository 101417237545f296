import { Problem } from '../../model/problem.ts'
import { firstRevisionOf } from '../../storage/read/history-gaps.ts'
import { allChanges, matches, readHistory, readTenantFeed, type Filter, type Page } from '../../storage/read/history.ts'
import type { CachedDatabase } from '../../storage/read/inheritance.ts'
import { copyLineage, readLineage, type Lineage } from '../../storage/read/lineage.ts'
import { writeEndOf, writeStartOf } from '../../storage/read/write-bounds.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { headOf, type Change } from '../../storage/rows/change.ts'
import { isSourceOf, sourcesOf } from '../../storage/rows/sources.ts'
import { effectiveChange } from './effective-change.ts'
import { inheritanceChanges } from './inheritance-change.ts'
import { JointSlices } from './joint-slices.ts'
import { readTail, type ReadLimits, type Source } from './source.ts'
import type { Tail } from './tail.ts'

export interface EffectiveQuery extends Pick<Filter, 'key' | 'tags' | 'author'> {
  /** Tenant ids from the top level down to the reader's tenant. */
  path: number[]
  /** The name or id of the tenant in the request, for errors. */
  reference: string
  /** Name of the collection, or null for all collections. */
  collection: string | null
  /** Up to this revision, the feed has only the collections and values that were effective at this revision. */
  startedAt: number
}

/** Maps the id of each collection that the tenant inherits to the id of its tenant. */
type Inherited = Map<number, number>

interface Size {
  limit: number
  bytesMax: number
}

/** Number of changes whose values are read together. Values can be large. */
const changesPerStep = 32

/** One write to a parent starts a read for each of its descendants. */
const slices = new JointSlices()

/** The running reads of each node. All readers of a tenant need the same page at the same time. */
const runningReads = new WeakMap<Tail, Map<string, Promise<Page>>>()

/**
 * The changes to the effective values of one tenant. They are derived from the changes of the tenant and its ancestors
 * when they are read, so a write does no work for descendants (docs/decisions/0098).
 */
export class EffectiveSource implements Source {
  readonly selection: string
  readonly path: readonly number[]
  readonly isDerived = true
  readonly #database: CachedDatabase
  readonly #tail: Tail
  readonly #query: EffectiveQuery
  readonly #limits: ReadLimits
  readonly #tenant: number
  /** The part of the selection that does not depend on the start of the reader. */
  readonly #filter: string
  /** The lineage since `Tail.catalogRevision`. */
  #newest: { version: string, catalog: Catalog, inherited: Inherited } | null = null

  constructor (database: CachedDatabase, tail: Tail, query: EffectiveQuery, limits: ReadLimits) {
    this.#database = database
    this.#tail = tail
    this.#query = query
    this.#limits = limits
    this.path = query.path
    this.#tenant = query.path.at(-1)!
    const { collection, key, tags, author } = query
    this.#filter = JSON.stringify([this.#tenant, collection, key, tags, author, limits.pageScanMax])
    this.selection = `effective ${query.startedAt} ${this.#filter}`
    if (!runningReads.has(tail)) runningReads.set(tail, new Map())
  }

  firstRevision (): number {
    return this.#query.startedAt > 0 ? 1 : this.#firstRevisionOf(this.#tenant)
  }

  readonly matches = ({ revision, scope }: Change): boolean => {
    const { path, startedAt } = this.#query
    const tenant = scope.tenants.at(-1) ?? 0
    if (revision <= startedAt || tenant === this.#tenant) return true
    if (!path.includes(tenant)) return false
    return revision <= this.#tail.catalogRevision || this.#newestLineage().inherited.has(scope.collection)
  }

  deletedProblem (): Problem | null {
    const { catalog, revision } = this.#database
    const { reference, collection } = this.#query
    if (this.#tail.lastRevision !== revision) return null
    const node = catalog.tenantById(this.#tenant)
    if (node === null) return new Problem('TENANT_NOT_FOUND', { tenant: reference })
    if (collection === null || sourcesOf(catalog, node, collection).length > 0) return null
    return new Problem('COLLECTION_NOT_FOUND', { tenant: node.name, collection })
  }

  assertNoGap (since: number, inherited: Inherited = new Map()): void {
    const tenants = new Set([this.#tenant, ...inherited.values()])
    const firstRevision = Math.max(...[...tenants].map((tenant) => this.#firstRevisionOf(tenant)))
    if (Math.max(since, this.#query.startedAt) + 1 < firstRevision) throw new Problem('HISTORY_GONE', { firstRevision })
  }

  /**
   * Other readers can get the same object, so the caller must not change the page.
   *
   * @throws Problem HISTORY_GONE, INHERITANCE_CHANGED
   */
  read (since: number, limit: number, bytesMax = this.#limits.pageBytesMax): Promise<Page> {
    const { lastRevision, restarts } = this.#tail
    // `startedAt` has no effect on a reader that has passed it.
    const base = Math.max(since, this.#query.startedAt)
    const id = `${since} ${base} ${lastRevision} ${restarts} ${limit} ${bytesMax} ${this.#filter}`
    const running = runningReads.get(this.#tail)!
    let page = running.get(id)
    if (page === undefined) {
      page = this.#read(since, limit, bytesMax).finally(() => running.delete(id))
      running.set(id, page)
    }
    return page
  }

  async #read (since: number, limit: number, bytesMax: number): Promise<Page> {
    const { collection, startedAt } = this.#query
    while (slices.isOver) await slices.next()
    const { lastRevision } = this.#tail
    const base = Math.max(since, startedAt)
    if (base > lastRevision) throw new Problem('REVISION_AHEAD', { since: base, revision: lastRevision })
    this.assertNoGap(since)
    const lineage = await this.#lineageBefore(base + 1)
    this.assertNoGap(since)
    const { changed, created } = inheritanceChanges(lineage, this.#tenant, collection)
    if (changed !== null && (changed <= since || since < startedAt)) throw await this.#changedProblem(changed)
    const inherited = lineage.catalog === this.#newest?.catalog
      ? this.#newest.inherited
      : this.#inheritedIn(lineage.catalog)
    // The newest lineage has no steps, so this never changes its map.
    for (const { id, tenant } of created) inherited.set(id, tenant)
    const size = { limit, bytesMax }
    while (slices.isOver) await slices.next()
    let written = since < startedAt
      ? await this.#readState(since, inherited, size)
      : await this.#readChanges(since, Math.min(lastRevision, (changed ?? Infinity) - 1), inherited, size)
    // The page ends before the whole write, because its other changes belong to the new inheritance.
    const end = changed === null ? -1 : written.changes.findIndex(({ text }) => (headOf(text).writeEnd ?? 0) >= changed)
    const first = written.changes[end]
    if (first !== undefined) written = { changes: written.changes.slice(0, end), lastRevision: first.revision - 1 }
    const page = await this.#derive(written, lineage, size)
    // The history may have been trimmed during the read.
    this.assertNoGap(since, inherited)
    const isAtChange = changed !== null && (first !== undefined || page.lastRevision === changed - 1)
    if (isAtChange && page.changes.length === 0) throw await this.#changedProblem(changed)
    // The state lacks the keys that were written again during the read.
    return { ...page, atEnd: since >= startedAt && page.lastRevision >= lastRevision }
  }

  async #changedProblem (revision: number): Promise<Problem> {
    return new Problem('INHERITANCE_CHANGED', { revision: await writeEndOf(this.#database.store, revision) })
  }

  #firstRevisionOf (tenant: number): number {
    return firstRevisionOf(this.#database, { ...allChanges, tenant })
  }

  /** Returns the lineage before the write that contains a revision. */
  async #lineageBefore (revision: number): Promise<Lineage> {
    if (revision > this.#tail.catalogRevision) return { catalog: this.#newestLineage().catalog, steps: [] }
    return await readLineage(this.#database, this.#query.path, await writeStartOf(this.#database.store, revision) - 1)
  }

  #newestLineage (): { catalog: Catalog, inherited: Inherited } {
    const version = `${this.#tail.restarts} ${this.#tail.catalogRevision}`
    if (this.#newest?.version !== version) {
      const catalog = copyLineage(this.#database.catalog, this.#query.path)
      this.#newest = { version, catalog, inherited: this.#inheritedIn(catalog) }
    }
    return this.#newest
  }

  #inheritedIn (catalog: Catalog): Inherited {
    const { path, collection } = this.#query
    const inherited: Inherited = new Map()
    const reader = catalog.tenantById(this.#tenant)
    if (reader === null) return inherited
    for (const ancestor of path.slice(0, -1)) {
      for (const row of catalog.tenantById(ancestor)!.collections.values()) {
        if (row.name === (collection ?? row.name) && isSourceOf(catalog, reader, row)) inherited.set(row.id, ancestor)
      }
    }
    return inherited
  }

  /** Reads the creation of each collection and the newest put of each key, up to `startedAt`. */
  async #readState (since: number, inherited: Inherited, size: Size): Promise<Page> {
    const isVisible = ({ scope: { type, tenants, collection, key } }: Change): boolean => (
      (type === 'collection-create' || (type === 'put' && key !== null)) && (tenants.at(-1) === this.#tenant || inherited.has(collection)))
    const filter = { ...allChanges, isVisible }
    const query = { ...size, since, until: this.#query.startedAt, scanMax: this.#limits.pageScanMax, filter }
    const tenants = new Set([this.#tenant, ...inherited.values()])
    const pages = await Promise.all([...tenants].map((tenant) => readTenantFeed(this.#database, tenant, query)))
    const lastRevision = Math.min(...pages.map((page) => page.lastRevision))
    const changes = pages.flatMap((page) => page.changes).filter(({ revision }) => revision <= lastRevision)
    return { changes: changes.sort((a, b) => a.revision - b.revision), lastRevision }
  }

  /** Reads the changes of the tenant, and the changes to the keys that it inherits. */
  #readChanges (since: number, until: number, inherited: Inherited, size: Size): Promise<Page> {
    const { collection, key, tags, author } = this.#query
    const own = { ...allChanges, tags, author }
    const inheritsKeys = tags.length === 0 && author === null
    const isVisible = (change: Change): boolean => {
      const { scope } = change
      if (key !== null && scope.key !== key && (scope.type === 'put' || scope.type === 'delete')) return false
      const isOwn = scope.tenants.at(-1) === this.#tenant
      const isInheritable = scope.key !== null || scope.type === 'collection-create'
      if (!isOwn) return inheritsKeys && isInheritable && inherited.has(scope.collection)
      if (!matches(own, change)) return false
      return collection === null || scope.type.startsWith('tenant-') || headOf(change.text).collection === collection
    }
    const { pageScanMax } = this.#limits
    if (this.#tail.covers(since)) {
      return readTail(this.#tail, since, size.limit, { pageScanMax, pageBytesMax: size.bytesMax }, isVisible, until)
    }
    // The list of a tenant includes its descendants.
    const sharers = new Set(inherited.values())
    const top = this.#query.path.find((id) => sharers.has(id)) ?? this.#tenant
    return readHistory(this.#database.store, {
      ...size,
      since,
      until,
      filter: { ...allChanges, tenant: top, descendants: true, isVisible },
      isListed: (listed) => listed.tenant === this.#tenant || inherited.has(listed.collection),
      scanMax: pageScanMax,
      isIndexed: this.#database.indexedSince !== null,
    })
  }

  /** Converts the changes of a page. A deletion can become a large put, so the page can end earlier. */
  async #derive (
    { changes: written, lastRevision }: Page, { catalog, steps }: Lineage, { limit, bytesMax }: Size
  ): Promise<Page> {
    const { path, startedAt } = this.#query
    const changes: Change[] = []
    let [bytes, step] = [0, 0]
    for (let at = 0; at < written.length; at += changesPerStep) {
      while (slices.isOver) await slices.next()
      const derived = await Promise.all(written.slice(at, at + changesPerStep).map((change) => {
        const revision = Math.max(change.revision, startedAt)
        for (; step < steps.length && steps[step]!.revision <= revision; step++) {
          for (const mutation of steps[step]!.mutations) catalog.mutate(mutation)
        }
        return effectiveChange(this.#database, { path, catalog, revision }, change)
      }))
      for (const change of derived) {
        if (change === null) continue
        if (changes.length === limit || bytes >= bytesMax) return { changes, lastRevision: changes.at(-1)!.revision }
        changes.push(change)
        bytes += change.bytes
      }
    }
    return { changes, lastRevision }
  }
}
