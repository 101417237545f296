import { authorText } from '../../presentation/author-text.ts'
import type { Caller } from '../../presentation/responses.ts'
import { canRead, useCaller } from '../api/caller.ts'
import { placeOf, type Change } from '../api/change.ts'
import { Approval, Bypass } from '../parts/approval.tsx'
import { ExpiryNote } from '../parts/expiry.tsx'
import { link } from '../parts/route.ts'
import { timeText } from '../parts/text/format.ts'

/** Returns the link to the page of a change. Without a role on its ancestor, the page shows the inherited part. */
export function changeLink (caller: Caller, { revision, tenant, from }: Change): string {
  return link(['changes', String(revision)], from === undefined || canRead(caller, from) ? {} : { tenant: tenant! })
}

/** One change in two lines. */
export function ChangeRow ({ change }: { change: Change }) {
  const { revision, timestamp, type, author, message, data, from, promotedFrom } = change
  return (
    <a class='change' href={changeLink(useCaller(), change)}>
      <span class='line'>
        <span class='change-place'><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> {placeOf(change)}{from !== undefined && <span class='source inherited'> from {from}</span>}{promotedFrom !== undefined && <span class='source'> promoted from {promotedFrom.tenant}</span>}<ExpiryNote change={change} /><Approval change={change} /></span>
        <span class='change-revision'>{revision}</span>
      </span>
      <span class='line muted'>
        <span><Bypass change={change} isBrief />{[authorText(author, change), ...type === 'collection-update' ? [data, message] : [message ?? data]].filter((text) => text !== undefined).join(': ')}</span>
        <time dateTime={timestamp}>{timeText(timestamp)}</time>
      </span>
    </a>
  )
}
