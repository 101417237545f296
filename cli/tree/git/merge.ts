/* Compares a folder and a cluster with their mark, to find the side that has changed an item. */
import { keyOf, type ItemName } from '../../../formats/mark/item.ts'
import { isTakenBack, type MarkEntry, type MarkState } from '../../../formats/mark/state.ts'
import { isWithin } from '../../../model/names.ts'
import { nameOf } from '../../api/item.ts'
import { changedFields, hasFields } from './changed-fields.ts'
import { decideTakenBack, type Abort, type Decision } from './decisions.ts'
import { subjectOf } from '../describe-plan.ts'
import { containersOf, contentIn, hashIn, revisionIn } from './items.ts'
import type { HeldChange, PlannedChange } from '../plan.ts'
import { prerequisitesOf } from './prerequisites.ts'
import type { Folder } from '../folder/read-folder.ts'
import type { TakenBackWrite } from './taken-back.ts'
import type { Tree } from '../tree.ts'

export type MergeState = Omit<MarkState, 'commits'>

export class Merge {
  readonly folder: Folder
  readonly current: Tree
  /** Without entries, the folder wins everywhere. */
  readonly state: MarkState
  /** The short id of the commit of the folder. Empty without `--git`. */
  readonly commit: string
  /** The results of `keyOf` for each unit that was taken back. */
  readonly takenBack: string[][] = []
  readonly decisions = new Map<string, Decision>()
  readonly #overwritten: string[]

  /** @param overwritten the names of the tenants, collections and keys in which the folder wins */
  constructor (folder: Folder, current: Tree, state: MarkState, commit: string, overwritten: string[]) {
    this.folder = folder
    this.current = current
    this.state = state
    this.commit = commit
    this.#overwritten = overwritten
  }

  /**
   * Call this before `hold`.
   *
   * @param changes all differences between the folder and the cluster
   * @param writes those that were taken back, each with its abort or null
   */
  decide (changes: PlannedChange[], writes: Map<TakenBackWrite, Abort | null>): void {
    if (writes.size === 0) return
    const isChanged = (item: ItemName): boolean => !this.isUnchangedInFolder(item)
    const needed = new Set(prerequisitesOf(changes.filter(isChanged), changes, this.current).map(keyOf))
    for (const [write, abort] of writes) {
      const isUnreported = this.state.unreported.includes(write.id)
      for (const [id, decision] of decideTakenBack(write, { abort, isUnreported, isChanged, needed })) {
        if (this.decisions.get(id) !== 'ask') this.decisions.set(id, decision)
      }
      this.takenBack.push(...write.units.map((unit) => unit.map(({ id }) => id)))
    }
  }

  /** Returns true if no earlier job has deferred a change, and no rollout makes it. */
  isNew (item: ItemName): boolean {
    if (this.commit === '') return true
    const [waiting] = this.state.waiting.get(keyOf(item)) ?? []
    return waiting !== hashIn(this.folder.tree, item) && !this.isRolling(item)
  }

  /** For a change of the plan: returns true if an earlier job has started its rollout. */
  isRolling (item: ItemName): boolean {
    return this.isUnchangedInFolder(item) && !this.decisions.has(keyOf(item))
  }

  /** Returns the commits that a change belongs to. A correction also belongs to the commit that it corrects. */
  commitsOf (item: ItemName): string[] {
    const [marked, , written] = this.entryOf(item)
    const [, waiting] = this.state.waiting.get(keyOf(item)) ?? []
    const isInEffect = marked === hashIn(this.current, item)
    return [this.isNew(item) ? this.commit : [], waiting ?? [], isInEffect ? [] : written ?? []].flat()
  }

  /** Returns true if the folder has the same content for an item as the mark. */
  isUnchangedInFolder (item: ItemName): boolean {
    return !this.folderWins(item) && this.entryOf(item)[0] === hashIn(this.folder.tree, item)
  }

  /**
   * Returns the changes that would take back what the folder has not seen.
   *
   * @param rolling the results of `keyOf` for the items whose rollouts concern the folder
   */
  hold (changes: PlannedChange[], rolling: ReadonlySet<string>): HeldChange[] {
    const held = new Map<string, HeldChange>()
    const added = new Set(changes.filter(({ type, before }) => type === 'put' && before === undefined)
      .map((change) => hashIn(this.folder.tree, change) + change.key))
    for (const change of changes) {
      const reason = this.#reasonToHold(change, rolling.has(keyOf(change)), added)
      const [, , commit, previousRevision] = this.entryOf(change)
      const decision = this.decisions.get(keyOf(change))
      if (reason === null || decision === 'offer') continue
      held.set(keyOf(change), { change, reason, commit, previousRevision, decision })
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
      } else if (containers.some(isDeleted) || keyOf(change) === keyOf({ tenant: this.folder.top })) {
        own.reason = 'conflict'
      }
    }
    return [...held.values()]
  }

  /** @param added the hash and the name of each new key of the plan */
  #reasonToHold (change: PlannedChange, isRolling: boolean, added: Set<string>): HeldChange['reason'] | null {
    const entry = this.entryOf(change)
    const [marked, , , , fields] = entry
    const current = hashIn(this.current, change)
    if (this.folderWins(change) || current === marked) return null
    const isBack = isTakenBack(entry, current, revisionIn(this.current, change))
    if (this.isUnchangedInFolder(change)) return isRolling ? null : isBack ? 'taken-back' : 'unseen'
    if (!isBack) return 'conflict'
    if (isRolling) return null
    // A value that was taken back could return under another name, or together with another field.
    if (change.type === 'delete') return added.has(marked + change.key) ? 'conflict' : null
    const wanted = contentIn(this.folder.tree, change)
    if (fields === undefined || !hasFields(wanted)) return null
    const changed = changedFields(contentIn(this.current, change), wanted)
    return fields.length === 0 || changed.some((field) => fields.includes(field)) ? 'conflict' : null
  }

  folderWins (item: ItemName): boolean {
    return this.state.entries === null || this.#overwritten.some((name) => isNamed(item, name))
  }

  entryOf (item: ItemName): MarkEntry {
    return this.state.entries?.get(keyOf(item)) ?? ['']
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
