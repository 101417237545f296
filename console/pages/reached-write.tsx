import { authorText } from '../../presentation/author-text.ts'
import { useCaller } from '../api/caller.ts'
import { placeWithSource } from '../api/change.ts'
import { useLoaded } from '../api/load.ts'
import { readReached, readRoots, rootsMax, type PastChange } from '../api/reached.ts'
import { Approval, Bypass, hasOrigin } from '../parts/approval.tsx'
import { Difference } from '../parts/difference.tsx'
import { Failure } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'
import { timeText } from '../parts/text/format.ts'

const shownMax = 100

/**
 * The part of a write that has reached the tenants of a caller who cannot read the change itself.
 *
 * @param tenant without it, the page searches the tenants of the caller
 */
export function ReachedWrite ({ revision, tenant }: { revision: string, tenant: string | null }) {
  const caller = useCaller()
  const { value: parts, error } = useLoaded(async (signal) => {
    const reached = []
    for (const name of tenant === null ? (await readRoots(caller, signal)).slice(0, rootsMax) : [tenant]) {
      const part = await readReached(name, { write: revision }, shownMax, signal)
      if (part.changes.length > 0) reached.push({ ...part, name })
    }
    return reached
  }, [tenant])
  if (parts === undefined) return <Failure error={error} />
  const head = <><p class='path'><a href={link(['changes'])}>Changes</a></p><h1>Revision {revision}</h1></>
  const changes = parts.flatMap((part) => part.changes)
  const [last] = changes
  if (last === undefined) return <>{head}<p class='panel empty'>The history shows no effect of this write on your tenants.</p></>
  const messages = [...new Set(changes.flatMap(({ message }) => message ?? []))]
  return (
    <div class='review'>
      {head}
      <dl class='facts'>
        <dt>Time</dt><dd>{timeText(last.timestamp)}</dd>
        {last.author != null && <><dt>Author</dt><dd>{authorText(last.author, last)}</dd></>}
        {hasOrigin(last) && <><dt>Origin</dt><dd><Approval change={last} hasLink /></dd></>}
        {messages.length > 0 && <><dt>Message</dt><dd>{messages.join(' · ')}</dd></>}
      </dl>
      <Bypass change={last} />
      {parts.map((part) => <Part key={part.name} {...part} />)}
    </div>
  )
}

function Part ({ name, changes, hasMore }: { name: string, changes: PastChange[], hasMore: boolean }) {
  return (
    <>
      <h2>Changes that reached <a href={link(['changes'], { tenant: name })}>{name}</a></h2>
      <div class='panel card'>
        {changes.toReversed().map((change) => (
          <Difference
            key={change.revision} change={{ ...change, tenant: change.tenant! }} name={placeWithSource(change)}
            openLengthMax={10_000}
          />
        ))}
      </div>
      {hasMore && <p class='muted'>The write can have more changes. To list all, run changewell history with --since.</p>}
    </>
  )
}
