import { useState } from 'preact/hooks'
import { countText } from '../../../lib/amounts.ts'
import { authorText } from '../../../presentation/author-text.ts'
import type { Caller } from '../../../presentation/responses.ts'
import { canRead, useCaller } from '../../api/caller.ts'
import { endOf, type Change } from '../../api/change.ts'
import { Approval, Bypass } from '../../parts/approval.tsx'
import { link } from '../../parts/route.ts'
import { timeText } from '../../parts/text/format.ts'
import { ChangeLine } from './change-line.tsx'

/** A row starts with this many changes, and each click adds `moreCount`. */
const firstCount = 3
const moreCount = 50

/** Returns the link to the page of a change. Without a role on its ancestor, the page shows the inherited part. */
function changeLink (caller: Caller, { revision, tenant, from }: Change): string {
  return link(['changes', String(revision)], from === undefined || canRead(caller, from) ? {} : { tenant: tenant! })
}

interface Props {
  label: string
  /** From `writesOf` */
  writes: Change[][]
  /** True if the search has ended at the oldest write, which can have more changes. */
  isLastCut: boolean
}

/** One row for each write, with the differences of its first changes. */
export function WriteList ({ label, writes, isLastCut }: Props) {
  if (writes.length === 0) return null
  return (
    <ul class='panel items writes' aria-label={label}>
      {writes.map((changes, at) => (
        <WriteRow key={endOf(changes[0]!)} changes={changes} isCut={isLastCut && at === writes.length - 1} />
      ))}
    </ul>
  )
}

function WriteRow ({ changes, isCut }: { changes: Change[], isCut: boolean }) {
  const caller = useCaller()
  const [count, setCount] = useState(firstCount)
  // Values say more than the creation of their collection.
  const ordered = changes.toReversed().sort((a, b) => Number(a.key === undefined) - Number(b.key === undefined))
  const first = ordered[0]!
  const { author, timestamp } = first
  const message = ordered.find((change) => change.message)?.message
  const rest = changes.length - count
  return (
    <li>
      <a class='change' href={changeLink(caller, first)}>
        <span>
          <b>{message ?? countText(changes.length, 'change')}</b>{' '}
          <span class='muted'>{authorText(author, first)}</span> <Bypass change={first} isBrief /><Approval change={first} />
        </span>
        <span class='write-facts'>
          <time dateTime={timestamp}>{timeText(timestamp)}</time> <span class='change-revision' title='Revision'>{changes[0]!.revision}</span>
        </span>
      </a>
      {ordered.slice(0, count).map((change) => (
        <a key={`${change.revision} ${change.tenant}`} href={changeLink(caller, change)}><ChangeLine change={change} /></a>
      ))}
      {rest > 0 && (
        <button class='quiet' onClick={() => setCount(count + moreCount)}>and {isCut && 'at least '}{countText(rest, 'more change')}</button>
      )}
    </li>
  )
}
