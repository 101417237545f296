/* Compares a folder and a cluster with their mark, which tells who has changed an item. */
import { hash } from 'node:crypto'
import { isWithin } from '../../../model/names.ts'
import { isSealed } from '../../../model/sealed/format.ts'
import { nameOf } from '../api/item.ts'
import { containersOf, contentIn, itemsOf, keyOf, type ItemName } from './items.ts'
import type { MarkEntry } from './mark.ts'
import type { HeldChange, Plan, PlannedChange } from './plan.ts'
import type { Folder } from './read-folder.ts'
import { normalizedJson, type Tree } from './tree.ts'

export class Merge {
  readonly #folder: Folder
  readonly #current: Tree
  readonly #entries: Map<string, MarkEntry> | null
  readonly #overwritten: string[]

  /**
   * @param entries null if there is no mark. The folder then wins everywhere.
   * @param overwritten the names of the tenants, collections and keys in which the folder wins
   */
  constructor (folder: Folder, current: Tree, entries: Map<string, MarkEntry> | null, overwritten: string[]) {
    this.#folder = folder
    this.#current = current
    this.#entries = entries
    this.#overwritten = overwritten
  }

  /** Returns true if the folder has no news about an item. */
  isUnchangedInFolder (item: ItemName): boolean {
    return !this.#folderWins(item) && this.#entryOf(item)[0] === hashIn(this.#folder.tree, item)
  }

  /** Returns the short id of the commit that has last written an item. */
  commitOf (item: ItemName): string | undefined {
    return this.#entryOf(item)[2]
  }

  /**
   * Returns the changes that would take back what the folder has not seen.
   *
   * @param isOnItsWay returns true if a rollout or a proposal is about to make a change
   */
  hold (changes: PlannedChange[], isOnItsWay: (change: PlannedChange) => boolean): HeldChange[] {
    const held = new Map<string, HeldChange>()
    for (const change of changes) {
      const reason = isOnItsWay(change) ? null : this.#reasonToHold(change)
      const [, , commit, previousRevision] = this.#entryOf(change)
      if (reason !== null) held.set(keyOf(change), { change, reason, commit, previousRevision })
    }
    const all = new Map(changes.map((change) => [keyOf(change), change]))
    const isDeleted = (item: ItemName): boolean => all.get(keyOf(item))?.type.endsWith('-delete') === true && !held.has(keyOf(item))
    // A rollout or a temporary value leaves an empty collection behind, which ends with its tenant.
    for (const [key, { change }] of held) {
      if (change.type === 'collection-delete' && isDeleted({ tenant: change.tenant })) held.delete(key)
    }
    for (const change of held.size === 0 ? [] : changes) {
      const containers = [...containersOf(change)]
      const own = held.get(keyOf(change))
      if (own === undefined) {
        const missing = containers.map((item) => held.get(keyOf(item))).filter((each) => each?.change.type.endsWith('-create'))
        for (const each of missing) each!.reason = 'conflict'
      } else if (containers.some(isDeleted) || keyOf(change) === keyOf({ tenant: this.#folder.top })) {
        own.reason = 'conflict'
      }
    }
    return [...held.values()]
  }

  /** Returns the entries after a plan is written or submitted. An item that the plan leaves out keeps its entry. */
  entriesAfter (plan: Plan, commit: string, revision: number): Map<string, MarkEntry> {
    const { tree, unmanaged, top } = this.#folder
    const earlier = this.#entries ?? new Map<string, MarkEntry>()
    const left = new Set([...plan.held.map(({ change }) => change), ...plan.blocked, ...plan.kept, ...plan.skipped].map(keyOf))
    const isUnmanaged = (key: string): boolean => {
      const [tenant, collection] = JSON.parse(key) as [string, string | null]
      return unmanaged.covers(tenant, collection ?? undefined)
    }
    const entries = new Map<string, MarkEntry>()
    for (const item of itemsOf(tree)) {
      const [key, wanted] = [keyOf(item), hashIn(tree, item)]
      if (!left.has(key) || wanted === hashIn(this.#current, item)) entries.set(key, earlier.get(key)?.[0] === wanted ? earlier.get(key)! : [wanted])
    }
    for (const [key, entry] of earlier) if (!entries.has(key) && (left.has(key) || isUnmanaged(key))) entries.set(key, entry)
    for (const change of plan.changes.filter(({ tenant }) => isWithin(tenant, top))) {
      // The hash of a password that is being sealed would confirm a guess.
      const isSealing = change.data !== undefined && isSealed(change.data) && change.before !== undefined && !isSealed(change.before)
      entries.set(keyOf(change), [hashIn(tree, change), isSealing ? null : hashIn(this.#current, change), commit, revision])
    }
    return entries
  }

  /** Returns the entries as if these changes had never been submitted. */
  entriesWithout (changes: PlannedChange[]): Map<string, MarkEntry> | null {
    const entries = this.#entries && new Map(this.#entries)
    for (const change of changes) entries?.set(keyOf(change), [hashIn(this.#current, change)])
    return entries
  }

  #reasonToHold (change: PlannedChange): HeldChange['reason'] | null {
    const [marked, replaced] = this.#entryOf(change)
    const current = hashIn(this.#current, change)
    if (this.#folderWins(change) || current === marked) return null
    if (this.isUnchangedInFolder(change)) return current === replaced ? 'taken-back' : 'unseen'
    return current === replaced ? null : 'conflict'
  }

  #folderWins ({ tenant, collection, key }: ItemName): boolean {
    return this.#entries === null || this.#overwritten.some((name) => isWithin(nameOf(tenant, collection, key), name))
  }

  #entryOf (item: ItemName): MarkEntry {
    return this.#entries?.get(keyOf(item)) ?? ['']
  }
}

/** 66 bits are enough, because a hash is only compared with those of the same item. */
function hashIn (tree: Tree, item: ItemName): string {
  const content = contentIn(tree, item)
  if (content === undefined) return ''
  return hash('sha256', content.includes('\\') ? normalizedJson(content) : content, 'base64url').slice(0, 11)
}
