/* Finds the earlier writes that an abort or an undo has taken back. */
import { itemOf, type ItemName } from '../../../formats/mark/item.ts'
import { isTakenBack, type MarkEntry } from '../../../formats/mark/state.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { isWithin } from '../../../model/names.ts'
import { hashIn, revisionIn } from './items.ts'
import type { Folder } from '../folder/read-folder.ts'
import type { Tree } from '../tree.ts'
import { unitsOf } from './units.ts'

/** A write of a job. */
export interface WriteName {
  commit?: string | undefined
  previousRevision?: number | undefined
}

/** An item that no longer has the content of its last write from Git. */
export interface LostItem extends ItemName {
  /** The result of `keyOf`. */
  id: string
  /** The hash that the write has given it. */
  hash: string
  commit: string
  previousRevision: number
  /** With `unknown`, it may have been taken back. A job never writes such an item again without a choice. */
  state: 'taken-back' | 'replaced' | 'unknown'
}

export interface TakenBackWrite {
  /** The result of `writeIdOf`. */
  id: string
  previousRevision: number
  /** Each one has an item that was taken back. */
  units: LostItem[][]
}

export interface Cluster {
  current: Tree
  /** The ids of the items whose rollouts have not ended. */
  rolling: ReadonlySet<string>
  /** Returns the hash that a key had at a revision, or null if that is not known. */
  pastHashOf: (key: ItemName, revision: number) => Promise<string | null>
}

export function writeIdOf ({ commit, previousRevision }: WriteName): string {
  return `${commit}@${previousRevision}`
}

export async function findTakenBack (
  entries: Map<string, MarkEntry>, folder: Folder, cluster: Cluster
): Promise<TakenBackWrite[]> {
  const lost: LostItem[] = []
  for (const [id, entry] of entries) {
    const [hash, , commit, previousRevision = 0] = entry
    if (commit === undefined || cluster.rolling.has(id)) continue
    const item = itemOf(id)
    if (hashIn(cluster.current, item) === hash || folder.unmanaged.covers(item.tenant, item.collection)) continue
    lost.push({ ...item, id, hash, commit, previousRevision, state: await stateOf(item, entry, cluster) })
  }
  await addEarlierWrites(lost, cluster)
  return [...groupBy(lost, writeIdOf)].flatMap(([id, items]) => {
    const units = unitsOf(items, [folder.tree, cluster.current]).filter((unit) => unit.some(isBack))
    return units.length === 0 ? [] : { id, previousRevision: items[0]!.previousRevision, units }
  })
}

function isBack ({ state }: LostItem): boolean {
  return state === 'taken-back'
}

async function stateOf (item: ItemName, entry: MarkEntry, { current, pastHashOf }: Cluster): Promise<LostItem['state']> {
  const [, replaced, , previousRevision = 0] = entry
  const hash = hashIn(current, item)
  if (isTakenBack(entry, hash, revisionIn(current, item))) return 'taken-back'
  if (replaced !== null) return 'replaced'
  // A mark has no hash of a replaced secret.
  const past = await pastHashOf(item, previousRevision)
  if (past === null) return 'unknown'
  return past === hash ? 'taken-back' : 'replaced'
}

/** A mark knows only the last write of a key. After several undos, the key can also belong to an earlier one. */
async function addEarlierWrites (lost: LostItem[], { current, pastHashOf }: Cluster): Promise<void> {
  const writes = [...groupBy(lost.filter(isBack), writeIdOf).values()]
  for (const item of lost.filter((each) => !isBack(each) && each.key !== undefined)) {
    const isRelated = ({ tenant }: LostItem): boolean => isWithin(tenant, item.tenant) || isWithin(item.tenant, tenant)
    for (const write of writes) {
      const { commit, previousRevision } = write[0]!
      if (previousRevision >= item.previousRevision || !write.some(isRelated)) continue
      if (await pastHashOf(item, previousRevision) !== hashIn(current, item)) continue
      item.state = 'unknown'
      lost.push({ ...item, commit, previousRevision })
    }
  }
}
