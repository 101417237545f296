import type { Change } from '../../api/change.ts'
import { newestRevision, searchBackwards } from '../../api/history.ts'

export interface Recent {
  /** The changes of each write, without the values of keys. Both levels start with the newest. */
  writes: Change[][]
  /** The search has covered the revisions after `after` up to `last`. */
  after: number
  last: number
  /** The last revision of a write whose first changes can be missing */
  cutWrite?: number | undefined
}

const writesMax = 8

/** A search ends after this many revisions, or after this many visible changes. */
const revisionsMax = 100_000
const changesMax = 2000

/** Finds the latest writes. Reads only the changes after an earlier result. */
export async function findRecent (
  known: Recent, isWanted: (change: Change) => boolean, signal: AbortSignal
): Promise<Recent> {
  const last = await newestRevision(signal)
  const byEnd = new Map<number, Change[]>()
  let [after, scanned] = [last, 0]
  let oldest: Change | undefined
  for await (const range of searchBackwards({ filter: {}, after: known.last, last, shorten, signal })) {
    for (const change of range.changes.filter(isWanted)) {
      if (!byEnd.has(endOf(change))) byEnd.set(endOf(change), [])
      byEnd.get(endOf(change))!.push(change)
    }
    after = range.after
    oldest = range.changes.at(-1) ?? oldest
    scanned += range.changes.length
    if (byEnd.size > writesMax || scanned >= changesMax || last - after >= revisionsMax) break
  }
  // After a gap, the earlier writes would wrongly appear as the next ones.
  const earlier = after <= known.last ? known : { writes: [], after, cutWrite: oldest && endOf(oldest) }
  return { ...earlier, last, writes: [...byEnd.values(), ...earlier.writes].slice(0, writesMax) }
}

export function endOf ({ writeEnd, revision }: Change): number {
  return writeEnd ?? revision
}

function shorten (change: Change): Change {
  const { data, ...names } = change
  return change.type === 'collection-update' ? change : names
}
