import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { placeOf, updateText, type Change } from '../../api/change.ts'
import { readPastChange } from '../../api/past-change.ts'
import type { PastChange } from '../../api/reached.ts'
import { ExpiryNote } from '../../parts/expiry.tsx'
import { briefDifference, type BriefDifference } from './brief-difference.ts'

const timeoutMs = 10_000

/** The lines of all lists read their previous values one after another, so a busy feed cannot flood the node. */
let lastRead: Promise<unknown> = Promise.resolve()

/** One change with its differences. The feed has no previous values, so a line reads its own when it is in view. */
export function ChangeLine ({ change }: { change: Change }) {
  const { type, key, data, from, promotedFrom } = change
  const line = useRef<HTMLSpanElement>(null)
  const isPast = 'previous' in change
  const [loaded, setLoaded] = useState<BriefDifference>()
  const given = useMemo(() => isPast && key !== undefined ? briefDifference(change as PastChange) : undefined, [])
  useEffect(() => {
    if (isPast || key === undefined) return
    const aborter = new AbortController()
    const read = async (): Promise<void> => {
      aborter.signal.throwIfAborted()
      const found = await readPastChange(change, AbortSignal.any([aborter.signal, AbortSignal.timeout(timeoutMs)]))
      if (found !== null) setLoaded(briefDifference(found))
    }
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return
      observer.disconnect()
      // After an error, the line keeps the new value, and the page of the change has the details.
      lastRead = lastRead.then(read).catch(() => {})
    }, { rootMargin: '300px' })
    observer.observe(line.current!)
    return () => {
      observer.disconnect()
      aborter.abort()
    }
  }, [])
  const difference = given ?? loaded
  // The data of a creation is only an id. A list from the feed already has the text for an update.
  const text = type.endsWith('create') ? undefined : isPast ? updateText(change) ?? data : data
  return (
    <span class='change-line' ref={line}>
      <span>
        {type !== 'put' && <><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> </>}{placeOf(change)}
        {from !== undefined && <span class='source inherited'> from {from}</span>}
        {promotedFrom !== undefined && <span class='source'> promoted from {promotedFrom.tenant}</span>}
        <ExpiryNote change={change} />
      </span>{' '}
      <span>{difference !== undefined ? <Values {...difference} /> : type === 'put' ? <code>{text}</code> : text}</span>
    </span>
  )
}

function Values ({ lines, note }: BriefDifference) {
  return (
    <>
      {lines.map(({ field, before, after }, at) => (
        <code key={at}>
          {field !== '' && <span class='muted'>{field}: </span>}
          {before !== undefined && <del>{before}</del>}
          {before !== undefined && after !== undefined && ' → '}
          {after !== undefined && <ins>{after}</ins>}
        </code>
      ))}
      {note !== '' && <small class='muted'>{note}</small>}
    </>
  )
}
