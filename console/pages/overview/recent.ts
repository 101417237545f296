import { endOf, type Change } from '../../api/change.ts'
import { newestRevision, searchBackwards } from '../../api/history.ts'
import { readReached } from '../../api/reached.ts'

export interface Recent {
  /** The changes of each write, without the values of own keys. Both levels start with the newest. */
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

/** For each tenant that inherits from hidden ones. */
const inheritedMax = 100

/**
 * Finds the latest writes. Reads only the changes after an earlier result.
 *
 * @param roots tenants whose inherited changes the feed hides from the caller
 */
export async function findRecent (
  known: Recent, roots: string[], isWanted: (change: Change) => boolean, signal: AbortSignal
): Promise<Recent> {
  const last = await newestRevision(signal)
  const byEnd = new Map<number, Change[]>()
  const add = (change: Change): void => {
    if (!byEnd.has(endOf(change))) byEnd.set(endOf(change), [])
    byEnd.get(endOf(change))!.push(change)
  }
  let [after, scanned] = [last, 0]
  let oldest: Change | undefined
  for await (const range of searchBackwards({ filter: {}, after: known.last, last, shorten, signal })) {
    range.changes.filter(isWanted).forEach(add)
    after = range.after
    oldest = range.changes.at(-1) ?? oldest
    scanned += range.changes.length
    if (byEnd.size > writesMax || scanned >= changesMax || last - after >= revisionsMax) break
  }
  const inherited = new Map<number, Change>()
  for (const tenant of last > known.last ? roots : []) {
    const period = { own: 'false', since: String(Math.max(after, known.last)), until: String(last) }
    const { changes, hasMore } = await readReached(tenant, period, inheritedMax, signal)
    for (const change of changes) if (isWanted(change)) inherited.set(change.revision, change)
    if (!hasMore || changes.length === 0) continue
    oldest = changes.at(-1)!
    after = Math.max(after, oldest.revision - 1)
  }
  inherited.forEach(add)
  const found = [...byEnd].filter(([end]) => end > after).sort(([a], [b]) => b - a)
    .map(([, changes]) => changes.sort((a, b) => b.revision - a.revision))
  // After a gap, the earlier writes would wrongly appear as the next ones.
  const earlier = after <= known.last ? known : { writes: [], after, cutWrite: oldest && endOf(oldest) }
  return { ...earlier, last, writes: [...found, ...earlier.writes].slice(0, writesMax) }
}

function shorten (change: Change): Change {
  const { data, ...names } = change
  return change.type === 'collection-update' ? change : names
}
