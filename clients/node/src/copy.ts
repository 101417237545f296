import type { Entry } from './entry.ts'
import type { SortedEntries } from './sorted-entries.ts'
import { Change } from './step.ts'
import { EntryMap, Table } from './table.ts'
import type { Trial } from './trial.ts'
import type { CollectionUpdate, Tenant, Update } from './update.ts'

/** The local copy of a tenant. Its tables include the trial, so that a read needs only one lookup. */
export class Copy {
  /** The tenant to which the data belongs, or null if there is no data. */
  tenant: Tenant | null = null
  revision = 0
  /** The last time at which a node confirmed the revision, in milliseconds since 1970; 0 if it never did. */
  confirmedAt = 0
  /** Includes collections that the application has requested but that do not exist. */
  readonly tables = new Map<string, Table>()
  trial: Trial | null = null
  /** The committed data of each collection of the trial, or undefined if only the trial has the collection. */
  #committed = new Map<string, SortedEntries | undefined>()

  table (name: string): Table {
    let table = this.tables.get(name)
    if (table === undefined) this.tables.set(name, table = new Table())
    return table
  }

  /** Returns the entries of the existing collections. Later changes do not affect the result. */
  sortedCollections (): Map<string, SortedEntries> {
    return new Map([...this.tables].filter(([, { exists }]) => exists).map(([name, { sorted }]) => [name, sorted]))
  }

  /** Like `sortedCollections`, but without the trial. */
  committedCollections (): Map<string, SortedEntries> {
    const collections = new Map<string, SortedEntries>()
    for (const name of this.tables.keys()) {
      const sorted = this.#committedOf(name)
      if (sorted !== undefined) collections.set(name, sorted)
    }
    return collections
  }

  /** Returns true if the collection, or its key, exists without the trial. */
  isCommitted (name: string, key?: string): boolean {
    const table = this.tables.get(name)
    const visible = table?.exists === true ? table.entries : undefined
    const entries = this.#committed.has(name) ? this.#committed.get(name) : visible
    return (key === undefined ? entries : entries?.get(key)) !== undefined
  }

  /** Yields the entries without the trial. If a trial starts during the loop, a key can appear twice. */
  * committedEntries (name: string): Generator<Entry> {
    for (const entry of this.table(name).entries.peekValues()) {
      if (this.#committed.has(name)) break
      yield entry
    }
    yield * this.#committed.get(name)?.values() ?? []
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

  /** Applies an update to the committed data, replaces the trial, and returns the visible differences. */
  apply (update: Update, revision: number, trial: Trial | null = null): Change[] {
    this.revision = revision
    const oldTrial = this.trial
    if (update.isEmpty && trial === oldTrial) return []
    if (update.tenant !== null) {
      this.tenant = update.tenant
      for (const name of this.tables.keys()) {
        if (!update.collections.has(name)) update.reset(name, false)
      }
    }
    const changes: Change[] = []
    const collections = (trial ?? oldTrial) === null ? update.collections : this.#replaceTrial(update, trial)
    for (const [name, { exists, isWhole, entries, expired }] of collections) {
      const table = this.table(name)
      table.exists = exists
      const set = (key: string, entry: Entry | null): void => {
        const before = table.entries.get(key) ?? null
        if (before === null && entry === null) return
        // A complete copy repeats most values, and the last write of a rollout repeats its trial.
        const mayRepeat = update.tenant !== null || oldTrial?.covers(name, key) || trial?.covers(name, key)
        const isSameText = mayRepeat === true && before?.text === entry?.text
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
    this.trial = null
    this.#committed.clear()
    return changes
  }

  #committedOf (name: string): SortedEntries | undefined {
    if (this.#committed.has(name)) return this.#committed.get(name)
    const table = this.tables.get(name)
    return table?.exists === true ? table.sorted : undefined
  }

  /** Updates the committed data below the trial, and returns the changes that the tables need. */
  #replaceTrial (update: Update, trial: Trial | null): Map<string, CollectionUpdate> {
    const collections = new Map(update.collections)
    for (const name of new Set([...this.#committed.keys(), ...trial?.collections.keys() ?? []])) {
      const committed = update.applyTo(name, this.#committedOf(name))
      if (trial?.collections.has(name) === true) this.#committed.set(name, committed)
      else this.#committed.delete(name)
      const visible = trial === null ? committed : trial.applyTo(name, committed)
      const causes = [update, this.trial, trial].flatMap((cause) => cause?.collections.get(name) ?? [])
      const isWhole = causes.some((cause) => cause.isWhole)
      const keys = isWhole
        ? Array.from(visible?.values() ?? [], ({ key }) => key)
        : causes.flatMap(({ entries }) => [...entries.keys()])
      const entries = new Map(keys.map((key) => [key, visible?.get(key) ?? null]))
      collections.set(name, { ...collections.get(name), exists: visible !== undefined, isWhole, entries })
    }
    this.trial = trial
    return collections
  }
}
