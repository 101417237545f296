import type { CollectionIds } from '../../model/types.ts'
import { decodeChange } from '../rows/change.ts'
import { changeKey } from '../rows/keys.ts'
import type { View } from '../rows/store.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'

/** Limits of the search. Beyond them, a scan of the collection is likely to be cheaper. */
const listRowsMax = 20_000
const changesMax = 20_000
const bytesMax = 64 * 1024 * 1024

/** Number of changes to load together. Values can be large. */
const changesPerRead = 64

type Reader = Pick<View, 'get' | 'scanChunks'>

/**
 * Finds the keys that were written between two revisions, without reading the other keys. The caller must check that
 * the history has all changes of these keys (docs/decisions/0067).
 */
export class ChangedKeys {
  readonly #store: Reader
  readonly #since: number
  readonly #until: number
  /** The revisions of each collection, by the tenant whose list was read. Null if the list is too long. */
  readonly #lists = new Map<number, Map<number, number[]> | null>()

  /** Finds the changes after `since`, up to and including `until`. */
  constructor (store: Reader, since: number, until: number) {
    this.#store = store
    this.#since = since
    this.#until = until
  }

  /**
   * Returns the keys that were put or deleted in any of the collections, ordered by their UTF-8 bytes.
   *
   * @param top id of a tenant. Its list is read once, and also covers the collections of its descendants.
   * @param collections belong to `top`, its descendants or its ancestors
   * @returns null if there are too many changes
   */
  async find (top: number, collections: readonly CollectionIds[]): Promise<string[] | null> {
    const keys = new Set<string>()
    let bytes = 0
    for (const { tenant, collection } of collections) {
      // Ancestors have smaller ids.
      const list = await this.#listOf(Math.min(top, tenant))
      const revisions = list?.get(collection) ?? []
      if (list === null || revisions.length > changesMax) return null
      for (let at = 0; at < revisions.length; at += changesPerRead) {
        const wanted = revisions.slice(at, at + changesPerRead)
        for (const row of await Promise.all(wanted.map((revision) => this.#store.get('changes', changeKey(revision))))) {
          const key = row === null ? null : decodeChange(0, row).scope.key
          if (key !== null) keys.add(key)
          bytes += row?.length ?? 0
        }
        if (bytes > bytesMax) return null
      }
    }
    return sortedByBytes(keys)
  }

  async #listOf (tenant: number): Promise<Map<number, number[]> | null> {
    if (!this.#lists.has(tenant)) this.#lists.set(tenant, await this.#readList(tenant))
    return this.#lists.get(tenant)!
  }

  async #readList (tenant: number): Promise<Map<number, number[]> | null> {
    const found = new Map<number, number[]>()
    let count = 0
    for await (const rows of this.#store.scanChunks('history', tenantListRange(tenant, this.#since + 1, this.#until + 1))) {
      count += rows.length
      if (count > listRowsMax) return null
      for (const row of rows) {
        for (const { revision, collection } of decodeTenantList(row)) {
          if (revision <= this.#since || revision > this.#until) continue
          if (found.get(collection)?.push(revision) === undefined) found.set(collection, [revision])
        }
      }
    }
    return found
  }
}

export function sortedByBytes (keys: Iterable<string>): string[] {
  // Latin-1 strings sort like their bytes.
  return [...keys].map((key) => Buffer.from(key).toString('latin1')).sort().map((key) => Buffer.from(key, 'latin1').toString())
}
