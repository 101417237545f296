/* Finds what a mark cannot list: further keys and temporary values. See docs/internals/marks.md. */
import { keyOf } from '../../../formats/mark/item.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import { isWithin } from '../../../model/names.ts'
import type { CollectionRow, TenantNode } from '../../rows/catalog.ts'
import { keysRange, valueKeyName } from '../../rows/keys.ts'
import { sourcesOf } from '../../rows/sources.ts'
import type { View } from '../../rows/store.ts'
import type { UsageCounters } from '../../rows/usage-counters.ts'
import { decodeValue, isLive } from '../../rows/value.ts'
import type { CachedDatabase } from '../inheritance.ts'
import { readValue } from '../values.ts'

export interface TenantSummary {
  tenant: string
  inGit: boolean
  addedCount: number
  temporaryCount: number
  rollingCount: number
  otherCollections: string[]
}

/** A key that counts as added or temporary. */
export interface CountedKey {
  tenant: string
  collection: string
  key: string
  temporary: boolean
}

export interface CountedDatabase extends CachedDatabase {
  readonly usage: Pick<UsageCounters, 'collection'>
}

/** The result of the comparison with the marks. */
export interface Marked {
  /** The results of `keyOf` for the items that a mark names. */
  ids: ReadonlySet<string>
  /** By tenant. */
  rollingCounts: ReadonlyMap<string, number>
}

export const countedKeysMax = 100

const readBytesMax = 64 * 1024 * 1024

/** The least that a row counts, and what a tenant or a collection counts. */
const [rowBytesMin, containerBytes] = [512, 4096]

export class TenantSummaries {
  /** The first keys that `read` has counted. */
  readonly keys: CountedKey[] = []
  readonly #database: CountedDatabase
  readonly #view: View
  readonly #marked: Marked
  readonly #slices = new Slices()
  #readBytes = 0

  /** @param view must be older than the marks, or the keys of a later job would look added */
  constructor (database: CountedDatabase, view: View, marked: Marked) {
    this.#database = database
    this.#view = view
    this.#marked = marked
  }

  get isComplete (): boolean {
    return this.#readBytes <= readBytesMax
  }

  /** Returns the ancestors whose defaults differ, then the tenant and its descendants. */
  async read (
    tenant: TenantNode, { descendants, inherit }: { descendants: boolean, inherit: boolean }
  ): Promise<TenantSummary[]> {
    const { catalog } = this.#database
    const top = tenant.name
    const ancestors = inherit ? tenant.path.slice(0, -1).map((id) => catalog.tenantById(id)) : []
    const own = descendants ? catalog.unsortedTenants(tenant) : [tenant]
    const summaries: TenantSummary[] = []
    for (const node of [...ancestors, ...own]) {
      if (!await this.#spend(containerBytes)) break
      // A tenant can get a hidden name during the request.
      if (node === null || !(isWithin(node.name, top) || isWithin(top, node.name))) continue
      const isOwn = isWithin(node.name, top)
      const summary = await this.#summarize(node, isOwn ? node : tenant)
      const { addedCount, temporaryCount, rollingCount } = summary
      if (isOwn || addedCount + temporaryCount + rollingCount > 0) summaries.push(summary)
    }
    return summaries
  }

  /** Counts only the keys that reach `reader`, which is the tenant itself or a descendant. */
  async #summarize (node: TenantNode, reader: TenantNode): Promise<TenantSummary> {
    const { catalog, usage } = this.#database
    const { ids, rollingCounts } = this.#marked
    const tenant = node.name
    const summary: TenantSummary = {
      tenant,
      inGit: node !== reader || ids.has(keyOf({ tenant })),
      addedCount: 0,
      temporaryCount: 0,
      rollingCount: rollingCounts.get(tenant) ?? 0,
      otherCollections: [],
    }
    for (const row of [...node.collections.values()]) {
      if (this.#slices.isOver) await this.#slices.next()
      const sources = sourcesOf(catalog, reader, row.name).map(({ collection }) => collection)
      const at = sources.findIndex(({ id }) => id === row.id)
      if (at === -1) continue
      if (!await this.#spend(containerBytes)) break
      if (ids.has(keyOf({ tenant, collection: row.name }))) {
        await this.#countKeys(summary, row, sources.slice(0, at))
      } else if (node === reader && usage.collection(row.tenant, row.id).keys > 0) {
        summary.otherCollections.push(row.name)
      }
    }
    return summary
  }

  /** @param nearer the collections whose keys override those of `row` */
  async #countKeys (
    summary: TenantSummary, row: CollectionRow, nearer: CollectionRow[]
  ): Promise<void> {
    const range = keysRange(row.tenant, row.id, '', null)
    for await (const stored of this.#view.scan('entries', range)) {
      if (!await this.#spend(Math.max(stored.value.length, rowBytesMin))) return
      if (!isLive(stored.value)) continue
      const { key, ttlSeconds, lease } = decodeValue(valueKeyName(stored.key), stored.value)
      const isTemporary = ttlSeconds !== undefined || lease !== undefined
      const name = { tenant: summary.tenant, collection: row.name, key }
      if (!isTemporary && this.#marked.ids.has(keyOf(name))) continue
      if (await this.#isInAny(nearer, key)) continue
      summary[isTemporary ? 'temporaryCount' : 'addedCount']++
      if (this.keys.length < countedKeysMax) this.keys.push({ ...name, temporary: isTemporary })
    }
  }

  async #isInAny (collections: CollectionRow[], key: string): Promise<boolean> {
    for (const { tenant, id } of collections) {
      const value = await readValue(this.#database.cache, tenant, id, key)
      this.#readBytes += Math.max(value?.data.length ?? 0, rowBytesMin)
      if (value !== null) return true
    }
    return false
  }

  /** Returns false if the search must end. */
  async #spend (bytes: number): Promise<boolean> {
    if (this.#slices.isOver) await this.#slices.next()
    this.#readBytes += bytes
    return this.isComplete
  }
}
