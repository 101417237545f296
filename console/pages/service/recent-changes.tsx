import { useRef } from 'preact/hooks'
import { endOf, isConfiguration, writesOf, type Change } from '../../api/change.ts'
import { newestRevision } from '../../api/history.ts'
import { useLoaded } from '../../api/load.ts'
import { readReached } from '../../api/reached.ts'
import { Failure } from '../../parts/notice.tsx'
import { link } from '../../parts/route.ts'
import { WriteList } from '../changes/write-row.tsx'

const updateSeconds = 5
const writesMax = 6

/** For each tenant */
const changesMax = 100

interface Recent {
  revision: number
  writes: Change[][]
  isLastCut: boolean
}

/** The latest writes that have reached a service, including those to the defaults that it inherits. */
export function RecentChanges ({ roots }: { roots: string[] }) {
  const known = useRef<Recent>(null)
  const { value: recent, error } = useLoaded(async (signal) => {
    const revision = await newestRevision(signal)
    if (revision !== known.current?.revision) known.current = await readRecent(roots, revision, signal)
    return known.current
  }, [], updateSeconds)
  return (
    <section aria-label='Recent changes'>
      <div class='heading'><h2>Recent changes</h2></div>
      <Failure error={error} />
      {recent?.writes.length === 0 && <p class='panel empty'>No value has changed recently.</p>}
      {recent !== undefined && <WriteList label='Writes' writes={recent.writes} isLastCut={recent.isLastCut} />}
      <p class='hint muted'>
        Full history:
        {roots.map((tenant) => <a key={tenant} class='inline history-link' href={link(['changes'], { tenant })}>{tenant}</a>)}
      </p>
    </section>
  )
}

async function readRecent (roots: string[], revision: number, signal: AbortSignal): Promise<Recent> {
  const parts = await Promise.all(roots.map((tenant) => readReached(tenant, {}, changesMax, signal)))
  // The changes up to this revision have not been read for all tenants.
  const after = Math.max(0, ...parts.map(({ changes, hasMore }) => hasMore ? (changes.at(-1)?.revision ?? 1) - 1 : 0))
  const changes = parts.flatMap((part) => part.changes)
    .filter((change) => isConfiguration(change) && endOf(change) > after)
  const writes = writesOf(changes.sort((a, b) => b.revision - a.revision))
  return { revision, writes: writes.slice(0, writesMax), isLastCut: after > 0 && writes.length <= writesMax }
}
