import type { Entry } from './entry.ts'
import type { SortedEntries } from './sorted-entries.ts'
import { Change } from './step.ts'
import { EntryMap, Table } from './table.ts'
import type { Tenant, Update } from './update.ts'

/** The local copy of a tenant. */
export class Copy {
  /** The tenant to which the data belongs, or null if there is no data. */
  tenant: Tenant | null = null
  revision = 0
  /** The last time at which a node confirmed the revision, in milliseconds since 1970; 0 if it never did. */
  confirmedAt = 0
  /** Includes collections that the application has requested but that do not exist. */
  readonly tables = new Map<string, Table>()

  table (name: string): Table {
    let table = this.tables.get(name)
    if (table === undefined) this.tables.set(name, table = new Table())
    return table
  }

  /** Returns the entries of the existing collections. Later changes do not affect the result. */
  sortedCollections (): Map<string, SortedEntries> {
    return new Map([...this.tables].filter(([, { exists }]) => exists).map(([name, { sorted }]) => [name, sorted]))
  }

  /**
   * Fills this empty copy from an update that contains all keys. The copy takes over the maps of the update, because
   * copying 100,000 keys would block the event loop for 50 ms. The update must not be used afterwards.
   */
  load ({ tenant, collections, list }: Update, revision: number): void {
    this.revision = revision
    this.tenant = tenant
    for (const [name, { exists, entries }] of collections) {
      entries.forEach((entry, key) => { if (entry === null) entries.delete(key) })
      this.tables.set(name, new Table(exists, new EntryMap(entries as Map<string, number>, list)))
    }
  }

  /** Applies an update and returns the differences. */
  apply (update: Update, revision: number): Change[] {
    this.revision = revision
    if (update.tenant !== null) {
      this.tenant = update.tenant
      for (const name of this.tables.keys()) {
        if (!update.collections.has(name)) update.reset(name, false)
      }
    }
    const changes: Change[] = []
    for (const [name, { exists, isWhole, entries, expired }] of update.collections) {
      const table = this.table(name)
      table.exists = exists
      const set = (key: string, entry: Entry | null): void => {
        const before = table.entries.get(key) ?? null
        if (before === null && entry === null) return
        // If the update replaces the complete copy, most values are the same as before.
        const isSameText = update.tenant !== null && before?.text === entry?.text
        if (isSameText && before?.revision === entry?.revision && before?.from === entry?.from) return
        table.set(key, entry)
        if (!isSameText) changes.push(new Change(name, key, before, entry, expired?.has(key)))
      }
      if (isWhole) {
        for (const key of table.entries.keys()) {
          if (!entries.has(key)) set(key, null)
        }
      }
      for (const [key, found] of entries) set(key, update.entryOf(key, found))
    }
    return changes
  }

  /** Deletes all data. */
  clear (): Change[] {
    const changes: Change[] = []
    for (const [name, table] of this.tables) {
      for (const entry of table.entries.values()) changes.push(new Change(name, entry.key, entry, null))
      table.reset(false)
    }
    this.tenant = null
    this.revision = 0
    this.confirmedAt = 0
    return changes
  }
}
