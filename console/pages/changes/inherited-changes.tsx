import { useState } from 'preact/hooks'
import type { TenantHistory } from '../../../presentation/responses.ts'
import { url, type ApiError } from '../../api/call.ts'
import { writesOf, type Change } from '../../api/change.ts'
import { callExact } from '../../api/exact.ts'
import { useLoaded } from '../../api/load.ts'
import { Failure } from '../../parts/notice.tsx'
import type { Selection } from './change-list.ts'
import { WriteList } from './write-row.tsx'

const refreshSeconds = 5

/** Number of writes and of pages at first. Each click for older changes doubles it. */
const firstCount = 5

/** The changes of ancestors that have reached the tenant of a selection. Shows nothing if there are none. */
export function InheritedChanges ({ selection, isPaused }: { selection: Selection, isPaused: boolean }) {
  const [count, setCount] = useState(firstCount)
  const { value: found, error } = useLoaded(
    (signal) => readInherited(selection, count, signal), [count, isPaused], isPaused ? 0 : refreshSeconds)
  // The list of the tenant's own changes reports a wrong name or a missing right.
  if (found === undefined) return [403, 404].includes((error as ApiError)?.status) ? null : <Failure error={error} />
  if (found.writes.length === 0 && !found.hasMore) return null
  return (
    <section class='inherited-changes' aria-label='Inherited changes'>
      <h2>Inherited changes</h2>
      <Failure error={error} />
      <WriteList label='Inherited writes' writes={found.writes} isLastCut={found.isLastCut} />
      {found.hasMore && <button class='quiet' onClick={() => setCount(2 * count)}>Show older inherited changes</button>}
      <h2>Own changes</h2>
    </section>
  )
}

/** Returns up to `count` writes from up to `count` pages. */
async function readInherited (
  selection: Selection, count: number, signal: AbortSignal
): Promise<{ writes: Change[][], isLastCut: boolean, hasMore: boolean }> {
  const { tenant, collection } = selection.filter
  const query = new URLSearchParams({ inherit: 'true', own: 'false', ...collection !== undefined && { collection } })
  const changes: Change[] = []
  let hasMore = true
  for (let pages = 0; hasMore && pages < count && writesOf(changes).length <= count; pages++) {
    const page = await callExact<TenantHistory<string>>(`${url`tenants/${tenant}/history`}?${query}`, { signal })
    changes.push(...page.changes.filter((change) => isSelected(change, selection)))
    hasMore = page.next !== null
    query.set('before', String(page.next))
  }
  const writes = writesOf(changes)
  const hasUnlisted = writes.length > count
  return { writes: writes.slice(0, count), isLastCut: hasMore && !hasUnlisted, hasMore: hasMore || hasUnlisted }
}

function isSelected (change: Change, { filter: { key, tag, author }, from, until }: Selection): boolean {
  const time = Date.parse(change.timestamp)
  if (time < from || time > until) return false
  if (tag !== undefined && change.tags?.includes(tag) !== true) return false
  if (author !== undefined && change.author !== author) return false
  // The sharing concerns every key.
  return key === undefined || change.key === undefined || change.key === key
}
