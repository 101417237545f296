import { useState } from 'preact/hooks'
import type { KeyHistory as Versions } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { url, type ApiError } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { callExact } from '../api/exact.ts'
import { timeText } from './text/format.ts'
import { usePages } from '../api/load.ts'
import type { Written } from '../api/written.ts'
import { Approval, Bypass, hasOrigin } from './approval.tsx'
import { Details } from './details.tsx'
import { DiffView } from './diff-view.tsx'
import { ExpiryNote } from './expiry.tsx'
import { Failure } from './notice.tsx'
import { Revert } from './revert.tsx'

interface Props {
  tenant: string
  collection: string
  name: string
  mayWrite: boolean
  /** Revision of the current value */
  revision: number | undefined
  onReverted: (written: Written) => void
}

const pageSize = 20

/** The changes of a key with their differences, newest first. Callers with the write role can revert the key. */
export function KeyHistory ({ tenant, collection, name, mayWrite, revision: current, onReverted }: Props) {
  const [reverted, setReverted] = useState<number>()
  const address = url`tenants/${tenant}/collections/${collection}/keys/${name}/history`
  const { items, isComplete, error, more } = usePages<Change, number>(async (before, signal) => {
    const query = `limit=${pageSize}${before === null ? '' : `&before=${before}`}`
    const { changes, next } = await callExact<Versions<string>>(`${address}?${query}`, { signal }).catch((reason: ApiError) => {
      // A new or inherited key has no history in this tenant.
      if (['KEY_NOT_FOUND', 'COLLECTION_NOT_FOUND'].includes(reason.code)) return { changes: [], next: null }
      throw reason
    })
    return { items: changes, next }
  }, [current])
  // The last item of a page is only the previous value for the item before it.
  const shown = isComplete ? items : items.slice(0, -1)
  if (isComplete && items.length === 0) return null
  return (
    <section>
      <h2>History</h2>
      <Failure error={error} />
      <div class='panel history'>
        {shown.map((change, at) => (
          <Details key={change.revision} summary={<Summary change={change} />}>
            <DiffView before={items[at + 1]?.data} after={change.data} />
            {hasOrigin(change) && <p><Approval change={change} hasLink /></p>}
            {/* A version that its own write has replaced was never visible. */}
            {mayWrite && at > 0 && (change.writeEnd ?? 0) < items[at - 1]!.revision && reverted !== change.revision && (
              <div class='actions'><button onClick={() => setReverted(change.revision)}>Revert to this revision</button></div>
            )}
            {reverted === change.revision && (
              <Revert
                tenant={tenant} collection={collection} name={name} revision={change.revision}
                onCancel={() => setReverted(undefined)}
                onDone={(written) => { setReverted(undefined); onReverted(written) }}
              />
            )}
          </Details>
        ))}
      </div>
      {!isComplete && items.length > 0 && <div class='actions'><button onClick={more}>Show older versions</button></div>}
    </section>
  )
}

function Summary ({ change }: { change: Change }) {
  const { revision, timestamp, type, author, message, promotedFrom } = change
  return (
    <>
      <span class='line'>
        <span>
          {message ?? (type === 'delete' ? 'Deleted' : 'Changed')}
          {promotedFrom !== undefined && <span class='source'> promoted from {promotedFrom.tenant}</span>}
          <ExpiryNote change={change} />
        </span>
        <span class='change-revision'>{revision}</span>
      </span>
      <span class='line muted'>
        <span><Bypass change={change} isBrief />{authorText(author, change)}<Approval change={change} /></span>
        <time dateTime={timestamp}>{timeText(timestamp)}</time>
      </span>
    </>
  )
}
