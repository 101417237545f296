import { authorText } from '../../presentation/author-text.ts'
import { placeOf, type Change } from '../api/change.ts'
import { Approval } from '../parts/approval.tsx'
import { ExpiryNote } from '../parts/expiry.tsx'
import { link } from '../parts/route.ts'
import { timeText } from '../parts/text/format.ts'

/** One change in two lines. */
export function ChangeRow ({ change, href }: { change: Change, href?: string | undefined }) {
  const { revision, timestamp, type, author, message, data, from, promotedFrom } = change
  return (
    <a class='change' href={href ?? link(['changes', String(revision)])}>
      <span class='line'>
        <span class='change-place'><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> {placeOf(change)}{from !== undefined && <span class='source inherited'> from {from}</span>}{promotedFrom !== undefined && <span class='source'> promoted from {promotedFrom.tenant}</span>}<ExpiryNote change={change} /><Approval change={change} /></span>
        <span class='change-revision'>{revision}</span>
      </span>
      <span class='line muted'>
        <span>{[authorText(author, change), ...type === 'collection-update' ? [data, message] : [message ?? data]].filter((text) => text !== undefined).join(': ')}</span>
        <time dateTime={timestamp}>{timeText(timestamp)}</time>
      </span>
    </a>
  )
}
