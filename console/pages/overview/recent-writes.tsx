import { useRef } from 'preact/hooks'
import { countText, numberText } from '../../../lib/amounts.ts'
import type { Caller } from '../../../presentation/responses.ts'
import { authorText } from '../../../presentation/author-text.ts'
import { patternCovers } from '../../../model/tenant-pattern.ts'
import { useCaller } from '../../api/caller.ts'
import { endOf, isConfiguration, placeWithSource, type Change } from '../../api/change.ts'
import { useLoaded } from '../../api/load.ts'
import { readPastChange } from '../../api/past-change.ts'
import { readRoots, rootsMax, type PastChange } from '../../api/reached.ts'
import { Approval, Bypass } from '../../parts/approval.tsx'
import { Difference } from '../../parts/difference.tsx'
import { Moment } from '../../parts/moment.tsx'
import { Failure } from '../../parts/notice.tsx'
import { link } from '../../parts/route.ts'
import { changeLink } from '../changes/write-row.tsx'
import { findRecent, type Recent } from './recent.ts'

const updateSeconds = 5
const shownChanges = 3

/** The latest writes to the tenants of the caller, with their differences. */
export function RecentWrites () {
  const caller = useCaller()
  const known = useRef<Recent>({ writes: [], after: 0, last: 0 })
  const { value: recent, error } = useLoaded(async (signal) => {
    const roots = (await readRoots(caller, signal)).filter((name) => name.includes('/'))
    const isWanted = (change: Change): boolean => concerns(caller, change)
    known.current = await findRecent(known.current, roots.slice(0, rootsMax), isWanted, signal)
    return { ...known.current, rootCount: roots.length }
  }, [], updateSeconds)
  return (
    <section aria-label='Changed in your tenants'>
      <div class='heading'><h2>Changed in your tenants</h2><a href={link(['changes'])}>Full history</a></div>
      <Failure error={error} />
      {recent !== undefined && recent.rootCount > rootsMax && (
        <p class='muted'>Inherited changes appear for {rootsMax} of your tenants. For another one, open its changes.</p>
      )}
      {recent?.writes.length === 0 && (
        <p class='panel empty'>{recent.after === 0 ? 'Nothing has changed yet.' : `Nothing has changed after revision ${numberText(recent.after)}.`}</p>
      )}
      {recent?.writes.map((changes) => (
        <Write key={changes[0]!.revision} changes={changes} isCut={endOf(changes[0]!) === recent.cutWrite} />
      ))}
    </section>
  )
}

/** Selects the tenants that the caller can change or approve, and their ancestors, which can share values with them. */
function concerns (caller: Caller, change: Change): boolean {
  if (!isConfiguration(change)) return false
  const tenant = change.tenant!
  const own = [...caller.write, ...caller.propose ?? [], ...caller.approve ?? []]
  const depth = tenant.split('/').length
  return own.length === 0 || own.some((pattern) => patternCovers(pattern.split('/').slice(0, depth).join('/'), tenant))
}

function Write ({ changes, isCut }: { changes: Change[], isCut: boolean }) {
  const last = changes[0]!
  const inherited = changes.find(({ from }) => from !== undefined)
  const href = changeLink(useCaller(), inherited ?? last)
  const { revision, message, author, timestamp, expired } = last
  const shown = changes.slice(0, shownChanges).reverse()
  const rest = changes.length - shown.length
  return (
    <article class='panel card'>
      <div class='card-head'>
        <h3><a href={href}>{message || `Revision ${revision}`}</a></h3>
        <Moment time={timestamp} />
        <small class='muted'><Bypass change={last} isBrief />{expired ? 'a temporary value has ended' : authorText(author, last)}<Approval change={last} hasLink /></small>
      </div>
      {shown.map((change) => <PastDifference key={change.revision} change={change} />)}
      {rest > 0 && (
        <a class='card-foot' href={inherited === undefined ? link(['changes'], { from: timestamp, until: timestamp }) : href}>and {isCut && 'at least '}{countText(rest, 'more change')}</a>
      )}
    </article>
  )
}

function PastDifference ({ change }: { change: Change }) {
  const { value, error } = useLoaded(async (signal) => (
    // An inherited change already has its values.
    change.key === undefined || change.from !== undefined ? change as PastChange : readPastChange(change, signal)), [])
  if (value == null) {
    const note = value === null ? 'The values are not available under these names.' : error?.message
    return <div class='difference'><span class='difference-head'><code>{placeWithSource(change)}</code> <span class='muted'>{note}</span></span></div>
  }
  const shown = { ...value, tenant: value.tenant!, keepPrevious: value.previousJson !== undefined }
  return <Difference change={shown} name={placeWithSource(change)} openLengthMax={1000} />
}
