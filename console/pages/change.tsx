import { useState } from 'preact/hooks'
import { authorText } from '../../presentation/author-text.ts'
import { ApiError, url } from '../api/call.ts'
import { canPropose, useCaller } from '../api/caller.ts'
import { placeOf, updateText, type Change } from '../api/change.ts'
import { callExact } from '../api/exact.ts'
import { timeText } from '../parts/text/format.ts'
import { membersOf } from '../../model/json/json-text.ts'
import { useLoaded, type Loaded } from '../api/load.ts'
import { readPastChange } from '../api/past-change.ts'
import type { PastChange } from '../api/reached.ts'
import { Approval, Bypass, hasOrigin } from '../parts/approval.tsx'
import { Details } from '../parts/details.tsx'
import { DiffView } from '../parts/diff-view.tsx'
import { Dropdown } from '../parts/dropdown.tsx'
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
  return change === undefined ? <Failure error={error} /> : <Sections change={change} />
}

function Sections ({ change }: { change: Change }) {
  const past = useLoaded(async (signal) => change.key === undefined ? null : await readPastChange(change, signal), [])
  return (
    <>
      <p class='path'><a href={link(['changes'])}>Changes</a></p>
      <WaysBack change={change} previous={past.value?.previous} />
      <Facts change={change} />
      <Bypass change={change} />
      {change.key === undefined ? <Content change={change} /> : <Effect change={change} past={past} />}
    </>
  )
}

/**
 * The heading, with the undo of the whole write, and the reverts of its key and its collection.
 *
 * @param previous the revision before the write, if the history still has the key at that revision
 */
function WaysBack ({ change, previous }: { change: Change, previous: number | undefined }) {
  const { revision, tenant, collection, key, type } = change
  const caller = useCaller()
  const [task, setTask] = useState<'undo' | 'key' | 'collection'>()
  const isEvent = type === 'put' && key === undefined
  const mayUndo = tenant !== undefined && !isEvent && canPropose(caller, tenant)
  const close = (): void => setTask(undefined)
  const showReverted = (): void => { location.hash = link(['data', tenant!, collection!, ...task === 'key' ? [key!] : []]) }
  return (
    <>
      <div class='heading'>
        <h1>Revision {revision}</h1>
        {mayUndo && task === undefined && <button class='primary' onClick={() => setTask('undo')}>Undo this write</button>}
        {mayUndo && previous !== undefined && (
          <Dropdown label='Actions'>
            <button onClick={() => setTask('key')}>Revert the key to before this write</button>
            <button onClick={() => setTask('collection')}>Revert the collection to before this write</button>
          </Dropdown>
        )}
      </div>
      {task === 'undo' && (
        <Undo revision={revision} onCancel={close} onDone={(last) => { location.hash = link(['changes', String(last)]) }} />
      )}
      {(task === 'key' || task === 'collection') && (
        <Revert
          key={task} tenant={tenant!} collection={collection} name={task === 'key' ? key : undefined} revision={previous!}
          onCancel={close} onDone={showReverted}
        />
      )}
    </>
  )
}

function Facts ({ change }: { change: Change }) {
  const { tenant, collection, key, type, timestamp, author, message, writeEnd, tags = [], promotedFrom } = change
  const update = updateText(change)
  return (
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
  )
}

/** The data of a change without a key, such as an event or a schema. */
function Content ({ change }: { change: Change }) {
  if (change.data === undefined) return null
  if (updateText(change) === undefined) return <><h2>Value</h2><ValueView json={change.data} /></>
  const schema = membersOf(change.data).get('schema') ?? 'null'
  return schema === 'null' ? null : <><h2>Schema</h2><ValueView json={schema} /></>
}

/** The differences to the previous value of the key. Without that value, the whole new one. */
function Effect ({ change, past: { value: earlier, error } }: { change: Change, past: Loaded<PastChange | null> }) {
  if (earlier === undefined && error === undefined) return null
  if (earlier == null) {
    return (
      <>
        <Failure error={error} />
        {earlier === null && <p class='muted'>The previous value is not available under the names in this change.</p>}
        <Content change={change} />
      </>
    )
  }
  return (
    <section class='others'>
      <h2>Differences</h2>
      {earlier.inheritedFrom !== undefined && <p class='muted'>The key then inherits the value of {earlier.inheritedFrom}.</p>}
      <DiffView before={earlier.before} after={change.data ?? earlier.inherited} />
      {change.data !== undefined && <Details summary='Whole value'><ValueView json={change.data} /></Details>}
    </section>
  )
}
