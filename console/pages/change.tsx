import { useState } from 'preact/hooks'
import { authorText } from '../../presentation/author-text.ts'
import { ApiError, url } from '../api/call.ts'
import { canPropose, useCaller } from '../api/caller.ts'
import { placeOf, updateText, type Change } from '../api/change.ts'
import { callExact } from '../api/exact.ts'
import { timeText } from '../parts/text/format.ts'
import { membersOf } from '../../model/json/json-text.ts'
import { useLoaded } from '../api/load.ts'
import { readPastChange } from '../api/past-change.ts'
import { Approval, Bypass, hasOrigin } from '../parts/approval.tsx'
import { DiffView } from '../parts/diff-view.tsx'
import { ExpiryNote } from '../parts/expiry.tsx'
import { Failure } from '../parts/notice.tsx'
import { Revert } from '../parts/revert.tsx'
import { Undo } from '../parts/undo.tsx'
import { ValueView } from '../parts/value-view.tsx'
import { link, useRoute } from '../parts/route.ts'
import { ReachedWrite } from './reached-write.tsx'

/** One change of the history, or the part of its write that has reached the tenant in the address. */
export function ChangePage ({ revision }: { revision: string }) {
  const tenant = useRoute().query.get('tenant')
  return tenant === null ? <StoredChange revision={revision} /> : <ReachedWrite revision={revision} tenant={tenant} />
}

function StoredChange ({ revision }: { revision: string }) {
  const { value: change, error } = useLoaded((signal) => callExact<Change>(url`changes/${revision}`, { signal }), [])
  if (error instanceof ApiError && error.code === 'FORBIDDEN') return <ReachedWrite revision={revision} tenant={null} />
  if (change === undefined) return <Failure error={error} />
  const { tenant, collection, key, type, timestamp, author, message, writeEnd, tags = [], promotedFrom } = change
  const update = updateText(change)
  const data = update === undefined ? change.data : membersOf(change.data!).get('schema')
  return (
    <>
      <p class='path'><a href={link(['changes'])}>Changes</a></p>
      <h1>Revision {revision}</h1>
      <dl class='facts'>
        <dt>Change</dt><dd><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> {update}<ExpiryNote change={change} /></dd>
        <dt>Place</dt>
        <dd>
          {key === undefined && update === undefined
            ? placeOf(change)
            : <a href={link(['data', tenant!, collection!, ...key === undefined ? [] : [key]])}>{placeOf(change)}</a>}
        </dd>
        {promotedFrom !== undefined && (
          <><dt>Promoted from</dt><dd>{promotedFrom.tenant} at revision {promotedFrom.revision}</dd></>
        )}
        <dt>Time</dt><dd>{timeText(timestamp)}</dd>
        {writeEnd !== undefined && (
          <><dt>Write</dt><dd>atomic, ends at <a href={link(['changes', String(writeEnd)])}>revision {writeEnd}</a></dd></>
        )}
        {author != null && <><dt>Author</dt><dd>{authorText(author, change)}</dd></>}
        {hasOrigin(change) && <><dt>Origin</dt><dd><Approval change={change} hasLink /></dd></>}
        {message != null && <><dt>Message</dt><dd>{message}</dd></>}
        {tags.length > 0 && <><dt>Tags</dt><dd>{tags.join(', ')}</dd></>}
      </dl>
      <Bypass change={change} />
      {tenant !== undefined && (type !== 'put' || key !== undefined) && <UndoAction tenant={tenant} revision={change.revision} />}
      {key !== undefined && <Effect change={change} />}
      {data !== undefined && (update === undefined || data !== 'null') && <><h2>{update === undefined ? 'Value' : 'Schema'}</h2><ValueView json={data} /></>}
    </>
  )
}

/** Takes back the write that contains a change, then shows the last change of the undo. */
function UndoAction ({ tenant, revision }: { tenant: string, revision: number }) {
  const [isUndoing, setUndoing] = useState(false)
  if (!canPropose(useCaller(), tenant)) return null
  if (!isUndoing) return <div class='actions'><button onClick={() => setUndoing(true)}>Undo this write</button></div>
  return <Undo revision={revision} onCancel={() => setUndoing(false)} onDone={(last) => { location.hash = link(['changes', String(last)]) }} />
}

/** The differences to the previous value of the key, and a way back. */
function Effect ({ change }: { change: Change }) {
  const mayRevert = canPropose(useCaller(), change.tenant!)
  const { value: earlier, error } = useLoaded((signal) => readPastChange(change, signal), [])
  if (earlier === undefined) return <Failure error={error} />
  if (earlier === null) return <p class='muted'>The previous value is not available under the names in this change.</p>
  return (
    <>
      <h2>Differences</h2>
      {earlier.inheritedFrom !== undefined && <p class='muted'>The key then inherits the value of {earlier.inheritedFrom}.</p>}
      <DiffView before={earlier.before} after={change.data ?? earlier.inherited} />
      {mayRevert && <RevertBefore change={change} revision={earlier.previous} />}
    </>
  )
}

/** Reverts the key of a change, or its collection. */
function RevertBefore ({ change, revision }: { change: Change, revision: number }) {
  const { tenant, collection, key } = change as Required<Change>
  const [scope, setScope] = useState<'key' | 'collection' | null>(null)
  if (scope === null) {
    return (
      <div class='actions'>
        <button onClick={() => setScope('key')}>Revert the key to before this write</button>
        <button onClick={() => setScope('collection')}>Revert the collection to before this write</button>
      </div>
    )
  }
  return (
    <Revert
      tenant={tenant} collection={collection} {...scope === 'key' && { name: key }} revision={revision}
      onCancel={() => setScope(null)}
      onDone={() => { location.hash = link(['data', tenant, collection, ...scope === 'key' ? [key] : []]) }}
    />
  )
}
