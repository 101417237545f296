import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { CollectionUpdate } from '../../model/collection-update.ts'
import { escapeLineSeparators } from '../../model/json/raw-json.ts'
import { validateCollectionName, validateKey, validateTenantName } from '../../model/names.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { nameOf, type Item, type Value } from '../api/item.ts'
import type { Name } from '../api/pending-changes.ts'
import type { SubtreeName } from '../api/subtree.ts'
import { warnOnce } from './warn-once.ts'

interface Tenant {
  isMissing: boolean
  ring?: true
  collections: Map<string, Collection>
}

interface Collection {
  isMissing: boolean
  /**
   * The keys to write. Each key maps to a digest of the wanted data, which needs less memory than the data. If the
   * cluster has different data for a key, the digest is replaced by the revision of the key in the cluster.
   */
  keys: Map<string, string | number>
  /** The wanted keys that already have their data. */
  unchanged: Set<string>
  /** The schemas and the sharing that the cluster lacks. */
  updates: CollectionUpdate[]
  /** The patterns that have a schema in the cluster. */
  foundPatterns?: string[]
}

export interface MissingUpdate {
  tenant: string
  collection: string
  update: CollectionUpdate
  /** The cluster has another schema for the same pattern. */
  replacesSchema: boolean
}

/** Gets the revision that a key has in the cluster, or 0 for a deleted key. */
export type KeyListener = (key: string, revision: number) => void

export interface Difference {
  tenant: string
  collection: string
  key: string
  /** Revision of the key in the cluster, or 0 if the cluster does not have the key. */
  revision: number
}

/**
 * Compares wanted items with the items of a cluster. Call `want` for each wanted item, and then `found` for each item
 * of the cluster. The result is the list of differences.
 */
export class Comparison {
  readonly #tenants = new Map<string, Tenant>()
  readonly #findsRemovals: boolean
  /** Keys to delete: they exist in the cluster, but not in the wanted collection. */
  readonly removals: Difference[] = []
  wantedKeys = 0
  wantsSealed = false
  /** The keys whose permanent value a wanted value with a TTL replaces. */
  readonly ending = { count: 0, example: '' }
  /** Gets each key that already has the wanted data. */
  onUnchanged: KeyListener | undefined

  /** @param findsRemovals false if `removals` stays empty */
  constructor (findsRemovals: boolean) {
    this.#findsRemovals = findsRemovals
  }

  /** Adds a wanted item. Returns null, or the reason why the item is invalid. */
  want (item: Item): string | null {
    const { tenant, collection } = item
    if (!this.#tenants.has(tenant)) {
      const fault = validateTenantName(tenant)
      if (fault !== null) return `the tenant ${JSON.stringify(tenant)} ${fault}`
      this.#tenants.set(tenant, { isMissing: true, collections: new Map() })
    }
    if (item.ring) this.#tenants.get(tenant)!.ring = true
    return collection === undefined ? null : this.#wantInTenant(this.#tenants.get(tenant)!, collection, item)
  }

  #wantInTenant ({ collections }: Tenant, name: string, { value, updates = [] }: Item): string | null {
    let collection = collections.get(name)
    if (collection === undefined) {
      const fault = validateCollectionName(name)
      if (fault !== null) return `the collection ${JSON.stringify(name)} ${fault}`
      collection = { isMissing: true, keys: new Map(), unchanged: new Set(), updates: [] }
      collections.set(name, collection)
    }
    collection.updates.push(...updates)
    if (value === undefined) return null
    const { key } = value
    // The maximum length is a setting of the node, so only the node can check it.
    const fault = validateKey(key, Infinity)
    if (fault !== null) return `the key ${JSON.stringify(key)} ${fault}`
    const digest = digestOf(value)
    const existing = collection.keys.get(key)
    if (existing !== undefined) return existing === digest ? null : `the key ${JSON.stringify(key)} has more than one value`
    collection.keys.set(key, digest)
    this.wantedKeys++
    this.wantsSealed ||= isSealed(value.data)
    return null
  }

  missingUpdates (): MissingUpdate[] {
    return [...this.#tenants].flatMap(([tenant, { collections }]) => [...collections].flatMap(
      ([collection, { updates, foundPatterns = [] }]) => updates.map((update) => (
        { tenant, collection, update, replacesSchema: 'pattern' in update && foundPatterns.includes(update.pattern) }))))
  }

  /** Compares an item of the cluster with the wanted data. Returns true if a wanted key has other data. */
  found ({ tenant, collection: name, value, updates, ring }: Item): boolean {
    const wanted = this.#tenants.get(tenant)
    if (wanted === undefined) return false
    wanted.isMissing = false
    if (name === undefined && wanted.ring && !ring) warnOnce(`${tenant} is a ring in the source, but not in the cluster. It inherits only shared collections.`)
    const collection = name === undefined ? undefined : wanted.collections.get(name)
    if (collection === undefined) return false
    collection.isMissing = false
    for (const found of updates ?? []) {
      collection.updates = collection.updates.filter((update) => !isDeepStrictEqual(update, found))
      if ('pattern' in found) (collection.foundPatterns ??= []).push(found.pattern)
    }
    if (value === undefined) return false
    const { key, lease, revision = 0 } = value
    const digest = collection.keys.get(key)
    if (digest === undefined) {
      // A key with a lease belongs to a running program.
      if (this.#findsRemovals && lease === undefined) this.removals.push({ tenant, collection: name!, key, revision })
    } else if (digest === digestOf(value)) {
      collection.keys.delete(key)
      collection.unchanged.add(key)
      this.onUnchanged?.(key, revision)
    } else {
      collection.keys.set(key, revision)
      const hasPermanentValue = (value.ttlSeconds ?? lease) === undefined || value.previousJson !== undefined
      const isEnding = hasPermanentValue && isTemporaryDigest(digest)
      if (isEnding && this.ending.count++ === 0) this.ending.example = nameOf(tenant, name, key)
    }
    return collection.keys.has(key)
  }

  /** Returns true if the source determines a tenant, a collection or a key. */
  determines ({ tenant, collection: name, key }: Name): boolean {
    if (name === undefined) return this.#tenants.has(tenant)
    const collection = this.#tenants.get(tenant)?.collections.get(name)
    if (collection === undefined) return false
    return key === undefined || this.#findsRemovals || collection.keys.has(key) || collection.unchanged.has(key)
  }

  /** Returns each wanted tenant that has no wanted ancestor, or its collection if nothing else in it is wanted. */
  topSubtrees (): SubtreeName[] {
    const names = [...this.#tenants.keys()]
    const parents = new Set(names.flatMap(parentsOf))
    return names.filter((name) => !parentsOf(name).some((parent) => this.#tenants.has(parent))).map((tenant) => {
      const [collection, ...others] = this.#tenants.get(tenant)!.collections.keys()
      return collection === undefined || others.length > 0 || parents.has(tenant) ? { tenant } : { tenant, collection }
    })
  }

  /** Returns the missing tenants. Parents come before their children. */
  missingTenants (): Array<{ tenant: string, ring?: true | undefined }> {
    const names = [...this.#tenants].filter(([, { isMissing }]) => isMissing).map(([name]) => name).sort()
    // A restore can give a ring a top-level name.
    return names.map((tenant) => ({ tenant, ring: tenant.includes('/') ? this.#tenants.get(tenant)!.ring : undefined }))
  }

  * missingCollections (): Generator<{ tenant: string, collection: string }> {
    for (const [tenant, { collections }] of this.#tenants) {
      for (const [collection, { isMissing }] of collections) if (isMissing) yield { tenant, collection }
    }
  }

  /** Returns the wanted keys that the cluster does not have, or has with different data. */
  * differences (): Generator<Difference> {
    for (const [tenant, { collections }] of this.#tenants) {
      for (const [collection, { keys }] of collections) {
        for (const [key, state] of keys) yield { tenant, collection, key, revision: revisionOf(state) }
      }
    }
  }

  counts (): Record<'added' | 'changed' | 'deleted' | 'unchanged', number> {
    const counts = { added: 0, changed: 0, deleted: this.removals.length }
    for (const { revision } of this.differences()) counts[revision === 0 ? 'added' : 'changed']++
    return { ...counts, unchanged: this.wantedKeys - counts.added - counts.changed }
  }

  /**
   * Returns a function for one pass through the wanted items. It returns the revision of the key in the cluster, or 0
   * if the cluster does not have the key. It returns null if the value needs no write, or is a repetition.
   */
  startPass (): (item: Item) => number | null {
    const taken = new Map<Collection, Set<string>>()
    return ({ tenant, collection: name = '', value }) => {
      const collection = this.#tenants.get(tenant)?.collections.get(name)
      const state = value === undefined ? undefined : collection?.keys.get(value.key)
      if (state === undefined) return null
      const keys = taken.get(collection!) ?? new Set<string>()
      if (keys.has(value!.key)) return null
      taken.set(collection!, keys.add(value!.key))
      return revisionOf(state)
    }
  }
}

function revisionOf (state: string | number): number {
  return typeof state === 'number' ? state : 0
}

/** Returns the names of all tenants above a tenant, the lowest first. */
export function parentsOf (tenant: string): string[] {
  const parts = tenant.split('/')
  return parts.slice(1).map((_, index) => parts.slice(0, parts.length - 1 - index).join('/'))
}

/** The hash in a digest ends with padding. */
function isTemporaryDigest (digest: string | number): boolean {
  return typeof digest === 'string' && !digest.endsWith('=')
}

/** A value that expires differs from a permanent one with the same data. */
function digestOf ({ data, ttlSeconds, lease }: Value): string {
  // Escape line separators as the cluster does. Otherwise, equal data would have different digests.
  return hash('sha256', escapeLineSeparators(data), 'base64') + (lease ?? String(ttlSeconds ?? ''))
}
