import { bypassOf, reviewOf } from '../../../model/proposal-record.ts'
import { readCatalogHistory, rewind, type InverseStep } from '../../../storage/read/branch.ts'
import { firstRevisionOf } from '../../../storage/read/history-gaps.ts'
import { allChanges, readEach } from '../../../storage/read/history.ts'
import { readEffectiveValue, type CachedDatabase } from '../../../storage/read/inheritance.ts'
import { revisionBeforeWrite } from '../../../storage/read/place-history.ts'
import type { Catalog, CollectionRow } from '../../../storage/rows/catalog.ts'
import { headOf, lastOfWrite, type Change } from '../../../storage/rows/change.ts'
import { revisionOfKey } from '../../../storage/rows/keys.ts'
import { isSourceOf, sourcesOf } from '../../../storage/rows/sources.ts'
import { decodeTenantList, tenantListRange } from '../../../storage/rows/tenant-lists.ts'
import type { Access } from '../../auth/callers/caller.ts'
import { effectiveChange } from '../../feed/effective-change.ts'
import { entryOf, type HistoryEntry, type HistoryPage, type PageSize } from './history-page.ts'

export interface InheritedQuery extends PageSize {
  /** Name or id. */
  tenant: string
  collection: string | undefined
  /** The oldest revision to read. */
  first: number
  /** The newest revision to read. */
  last: number
  /** Maximum number of index rows and changes to read. */
  scanMax: number
  access: Access
}

/**
 * Reads the changes of ancestors that have reached a tenant, newest first (docs/decisions/0098). Returns null if the
 * tenant does not exist, or if the history knows of no collection that it has inherited.
 */
export async function readInheritedPage (database: CachedDatabase, query: InheritedQuery): Promise<HistoryPage | null> {
  const tenant = database.catalog.tenant(query.tenant)
  if (tenant === null || tenant.path.length === 1) return null
  const branch = { references: [String(tenant.id)] }
  const since = Math.max(tenant.id + 1, database.firstRevision)
  const { catalog, steps } = await readCatalogHistory(database, branch, since, { at: [] })
  const history = new InheritedHistory(database, query, { path: tenant.path, catalog, steps })
  return await history.read()
}

interface Branch {
  /** Tenant ids from the top level down to the tenant. */
  path: number[]
  catalog: Catalog
  /** Newest first. */
  steps: InverseStep[]
}

/** Reads one page. It moves its catalog back to the revision of each change. */
class InheritedHistory {
  readonly #database: CachedDatabase
  readonly #query: InheritedQuery
  readonly #path: number[]
  readonly #catalog: Catalog
  /** The steps that `#catalog` still contains, oldest first. */
  readonly #steps: InverseStep[]
  /** Has the id of each selected collection that the tenant inherited at some revision. */
  readonly #switches = new Map<number, Switch[]>()
  /** Ids of the tenants of these collections. */
  readonly #sharers = new Set<number>()
  /** The revision before the write of the current change. */
  #previous = Infinity

  constructor (database: CachedDatabase, query: InheritedQuery, { path, catalog, steps }: Branch) {
    this.#database = database
    this.#query = query
    this.#path = path
    this.#catalog = catalog
    this.#steps = steps.toReversed()
    for (const { row, switches } of sharingsOf({ path, catalog, steps }).values()) {
      if (row.name !== (query.collection ?? row.name)) continue
      this.#switches.set(row.id, switches)
      this.#sharers.add(row.tenant)
    }
  }

  async read (): Promise<HistoryPage | null> {
    if (this.#switches.size === 0) return null
    const { store } = this.#database
    const { first, last, limit, bytesMax, scanMax } = this.#query
    const created = this.#path.at(-1)!
    const low = Math.max(first, created + 1, this.#firstRevision())
    const changes: HistoryEntry[] = []
    let bytes = 0
    let scanned = 0
    // The list of a tenant includes its descendants.
    const top = this.#path.find((id) => this.#sharers.has(id))!
    const rows = low > last ? [] : store.scan('history', tenantListRange(top, low, last + 1), { reverse: true })
    for await (const row of rows) {
      const revisions = decodeTenantList(row)
        .filter(({ revision, collection }) => revision >= low && revision <= last && this.#switches.has(collection))
        .map(({ revision }) => revision)
      for await (const written of readEach(store, revisions.reverse())) {
        for (const change of written) {
          const isFull = changes.length === limit || bytes >= bytesMax
          if (isFull) return { changes, next: change.revision + 1, trimmed: false }
          const entry = await this.#entryOf(change)
          // The history can be trimmed during the read.
          if (change.revision < this.#firstRevision()) return { changes, next: null, trimmed: true }
          if (entry === null) continue
          changes.push(entry)
          bytes += entry.text.length
        }
      }
      scanned += 1 + revisions.length
      if (scanned >= scanMax) return { changes, next: Math.max(low, revisionOfKey(row.key)), trimmed: false }
    }
    return { changes, next: null, trimmed: this.#firstRevision() > Math.max(first, created + 1) }
  }

  #firstRevision (): number {
    const tenants = [...this.#sharers, this.#path.at(-1)!]
    const firsts = tenants.map((tenant) => firstRevisionOf(this.#database, { ...allChanges, tenant }))
    return Math.max(...firsts, (this.#database.indexedSince ?? 0) + 1)
  }

  /** Returns null if the change has not reached the tenant. */
  async #entryOf (change: Change): Promise<HistoryEntry | null> {
    const { revision, scope } = change
    if (revision <= this.#previous) this.#previous = await revisionBeforeWrite(this.#database, change)
    while ((this.#steps.at(-1)?.revision ?? 0) > revision) rewind(this.#catalog, [this.#steps.pop()!])
    const tenant = this.#catalog.tenantById(this.#path.at(-1)!)
    if (tenant === null) return null
    const switches = this.#switches.get(scope.collection) ?? []
    const head = headOf(change.text)
    const { timestamp, collection, tenant: from, writeEnd } = head
    if (scope.key === null) {
      const shared = switches.find((one) => one.revision === revision)?.shared
      if (shared === undefined) return null
      // For the tenant, the deletion of a shared collection is the end of its sharing.
      const fields = { revision, timestamp, type: 'collection-update', tenant: tenant.name, collection, from, writeEnd }
      return this.#withNotes(change, Buffer.from(JSON.stringify({ ...fields, ...bypassOf(head), data: { shared } })))
    }
    // Readers never saw the states inside a write, so its old or its new value was not shared with them.
    const isInWrite = (other: number): boolean => other > this.#previous && other <= lastOfWrite(change)
    const sources = sourcesOf(this.#catalog, tenant, collection!)
    const sourceSwitches = sources.flatMap((source) => this.#switches.get(source.collection.id) ?? [])
    if (isInWrite(tenant.id) || sourceSwitches.some((one) => isInWrite(one.revision))) return null
    if (!sources.some((source) => source.collection.id === scope.collection)) return null
    const moment = { path: this.#path, catalog: this.#catalog, revision }
    const effective = await effectiveChange(this.#database, moment, change)
    if (effective === null) return null
    const before = await readEffectiveValue(this.#database, sources, scope.key, revision - 1)
    return this.#withNotes(change, effective.text, before?.data)
  }

  /** Adds who has made a change and why. Tags and the source of a promotion can name other tenants. */
  #withNotes (change: Change, text: Buffer, before?: Buffer): HistoryEntry {
    const entry = entryOf({ revision: change.revision, text }, this.#previous, before)
    const head = headOf(change.text)
    const { author, root, actor, message, tags, promotedFrom } = head
    const restricted = this.#query.access.seesChange(change) && { tags, promotedFrom }
    // `text` already has these.
    const { emergency, skippedBy, skippedStages, ...review } = reviewOf(head)
    const notes = JSON.stringify({ author, root, actor, ...review, message, ...restricted })
    return notes === '{}' ? entry : { ...entry, text: `${entry.text.slice(0, -1)},${notes.slice(1)}` }
  }
}

/** The start or the end of the sharing of a collection. */
interface Switch {
  revision: number
  shared: boolean
}

interface Sharing {
  row: CollectionRow
  /** Newest first. */
  switches: Switch[]
}

/** Returns the collections of the ancestors that the tenant inherited at some revision, by id. */
function sharingsOf ({ path, catalog, steps }: Branch): Map<number, Sharing> {
  const ancestors = path.slice(0, -1)
  const sharings = new Map<number, Sharing>()
  const reader = catalog.tenantById(path.at(-1)!)
  for (const row of ancestors.flatMap((id) => [...catalog.tenantById(id)?.collections.values() ?? []])) {
    if (isSourceOf(catalog, reader, row)) sharings.set(row.id, { row, switches: [] })
  }
  const sharedIds = new Set(sharings.keys())
  for (const { revision, mutations } of steps) {
    for (const { kind, row } of mutations) {
      if (kind !== 'collection' || row === null || !ancestors.includes(row.tenant)) continue
      const sharedAfter = sharedIds.has(row.id)
      if (sharedAfter === isSourceOf(catalog, reader, row)) continue
      if (sharedAfter) sharedIds.delete(row.id)
      else sharedIds.add(row.id)
      if (!sharings.has(row.id)) sharings.set(row.id, { row, switches: [] })
      sharings.get(row.id)!.switches.push({ revision, shared: sharedAfter })
    }
  }
  return sharings
}
