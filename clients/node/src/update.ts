import { decodeText, Entry, EntryList, type TextSlice } from './entry.ts'
import { expiryOf, type ExpiryFields } from './expiry.ts'
import { SortedEntries } from './sorted-entries.ts'
import { parseTimestamp } from './timestamp.ts'

export interface Tenant {
  /** Empty if the server does not report it. */
  clusterId: string
  id: string
  /** The name of the copy: see `copyNameOf`. */
  name: string
}

/**
 * Returns the name that identifies a copy on disk. No tenant name contains a line feed, so a copy with inherited values
 * is never mistaken for one without.
 *
 * @param tenant the name with which the replica was opened
 */
export function copyNameOf (tenant: string, inherit: boolean): string {
  return inherit ? `${tenant}\ninherit` : tenant
}

/** A line of the feed without its `data`. */
export interface ChangeHead extends ExpiryFields {
  revision: number
  timestamp: string
  type: string
  collection?: string
  key?: string
  /** The source tenant, in a feed with inherited values. */
  from?: string
  /** The revision of an inherited value that a deletion has uncovered. */
  valueRevision?: number
  expired?: boolean
}

export interface CollectionUpdate {
  /** False if the collection was deleted. */
  exists: boolean
  /** True if the update contains all keys of the collection. All other keys are deleted. */
  isWhole: boolean
  /** The new value of each changed key, or null for deleted keys. A number is a position in `Update.list`. */
  entries: Map<string, Entry | number | null>
  /** The keys whose newest change was caused by an expiry. Absent if there are none. */
  expired?: Set<string>
}

/** Changes that become visible together. Contains only the newest change of each key. */
export class Update {
  readonly collections = new Map<string, CollectionUpdate>()
  /** The tenant to which the data belongs, if the update replaces the complete copy. Otherwise null. */
  tenant: Tenant | null
  /** The values of a complete copy. Null for other updates, because the list keeps all received buffers in memory. */
  readonly list: EntryList | null
  /** True if the feed has sent a change, even one that does not affect the copy. */
  hasWrite = false

  constructor (tenant: Tenant | null = null) {
    this.tenant = tenant
    this.list = tenant === null ? null : new EntryList()
  }

  get isEmpty (): boolean {
    return this.tenant === null && this.collections.size === 0
  }

  /**
   * Adds a change of the feed. Ignores events, and all types that change no key or collection.
   *
   * @param text the JSON text of `data`
   */
  add (head: ChangeHead, text: TextSlice): void {
    const { timestamp, type, collection, key, from, expired } = head
    this.hasWrite = true
    if (collection === undefined) return
    if (type === 'collection-create') this.reset(collection, true)
    else if (type === 'collection-delete') this.reset(collection, false)
    else if (key !== undefined && type === 'delete') this.set(collection, key, null, expired)
    else if (key !== undefined && type === 'put') {
      const time = parseTimestamp(timestamp)
      const revision = head.valueRevision ?? head.revision
      const expiry = expiryOf(head)
      const entry = this.list?.add(text, revision, time, from, expiry) ??
        new Entry(key, decodeText(text), revision, time, from, expiry)
      this.set(collection, key, entry, expired)
    }
  }

  /** @param found a value of `CollectionUpdate.entries` */
  entryOf (key: string, found: Entry | number | null): Entry | null {
    return typeof found === 'number' ? this.list!.read(found, key) : found
  }

  /** Returns a collection after this update. Undefined stands for a collection that does not exist. */
  applyTo (name: string, before: SortedEntries | undefined): SortedEntries | undefined {
    const changes = this.collections.get(name)
    if (changes === undefined) return before
    const { exists, isWhole, entries } = changes
    if (!exists) return undefined
    if (isWhole || before === undefined) {
      return SortedEntries.from([...entries].flatMap(([key, found]) => this.entryOf(key, found) ?? []))
    }
    let sorted = before
    for (const [key, found] of entries) sorted = sorted.with(key, this.entryOf(key, found))
    return sorted
  }

  /** Deletes all keys of the collection. */
  reset (collection: string, exists: boolean): void {
    this.collections.set(collection, { exists, isWhole: true, entries: new Map() })
  }

  /** @param entry null deletes the key */
  set (collection: string, key: string, entry: Entry | number | null, isExpired = false): void {
    let update = this.collections.get(collection)
    if (update === undefined) {
      update = { exists: true, isWhole: false, entries: new Map() }
      // The name can be a substring that keeps a whole chunk of the feed in memory.
      this.collections.set(Buffer.from(collection).toString(), update)
    }
    update.entries.set(key, entry)
    if (isExpired) (update.expired ??= new Set()).add(key)
    else update.expired?.delete(key)
  }

  /** Adds the changes of a later update. */
  merge (later: Update): void {
    this.tenant = later.tenant ?? this.tenant
    for (const [name, { exists, isWhole, entries, expired }] of later.collections) {
      if (isWhole) this.reset(name, exists)
      for (const [key, found] of entries) this.set(name, key, later.entryOf(key, found), expired?.has(key))
    }
  }
}
