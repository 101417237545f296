import { useState } from 'preact/hooks'
import { instantsOf } from '../../lib/local-time.ts'
import { useChangeList, type ChangeList, type Selection } from './changes/change-list.ts'
import { InheritedChanges } from './changes/inherited-changes.tsx'
import { WriteList } from './changes/write-row.tsx'
import { timeText } from '../parts/text/format.ts'
import { countText, numberText } from '../../lib/amounts.ts'
import { Failure } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'

const filters = { tenant: 'Tenant', collection: 'Collection', key: 'Key', tag: 'Tag', author: 'Author' }

const times = { from: 'From', until: 'Until' }

/** The live change feed and the history. After a pause, the feed continues at the same revision. */
export function ChangesPage ({ query }: { query: URLSearchParams }) {
  const [isPaused, setPaused] = useState(false)
  const selection = selectionOf(query)
  const list = useChangeList(selection, isPaused)
  const { writes, isLastCut, status, error } = list
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const fields = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Record<string, string>
    // The link selects the same changes in every time zone.
    fields.from &&= new Date(fields.from).toISOString()
    // If a change of the clocks repeats the time, the period includes both.
    fields.until &&= (instantsOf(Date.parse(`${fields.until}Z`)).at(-1) ?? new Date(fields.until)).toISOString()
    location.hash = link(['changes'], fields as Record<string, string>)
  }
  return (
    <>
      <div class='heading'>
        <h1>Changes</h1>
        <span class={`status ${status.toLowerCase()}`} role='status'>{status}</span>
        <button onClick={() => setPaused(!isPaused)} disabled={status === 'Stopped'}>{isPaused ? 'Continue' : 'Pause'}</button>
      </div>
      <form class='filters' onSubmit={onSubmit}>
        {Object.entries(filters).map(([name, label]) => (
          <input
            key={name} name={name} aria-label={label} placeholder={label} defaultValue={query.get(name) ?? ''}
            spellcheck={false} autocapitalize='off'
          />
        ))}
        <div class='times'>
          {Object.entries(times).map(([name, label]) => (
            <label key={name}>{label}<input type='datetime-local' step='1' name={name} defaultValue={fieldText(query.get(name))} /></label>
          ))}
          <button>Filter</button>
        </div>
      </form>
      <Failure error={error} />
      {query.get('tenant')?.includes('/') && <InheritedChanges selection={selection} isPaused={isPaused} />}
      <div class='changes'><WriteList label='Changes' writes={writes} isLastCut={isLastCut} /></div>
      <Extent {...list} isPaused={isPaused} />
    </>
  )
}

function selectionOf (query: URLSearchParams): Selection {
  const { from, until, ...filter } = Object.fromEntries(query)
  // A collection belongs to one tenant. Without a collection, the filter includes the child tenants.
  if (filter.tenant !== undefined && filter.collection === undefined) filter.descendants = 'true'
  // The page shows whole seconds, so `until` includes its second.
  const last = until === undefined ? Infinity : Date.parse(until) + 999
  return { filter, from: from === undefined ? -Infinity : Date.parse(from), until: last }
}

function fieldText (time: string | null): string {
  return time === null || Number.isNaN(Date.parse(time)) ? '' : timeText(time)
}

/** Says how much of the history the list covers. */
function Extent (props: ChangeList & { isPaused: boolean }) {
  const { range, writes, isFull, isComplete, isSearching, isPaused, more } = props
  if (range === undefined) return null
  const count = countText(range.changes.length, 'change') + (writes.length < range.changes.length ? ` in ${countText(writes.length, 'write')}` : '')
  const gap = range.gapEnd && `Tenants with a history limit lack changes up to revision ${numberText(range.gapEnd)}.`
  if (isComplete && !range.isTrimmed) return <p class='muted extent'>{count}. {gap ?? 'The search is complete.'}</p>
  return (
    <p class='muted extent'>
      {count} after revision {numberText(range.after)}.{' '}{gap && `${gap} `}
      {range.isTrimmed
        ? 'Older changes were removed from the history.'
        : isFull
          ? 'The list is full. To see older changes, set Until.'
          : isSearching ? 'Searching older changes.' : !isPaused && <button class='quiet' onClick={more}>Search older changes</button>}
    </p>
  )
}
