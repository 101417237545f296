/* Compares a folder and a cluster with their mark, to find the side that has changed an item. */
import { keyOf, type ItemName } from '../../formats/mark/item.ts'
import type { MarkEntry } from '../../formats/mark/state.ts'
import { isWithin } from '../../model/names.ts'
import { nameOf } from '../api/item.ts'
import { hideSecrets } from '../terminal/hide-secrets.ts'
import { changedFields, hasFields } from './changed-fields.ts'
import { subjectOf } from './describe-plan.ts'
import { containersOf, contentIn, hashIn, itemsOf } from './items.ts'
import type { HeldChange, Plan, PlannedChange } from './plan.ts'
import type { Folder } from './read-folder.ts'
import type { Tree } from './tree.ts'

/** After a write of more fields is taken back, each new value of the key is a conflict. */
const fieldsMax = 16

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

  /** Returns true if the folder has the same content for an item as the mark. */
  isUnchangedInFolder (item: ItemName): boolean {
    return !this.#folderWins(item) && this.#entryOf(item)[0] === hashIn(this.#folder.tree, item)
  }

  /**
   * Returns the changes that would take back what the folder has not seen.
   *
   * @param rolling the results of `keyOf` for the items whose rollouts concern the folder
   */
  hold (changes: PlannedChange[], rolling: ReadonlySet<string>): HeldChange[] {
    const held = new Map<string, HeldChange>()
    const added = new Set(changes.filter(({ type, before }) => type === 'put' && before === undefined)
      .map((change) => hashIn(this.#folder.tree, change) + change.key))
    for (const change of changes) {
      const reason = this.#reasonToHold(change, rolling.has(keyOf(change)), added)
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
    const { held, blocked, kept, skipped } = plan
    const left = new Set([...held.map(({ change }) => change), ...blocked, ...kept, ...skipped].map(keyOf))
    const isUnmanaged = (key: string): boolean => {
      const [tenant, collection] = JSON.parse(key) as [string, string | null]
      return unmanaged.covers(tenant, collection ?? undefined)
    }
    const entries = new Map<string, MarkEntry>()
    for (const item of itemsOf(tree)) {
      const [key, wanted] = [keyOf(item), hashIn(tree, item)]
      if (left.has(key) && wanted !== hashIn(this.#current, item)) continue
      entries.set(key, earlier.get(key)?.[0] === wanted ? earlier.get(key)! : [wanted])
    }
    for (const [key, entry] of earlier) {
      if (!entries.has(key) && (left.has(key) || isUnmanaged(key))) entries.set(key, entry)
    }
    for (const change of plan.changes.filter(({ tenant }) => isWithin(tenant, top))) {
      const [before, after] = [contentIn(this.#current, change), contentIn(tree, change)]
      // The hash of an earlier password would confirm a guess.
      const isSecret = change.key !== undefined && hideSecrets(change.key, [before, after])[0] !== before
      const entry: MarkEntry = [hashIn(tree, change), isSecret ? null : hashIn(this.#current, change), commit, revision]
      if (hasFields(after)) entry[4] = this.#entries === null ? [] : changedFields(before, after, fieldsMax)
      entries.set(keyOf(change), entry)
    }
    return entries
  }

  /** Returns the entries as if these changes had never been submitted. */
  entriesWithout (changes: PlannedChange[]): Map<string, MarkEntry> | null {
    const entries = this.#entries && new Map(this.#entries)
    for (const change of changes) entries?.set(keyOf(change), [hashIn(this.#current, change)])
    return entries
  }

  /** @param added the hash and the name of each new key of the plan */
  #reasonToHold (change: PlannedChange, isRolling: boolean, added: Set<string>): HeldChange['reason'] | null {
    const [marked, replaced, , previousRevision = 0, fields] = this.#entryOf(change)
    const current = hashIn(this.#current, change)
    if (this.#folderWins(change) || current === marked) return null
    const isUnwritten = replaced === null && current !== '' && (change.ifRevision ?? Infinity) <= previousRevision
    const isTakenBack = current === replaced || isUnwritten
    if (this.isUnchangedInFolder(change)) return isRolling ? null : isTakenBack ? 'taken-back' : 'unseen'
    if (!isTakenBack) return 'conflict'
    if (isRolling) return null
    // A value that was taken back could return under another name, or together with another field.
    if (change.type === 'delete') return added.has(marked + change.key) ? 'conflict' : null
    const wanted = contentIn(this.#folder.tree, change)
    if (fields === undefined || !hasFields(wanted)) return null
    const changed = changedFields(contentIn(this.#current, change), wanted)
    return fields.length === 0 || changed.some((field) => fields.includes(field)) ? 'conflict' : null
  }

  #folderWins (item: ItemName): boolean {
    return this.#entries === null || this.#overwritten.some((name) => isNamed(item, name))
  }

  #entryOf (item: ItemName): MarkEntry {
    return this.#entries?.get(keyOf(item)) ?? ['']
  }
}

/** Stands in for the mark of a deleted or renamed tenant. With these entries, creating it again is a conflict. */
export function entriesOfGoneTenant ({ top, tree }: Folder): Map<string, MarkEntry> {
  const item = { tenant: top }
  return new Map([[keyOf(item), [hashIn(tree, item)]]])
}

/** Returns true if a value of `--overwrite` names an item or one of its containers. */
export function isNamed (item: ItemName, name: string): boolean {
  return isWithin(nameOf(item.tenant, item.collection, item.key), name) || subjectOf(item) === name
}
