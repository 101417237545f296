import type { Tenant } from './copy.ts'
import { Entry, type TextSlice } from './entry.ts'
import { parseTimestamp } from './timestamp.ts'

/** A line of the feed without its `data`. */
export interface ChangeHead {
  revision: number
  timestamp: string
  type: string
  collection?: string
  key?: string
}

export interface CollectionUpdate {
  /** False if the collection was deleted. */
  exists: boolean
  /** True if the update contains all keys of the collection. All other keys are deleted. */
  isWhole: boolean
  /** The new value of each changed key, or null for deleted keys. */
  entries: Map<string, Entry | null>
}

/** Changes that become visible together. Contains only the newest change of each key. */
export class Update {
  readonly collections = new Map<string, CollectionUpdate>()
  /** The tenant to which the data belongs, if the update replaces the complete copy. Otherwise null. */
  tenant: Tenant | null

  constructor (tenant: Tenant | null = null) {
    this.tenant = tenant
  }

  get isEmpty (): boolean {
    return this.tenant === null && this.collections.size === 0
  }

  /**
   * Adds a change of the feed. Ignores tenant changes and events.
   *
   * @param text the JSON text of `data`
   */
  add ({ revision, timestamp, type, collection, key }: ChangeHead, text: string | TextSlice): void {
    if (collection === undefined) return
    if (type === 'collection-create') this.reset(collection, true)
    else if (type === 'collection-delete') this.reset(collection, false)
    else if (key !== undefined) {
      this.set(collection, key, type === 'put' ? new Entry(key, text, revision, parseTimestamp(timestamp)) : null)
    }
  }

  /** Deletes all keys of the collection. */
  reset (collection: string, exists: boolean): void {
    this.collections.set(collection, { exists, isWhole: true, entries: new Map() })
  }

  /** @param entry null deletes the key */
  set (collection: string, key: string, entry: Entry | null): void {
    let update = this.collections.get(collection)
    if (update === undefined) {
      update = { exists: true, isWhole: false, entries: new Map() }
      this.collections.set(collection, update)
    }
    update.entries.set(key, entry)
  }

  /** Adds the changes of a later update. */
  merge (later: Update): void {
    this.tenant = later.tenant ?? this.tenant
    for (const [name, { exists, isWhole, entries }] of later.collections) {
      if (isWhole) this.reset(name, exists)
      for (const [key, entry] of entries) this.set(name, key, entry)
    }
  }
}
