/* Computes the content of a mark after a job. See docs/internals/marks.md. */
import { itemOf, keyOf } from '../../../formats/mark/item.ts'
import { isTakenBack, type MarkEntry, type Waiting } from '../../../formats/mark/state.ts'
import { isWithin } from '../../../model/names.ts'
import { hideSecrets } from '../../terminal/hide-secrets.ts'
import { changedFields, hasFields } from './changed-fields.ts'
import { contentIn, hashIn, itemsOf } from './items.ts'
import type { Merge, MergeState } from './merge.ts'
import { deferredChangesOf, type Plan, type PlannedChange } from '../plan.ts'
import { writeIdOf } from './taken-back.ts'

/** After a write of more fields is undone, each new value of the key is a conflict. */
const fieldsMax = 16

/** A mark remembers this many of the newest deletions, and of the writes that can need a report. */
const [deletionsMax, unreportedMax] = [1000, 50]

/**
 * Returns the mark after a plan is written or submitted.
 *
 * @param revision the revision before the write
 * @param isMixed true if the write is a rollout that can have the commits of several teams
 */
export function markAfter (merge: Merge, plan: Plan, revision: number, isMixed: boolean): MergeState {
  const entries = unwrittenEntries(merge, plan)
  for (const change of plan.changes.filter(({ tenant }) => isWithin(tenant, merge.folder.top))) {
    entries.set(keyOf(change), writtenEntry(merge, change, revision))
  }
  const unreported = new Set(merge.state.unreported)
  for (const held of plan.held) if (held.decision === 'report') unreported.add(writeIdOf(held))
  const mustReport = isMixed || continuesUnreported(merge, plan)
  if (mustReport) unreported.add(writeIdOf({ commit: merge.commit, previousRevision: revision }))
  return { entries, waiting: waitingAfter(merge, plan), unreported: [...unreported].slice(-unreportedMax) }
}

/** Returns the mark as if these changes had never been submitted. Their rollout can still end without a conflict. */
export function markWithout (merge: Merge, changes: PlannedChange[]): MergeState {
  const entries = merge.state.entries && new Map(merge.state.entries)
  for (const change of changes) entries?.set(keyOf(change), [hashIn(merge.current, change), merge.entryOf(change)[0]])
  return { ...merge.state, entries }
}

/** Returns true if a plan joins such a write, or offers it again. */
function continuesUnreported (merge: Merge, { changes }: Plan): boolean {
  return changes.some((change) => {
    const [marked, , commit, previousRevision] = merge.entryOf(change)
    const isUnreported = merge.state.unreported.includes(writeIdOf({ commit, previousRevision }))
    return isUnreported && marked !== hashIn(merge.current, change)
  })
}

function writtenEntry ({ folder, current, state, commit }: Merge, change: PlannedChange, revision: number): MarkEntry {
  const [before, after] = [contentIn(current, change), contentIn(folder.tree, change)]
  // The hash of an earlier password would confirm a guess.
  const isSecret = change.key !== undefined && hideSecrets(change.key, [before, after])[0] !== before
  const entry: MarkEntry = [hashIn(folder.tree, change), isSecret ? null : hashIn(current, change), commit, revision]
  if (hasFields(after)) entry[4] = state.entries === null ? [] : changedFields(before, after, fieldsMax)
  return entry
}

/** An item that the plan leaves out keeps its entry. */
function unwrittenEntries (merge: Merge, plan: Plan): Map<string, MarkEntry> {
  const { folder: { tree, unmanaged }, current, state } = merge
  const earlier = state.entries ?? new Map<string, MarkEntry>()
  const { held, blocked, kept, skipped } = plan
  const deferred = new Set(deferredChangesOf(plan).map(keyOf))
  const left = new Set([...held.map(({ change }) => change), ...blocked, ...kept, ...skipped].map(keyOf))
  const isLeft = (key: string): boolean => left.has(key) || deferred.has(key)

  const entries = new Map<string, MarkEntry>()
  for (const item of itemsOf(tree)) {
    const [key, wanted] = [keyOf(item), hashIn(tree, item)]
    if (isLeft(key) && wanted !== hashIn(current, item)) continue
    entries.set(key, earlier.get(key)?.[0] === wanted ? earlier.get(key)! : [wanted])
  }

  // Another repository can need the entries of the unmanaged parts.
  const hasOtherOwners = state.commits.length !== 1
  const deletions: Array<[string, MarkEntry]> = []
  for (const [key, entry] of [...earlier].filter(([key]) => !entries.has(key))) {
    const { tenant, collection } = itemOf(key)
    const [hash, , commit] = entry
    const isManaged = !unmanaged.covers(tenant, collection)
    if (isLeft(key) || (!isManaged && hasOtherOwners)) entries.set(key, entry)
    else if (isManaged && hash === '' && commit !== undefined) deletions.push([key, entry])
  }
  // After a later undo, a deletion must still belong to its write.
  deletions.sort(([, a], [, b]) => b[3]! - a[3]!)
  for (const [key, entry] of deletions.slice(0, deletionsMax)) entries.set(key, entry)

  // The next job must also see that Git has reverted a part of a unit that waits.
  const waitingUnits = merge.takenBack.filter((unit) => unit.some((key) => deferred.has(key)))
  for (const key of waitingUnits.flat()) entries.set(key, earlier.get(key)!)

  for (const item of acceptedItems(merge, plan)) entries.set(keyOf(item), [hashIn(current, item)])
  return entries
}

/** Returns the items whose state in the cluster is the base of the next job, because nothing is left to decide. */
function acceptedItems (merge: Merge, { deferred, kept }: Plan): PlannedChange[] {
  const isDecided = (change: PlannedChange): boolean => (
    merge.folderWins(change) || merge.decisions.get(keyOf(change)) === 'offer')
  const decided = deferred.filter(({ cause }) => cause !== 'conflict').flatMap(({ changes }) => changes).filter(isDecided)
  const withdrawn = kept.filter((change) => isTakenBack(merge.entryOf(change), hashIn(merge.current, change)))
  return [...decided, ...withdrawn]
}

/** A unit with a new change gets one commit for all its changes, so the next job keeps them together. */
function waitingAfter (merge: Merge, { deferred }: Plan): Map<string, Waiting> {
  const waiting = new Map<string, Waiting>()
  for (const { changes, cause } of deferred) {
    const hasNew = changes.some((change) => merge.isNew(change))
    for (const change of changes) {
      if (merge.isRolling(change)) continue
      const [commit = merge.commit] = hasNew ? [] : merge.commitsOf(change)
      waiting.set(keyOf(change), [hashIn(merge.folder.tree, change), commit, cause])
    }
  }
  return waiting
}
