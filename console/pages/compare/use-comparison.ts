import { useLayoutEffect, useState } from 'preact/hooks'
import type { Change, ChangePage } from '../../../presentation/responses.ts'
import { ApiError, get, url } from '../../api/call.ts'
import { newestRevision } from '../../api/history.ts'
import type { Loaded } from '../../api/load.ts'
import { readComparison, type Comparison, type Selection } from './comparison.ts'

const pollMs = 1000
const timeoutMs = 30_000

/**
 * Loads a comparison, and loads it again after each change of its data. Polls the feeds of the columns, because a
 * browser opens at most six connections to a node. Applying the changes would need a second implementation of
 * inheritance. The last comparison stays until the next one has been loaded.
 */
export function useComparison (selection: Selection): Loaded<Comparison> {
  const [state, setState] = useState<{ value?: Comparison, error?: Error }>({})
  const [attempt, setAttempt] = useState(0)
  useLayoutEffect(() => {
    const aborter = new AbortController()
    let timer = 0
    let shown: { value: Comparison, revision: number } | undefined
    const update = async (): Promise<void> => {
      const start = performance.now()
      const signal = AbortSignal.any([aborter.signal, AbortSignal.timeout(timeoutMs)])
      try {
        const revision = await newestRevision(signal)
        const isCurrent = shown !== undefined && !await hasChanged(shown.value, shown.revision, revision, signal)
        const value = isCurrent ? shown!.value : await readComparison(selection, signal)
        shown = { value, revision }
        if (aborter.signal.aborted) return
        setState((last) => last.value === value && last.error === undefined ? last : { value })
      } catch (error) {
        if (aborter.signal.aborted) return
        setState((last) => ({ ...last, error: error as Error }))
      }
      // A large table whose data changes all the time must not keep the node busy.
      timer = window.setTimeout(update, Math.min(pollMs + 3 * (performance.now() - start), timeoutMs))
    }
    void update()
    return () => {
      aborter.abort()
      clearTimeout(timer)
    }
  }, [JSON.stringify(selection), attempt])
  return { value: state.value, error: state.error, reload: () => setAttempt((count) => count + 1) }
}

/** Returns true if the changes after `since`, up to `newest`, may concern the table. */
async function hasChanged (
  { columns, collection }: Comparison, since: number, newest: number, signal: AbortSignal
): Promise<boolean> {
  if (since === newest) return false
  const results = await Promise.all(columns.map(async ({ tenant }) => {
    try {
      const { changes, lastRevision } = await get<ChangePage>(
        url`changes?tenant=${tenant}&inherit=true&since=${since}`, signal)
      const isRelevant = (change: Change): boolean => change.collection === collection || change.key === undefined
      return lastRevision < newest || changes.some(isRelevant)
    } catch (error) {
      // The feed cannot continue, for example because sharing has ended.
      if (error instanceof ApiError && error.status >= 400 && error.status < 500) return true
      throw error
    }
  }))
  return results.includes(true)
}
