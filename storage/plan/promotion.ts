import { createHash } from 'node:crypto'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { matchesPattern } from '../../model/key-pattern.ts'
import { Problem } from '../../model/problem.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { CollectionIds, Compare, StoredValue } from '../../model/types.ts'
import type { Catalog, CollectionRow, SchemaRow, TenantNode } from '../rows/catalog.ts'
import { valueKey } from '../rows/keys.ts'
import type { View } from '../rows/store.ts'
import { decodeValue, isLive } from '../rows/value.ts'
import { sourcesOf } from '../read/inheritance.ts'
import type { PlannedOperation } from './planned-changes.ts'
import { currentValues } from '../read/values.ts'

/** A promotion lists this many of the keys that stay, for each reason. It counts all of them. */
export const keptListedMax = 1000

/** Number of keys to load together. */
const chunkSize = 64

export interface PromotionScope {
  from: TenantNode
  to: TenantNode
  /** Undefined promotes all collections. */
  collection?: string | undefined
  /** Undefined promotes all keys. */
  keys?: string[] | undefined
  /** Also delete the keys that only the target has. */
  deletes: boolean
}

export interface Promotion {
  changes: PlannedOperation[]
  /** The keys of the target must still be at these revisions when the changes are made. */
  compare: Compare[]
  /** Number of keys that have the same text in both tenants. */
  unchanged: number
  /** Keys that only the target has, and that stay. */
  kept: Array<{ collection: string, key: string }>
  keptCount: number
  /** Keys that expire in the source, or have a lease in either tenant. */
  skipped: Array<{ collection: string, key: string }>
  skippedCount: number
  /** Keys whose schema has `"x-promote": false` in either tenant. */
  excluded: Array<{ collection: string, key: string }>
  excludedCount: number
  /** Keys that are sealed in either tenant. */
  sealed: Array<{ collection: string, key: string }>
  sealedCount: number
  /** Hash of the promoted keys and values of the source, including the unchanged ones. */
  sourceHash: string
}

/** Returns true if the source is below the target. It then has only overrides, and lacks the other keys on purpose. */
export function isUpward ({ from, to }: Pick<PromotionScope, 'from' | 'to'>): boolean {
  return from.id !== to.id && from.path.includes(to.id)
}

/**
 * Returns the changes that give the target the own values of the source. Child tenants, sharing and schemas are not
 * promoted.
 *
 * @param catalog the catalog of the view
 * @throws Problem COLLECTION_NOT_FOUND, KEY_NOT_FOUND, PROMOTION_TOO_LARGE
 */
export async function planPromotion (view: View, catalog: Catalog, scope: PromotionScope): Promise<Promotion> {
  const planner = new Planner(view, scope)
  for (const name of collectionNames(catalog, scope)) await planner.add(pairOf(catalog, scope, name))
  return planner.finish()
}

/** The collections with one name. `source` and `target` are null if the tenant has no such collection of its own. */
interface Pair {
  collection: string
  source: CollectionIds | null
  target: CollectionIds | null
  /** The shared collections from which the target inherits, nearest first. */
  defaults: Array<CollectionIds & { name: string }>
  /** The patterns of the keys that are not promoted. */
  excluded: string[]
}

/** The own values of one key. */
interface Sides {
  key: string
  source: StoredValue | null
  target: StoredValue | null
}

function collectionNames (catalog: Catalog, { from, to, collection }: PromotionScope): string[] {
  if (collection === undefined) {
    return [...new Set([...from.collections.keys(), ...isUpward({ from, to }) ? [] : to.collections.keys()])].sort()
  }
  if (sourcesOf(catalog, from, collection).length > 0) return [collection]
  throw new Problem('COLLECTION_NOT_FOUND', { tenant: from.name, collection })
}

function pairOf (catalog: Catalog, { from, to }: PromotionScope, collection: string): Pair {
  const idsOf = ({ tenant, id }: CollectionRow): CollectionIds => ({ tenant, collection: id })
  const [source, target] = [from.collections.get(collection), to.collections.get(collection)]
  return {
    collection,
    source: source === undefined ? null : idsOf(source),
    target: target === undefined ? null : idsOf(target),
    defaults: sourcesOf(catalog, to, collection).filter(({ tenant }) => tenant.id !== to.id)
      .map(({ tenant, collection: row }) => ({ ...idsOf(row), name: tenant.name })),
    excluded: [...new Set([...from.path, ...to.path])]
      .flatMap((id) => catalog.tenantById(id)!.collections.get(collection)?.schemas ?? [])
      .filter(excludesKeys).map(({ pattern }) => pattern),
  }
}

function excludesKeys ({ text }: SchemaRow): boolean {
  return (JSON.parse(text) as { 'x-promote'?: unknown })['x-promote'] === false
}

class Planner {
  readonly #result: Omit<Promotion, 'sourceHash'> = {
    changes: [],
    compare: [],
    unchanged: 0,
    kept: [],
    keptCount: 0,
    skipped: [],
    skippedCount: 0,
    excluded: [],
    excludedCount: 0,
    sealed: [],
    sealedCount: 0,
  }

  readonly #sourceHash = createHash('sha256')
  readonly #slices = new Slices()
  readonly #view: View
  readonly #from: string
  readonly #to: string
  readonly #keys: string[] | undefined
  readonly #deletes: boolean
  readonly #isUpward: boolean
  #bytes = 0

  constructor (view: View, scope: PromotionScope) {
    this.#view = view
    this.#from = scope.from.name
    this.#to = scope.to.name
    this.#keys = scope.keys === undefined ? undefined : [...new Set(scope.keys)].sort()
    this.#deletes = scope.deletes
    this.#isUpward = isUpward(scope)
  }

  async add (pair: Pair): Promise<void> {
    const { collection } = pair
    if (this.#slices.isOver) await this.#slices.next()
    if (pair.source !== null && pair.target === null) this.#push({ type: 'collection-create', tenant: this.#to, collection })
    let differing: Sides[] = []
    for await (const sides of this.#keys === undefined ? this.#allKeys(pair) : this.#chosenKeys(pair, this.#keys)) {
      if (this.#slices.isOver) await this.#slices.next()
      if (this.#needsChange(pair, sides)) differing.push(sides)
      if (differing.length < chunkSize) continue
      await this.#change(pair, differing)
      differing = []
    }
    await this.#change(pair, differing)
  }

  finish (): Promotion {
    return { ...this.#result, sourceHash: this.#sourceHash.digest('base64url').slice(0, 12) }
  }

  /** Merges the sorted values of both collections, so that equal values need no memory. */
  async * #allKeys ({ source, target }: Pair): AsyncGenerator<Sides> {
    const targets = this.#valuesOf(target)
    try {
      let next = await targets.next()
      for await (const value of this.#valuesOf(source)) {
        const { key } = value
        for (; !next.done && isBefore(next.value.key, key); next = await targets.next()) {
          yield { key: next.value.key, source: null, target: next.value }
        }
        const same = !next.done && next.value.key === key ? next.value : null
        yield { key, source: value, target: same }
        if (same !== null) next = await targets.next()
      }
      for (; !next.done; next = await targets.next()) yield { key: next.value.key, source: null, target: next.value }
    } finally {
      await targets.return(undefined)
    }
  }

  async * #valuesOf (ids: CollectionIds | null): AsyncGenerator<StoredValue> {
    if (ids !== null) yield * currentValues(this.#view, ids)
  }

  async * #chosenKeys ({ source, target }: Pair, keys: string[]): AsyncGenerator<Sides> {
    for (let at = 0; at < keys.length; at += chunkSize) {
      yield * await Promise.all(keys.slice(at, at + chunkSize).map(async (key) => (
        { key, source: await this.#read(source, key), target: await this.#read(target, key) })))
    }
  }

  async #read (ids: CollectionIds | null, key: string): Promise<StoredValue | null> {
    const row = ids === null ? null : await this.#view.get('entries', valueKey(ids.tenant, ids.collection, key))
    return row !== null && isLive(row) ? decodeValue(key, row) : null
  }

  /** Counts the key if it stays as it is. */
  #needsChange ({ collection, excluded }: Pair, { key, source, target }: Sides): boolean {
    const result = this.#result
    if ((source?.ttlSeconds ?? source?.lease ?? target?.lease) !== undefined) {
      if (result.skippedCount++ < keptListedMax) result.skipped.push({ collection, key })
      return false
    }
    const isConcerned = source !== null || (target !== null && !this.#isUpward)
    if (isConcerned && excluded.some((pattern) => matchesPattern(pattern, key))) {
      if (result.excludedCount++ < keptListedMax) result.excluded.push({ collection, key })
      return false
    }
    if (isConcerned && [source, target].some((value) => value !== null && isSealed(value.data))) {
      if (result.sealedCount++ < keptListedMax) result.sealed.push({ collection, key })
      return false
    }
    if (source !== null) {
      this.#sourceHash.update(JSON.stringify([collection, key])).update(source.data)
      if (target === null || target.ttlSeconds !== undefined || !target.data.equals(source.data)) return true
      result.unchanged++
      return false
    }
    // A repeated promotion finds the key that it has deleted in neither tenant.
    if (this.#deletes) return target !== null
    const isMissing = target === null || (this.#isUpward && this.#keys !== undefined)
    if (isMissing) throw new Problem('KEY_NOT_FOUND', { tenant: this.#from, collection, key })
    if (!this.#isUpward && result.keptCount++ < keptListedMax) result.kept.push({ collection, key })
    return false
  }

  async #change ({ collection, defaults }: Pair, differing: Sides[]): Promise<void> {
    const inherited = await Promise.all(differing.map(async ({ key, source, target }) => (
      source !== null && target !== null ? {} : await this.#defaultOf(defaults, key))))
    for (const [at, { key, source, target }] of differing.entries()) {
      const place = { tenant: this.#to, collection, key }
      this.#result.compare.push({ ...place, revision: target?.revision ?? 0 })
      this.#push({
        ...source === null ? { type: 'delete' } : { type: 'put', data: source.data },
        ...place,
        ...target !== null && { before: target.data },
        ...inherited[at],
      })
    }
  }

  /** Returns the value that the target has without a value of its own. */
  async #defaultOf (defaults: Pair['defaults'], key: string): Promise<Pick<PlannedOperation, 'inherited'>> {
    for (const ids of defaults) {
      const value = await this.#read(ids, key)
      if (value !== null) return { inherited: { from: ids.name, data: value.data } }
    }
    return {}
  }

  /** A promotion has the limits of an import, so that one revert can undo it. */
  #push (change: PlannedOperation): void {
    const count = this.#result.changes.push(change)
    this.#bytes += (change.data?.length ?? 0) + (change.before?.length ?? 0) + (change.inherited?.data?.length ?? 0)
    if (count > importChangesMax) throw new Problem('PROMOTION_TOO_LARGE', { limit: `${importChangesMax} changes` })
    if (this.#bytes > importBytesMax) throw new Problem('PROMOTION_TOO_LARGE', { limit: `${importBytesMax / 1024 / 1024} MiB of old and new values` })
  }
}

/** The store sorts keys by their UTF-8 bytes, but JavaScript compares UTF-16 units. */
function isBefore (a: string, b: string): boolean {
  return a !== b && Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0
}
