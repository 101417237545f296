/* Decides what a job does with the earlier writes that an abort or an undo has taken back. */
import { itemOf, type ItemName } from '../../formats/mark/item.ts'
import { isTakenBack, type MarkEntry } from '../../formats/mark/state.ts'
import { groupBy } from '../../lib/group-by.ts'
import { isWithin } from '../../model/names.ts'
import { hashIn, revisionIn } from './items.ts'
import type { Folder } from './read-folder.ts'
import type { Tree } from './tree.ts'
import { unitsOf } from './units.ts'

/** An item that no longer has the content of its last write from Git. */
export interface LostItem extends ItemName {
  /** The result of `keyOf`. */
  id: string
  entry: MarkEntry
  /** The mark has no hash of a replaced secret, so it cannot say whether that secret is back. */
  state: 'taken-back' | 'replaced' | 'unknown'
}

export interface TakenBackWrite {
  /** The result of `writeIdOf`. */
  id: string
  previousRevision: number
  /** Each one has an item that was taken back. */
  units: LostItem[][]
}

export interface Abort {
  /** The tenant of the consumer that has failed, if the cluster knows one. */
  failedTenant: string | undefined
}

/**
 * - `offer`: write it again.
 * - `ask`: fail until a person has chosen.
 * - `report`: leave it out, and fail once, because it can be the work of another team.
 */
export type Decision = 'offer' | 'ask' | 'report'

export function writeIdOf (commit: string | undefined, previousRevision: number | undefined): string {
  return `${commit}@${previousRevision}`
}

/** @param rolling the ids of the items whose rollouts have not ended */
export function findTakenBack (
  entries: Map<string, MarkEntry>, folder: Folder, current: Tree, rolling: ReadonlySet<string>
): TakenBackWrite[] {
  const lost: LostItem[] = []
  for (const [id, entry] of entries) {
    const [marked, replaced] = entry
    if (replaced === undefined || rolling.has(id)) continue
    const item = itemOf(id)
    const hash = hashIn(current, item)
    if (hash === marked || folder.unmanaged.covers(item.tenant, item.collection)) continue
    const otherState = replaced === null ? 'unknown' : 'replaced'
    const state = isTakenBack(entry, hash, revisionIn(current, item)) ? 'taken-back' : otherState
    lost.push({ ...item, id, entry, state })
  }
  const writes = groupBy(lost, ({ entry: [, , commit, revision] }) => writeIdOf(commit, revision))
  return [...writes].flatMap(([id, items]) => {
    const units = unitsOf(items, [folder.tree, current])
      .filter((unit) => unit.some(({ state }) => state === 'taken-back'))
    return units.length === 0 ? [] : { id, previousRevision: items[0]!.entry[3]!, units }
  })
}

interface Facts {
  /** Null if a person has undone the write. */
  abort: Abort | null
  /** True if the mark says that a job must fail for the write. */
  isUnreported: boolean
  /** Returns true if Git has changed an item since the write, or if the caller insists on it. */
  isChanged: (item: ItemName) => boolean
}

/** Returns the decisions by the ids of the items. The job leaves the other items out, and can succeed. */
export function decideTakenBack ({ units }: TakenBackWrite, facts: Facts): Array<[string, Decision]> {
  const { abort, isUnreported, isChanged } = facts
  const failedTenant = abort?.failedTenant
  const isSuspect = (unit: LostItem[]): boolean => unit.some(({ tenant }) => isWithin(failedTenant ?? '', tenant))
  const unchanged = units.filter((unit) => !unit.some(isChanged))
  const isFailureCorrected = failedTenant !== undefined && !unchanged.some(isSuspect)
  const isPartlyCorrected = unchanged.length < units.length

  function decide (item: LostItem, unit: LostItem[]): Decision | null {
    if (item.state === 'replaced') return null
    if (!unchanged.includes(unit)) {
      if (abort !== null && item.state === 'taken-back') return 'offer'
      return isChanged(item) ? null : 'ask'
    }
    if (isFailureCorrected && unit.every(({ state }) => state === 'taken-back')) return 'offer'
    return isUnreported || (isPartlyCorrected && !isSuspect(unit)) ? 'report' : null
  }

  return units.flatMap((unit) => unit.flatMap((item): Array<[string, Decision]> => {
    const decision = decide(item, unit)
    return decision === null ? [] : [[item.id, decision]]
  }))
}
