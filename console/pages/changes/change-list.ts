import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { endOf, isTrialEvent, updateText, writesOf, type Change } from '../../api/change.ts'
import { follow } from '../../api/feed.ts'
import { lastEarlyRevision, newestRevision, searchBackwards, type Filter, type Range } from '../../api/history.ts'
import { excerptOf } from '../../parts/text/text-value.ts'

/** Older changes are removed from the list. */
const changesMax = 10_000
const writesMax = 1000

/** Each search for older changes ends after this many writes, or after this many changes. */
const writesStep = 50
const changesStep = 2000

export interface Selection {
  filter: Filter
  /** First and last time in milliseconds since 1970. Infinite if there is no limit. */
  from: number
  until: number
}

export interface ChangeList {
  /** The listed changes, with excerpts as their `data`. Undefined until the search has started. */
  range: Range | undefined
  /** The same changes by their write */
  writes: Change[][]
  isLastCut: boolean
  isFull: boolean
  /** True if the history has no older changes of the selection. */
  isComplete: boolean
  isSearching: boolean
  status: 'Live' | 'Connecting' | 'Paused' | 'Stopped' | 'Past'
  error: Error | undefined
  /** Searches for older changes. */
  more: () => void
}

/** The changes of a selection, newest first: new ones from the feed, and old ones from the history. */
export function useChangeList (selection: Selection, isPaused: boolean): ChangeList {
  const { filter, from, until } = selection
  const [isPast] = useState(until < Date.now())
  const [range, setRange] = useState<Range>()
  const [wanted, setWanted] = useState({ writes: writesStep, changes: changesStep })
  const [connection, setConnection] = useState<{ isConnected?: boolean, error?: Error | undefined }>({})
  const [feedError, setFeedError] = useState<Error>()
  const [searchError, setSearchError] = useState<Error>()
  /** The search ends after `first`, and the feed continues after `revision`. */
  const position = useRef({ first: 0, revision: 0 }).current
  const isListed = (change: Change): boolean => (
    timeOf(change) >= from && timeOf(change) <= until && !isTrialEvent(change))

  useTask(true, setFeedError, async (signal) => {
    const { first, last } = await revisionsOf(selection, signal)
    Object.assign(position, { first, revision: last })
    setRange({ changes: [], after: last, isTrimmed: false })
  })

  useTask(range !== undefined && !isPast && !isPaused, setFeedError, (signal) => {
    const received: Change[] = []
    const show = (): void => {
      const added = received.splice(0).reverse()
      setRange((shown) => withNewer(shown!, added))
    }
    return follow({
      filter,
      position,
      signal,
      onConnected: (isConnected, error) => setConnection({ isConnected, error }),
      onChanges (changes) {
        // Shows all changes that arrive before the next frame at once.
        if (received.length === 0) requestAnimationFrame(show)
        received.push(...changes.filter(isListed).map(shorten))
        // Browsers render no frames while the tab is hidden.
        if (received.length > changesMax) received.splice(0, received.length - changesMax - 1)
      },
    })
  })

  const found = useMemo(() => writesOf(range?.changes ?? []), [range])
  const count = range?.changes.length ?? 0
  const isAtEnd = range !== undefined && (range.isTrimmed || range.after <= position.first)
  // Only the start of the next write proves that the last one is whole.
  const hasEnough = found.length > wanted.writes || count >= Math.min(wanted.changes, changesMax)
  const needsMore = range !== undefined && !isAtEnd && !hasEnough
  const isSearching = needsMore && !isPaused && searchError === undefined
  useTask(isSearching, setSearchError, async (signal) => {
    let last = range!.after
    for await (const older of searchBackwards({ filter, after: position.first, last, shorten, signal })) {
      const [end, selected] = [last, older.changes.filter(isListed)]
      // The list has moved on if the feed has filled it meanwhile.
      setRange((shown) => shown!.after === end
        ? { ...older, gapEnd: shown!.gapEnd ?? older.gapEnd, changes: [...shown!.changes, ...selected] }
        : shown)
      last = older.after
    }
  })

  const writes = found.slice(0, wanted.writes)
  const unlisted = found[wanted.writes]?.[0]
  return {
    range: unlisted === undefined
      ? range
      : { ...range, changes: writes.flat(), after: endOf(unlisted), isTrimmed: false },
    writes,
    isLastCut: !isAtEnd && unlisted === undefined,
    isFull: writes.length >= writesMax || (unlisted === undefined && count >= changesMax),
    isComplete: isAtEnd && unlisted === undefined,
    isSearching,
    status: feedError !== undefined ? 'Stopped' : isPaused ? 'Paused' : isPast ? 'Past' : connection.isConnected ? 'Live' : 'Connecting',
    error: feedError ?? searchError ?? (isPaused ? undefined : connection.error),
    more () {
      setSearchError(undefined)
      setWanted({ writes: writes.length + writesStep, changes: count + changesStep })
    },
  }
}

/**
 * Starts a task each time that `isActive` becomes true, and aborts it when it becomes false. A normal effect waits for
 * the next frame, and a search would continue until then.
 */
function useTask (
  isActive: boolean, onError: (error: Error) => void, task: (signal: AbortSignal) => Promise<void>
): void {
  useLayoutEffect(() => {
    if (!isActive) return
    const aborter = new AbortController()
    task(aborter.signal).catch((error: Error) => { if (!aborter.signal.aborted) onError(error) })
    return () => aborter.abort()
  }, [isActive])
}

/** Returns the revisions after `first` up to `last`, which contain the times of a selection. */
async function revisionsOf (
  { filter, from, until }: Selection, signal: AbortSignal
): Promise<{ first: number, last: number }> {
  if (!(from <= until)) throw new Error('The times are invalid. Choose a time for From that is before Until.')
  // These two filters can make the node scan many changes for each step.
  const { author, tag, ...place } = filter
  const newest = await newestRevision(signal)
  const last = until === Infinity
    ? newest
    : await lastEarlyRevision(place, (change) => timeOf(change) <= until, newest, signal)
  const first = from === -Infinity ? 0 : await lastEarlyRevision(place, (change) => timeOf(change) < from, last, signal)
  // Starting one revision earlier reveals if `first` is only the start of a trimmed history.
  return { first: Math.max(0, first - 1), last }
}

function withNewer (range: Range, newer: Change[]): Range {
  const changes = [...newer, ...range.changes]
  const removed = changes[changesMax]
  if (removed === undefined) return { ...range, changes }
  return { changes: changes.slice(0, changesMax), after: removed.revision, isTrimmed: false }
}

function timeOf ({ timestamp }: Change): number {
  return Date.parse(timestamp)
}

function shorten (change: Change): Change {
  return change.data === undefined ? change : { ...change, data: updateText(change) ?? excerptOf(change.data) }
}
