import { useEffect, useRef, useState } from 'preact/hooks'

const timeoutMs = 10_000

function withTimeout (signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])
}

export interface Loaded<T> {
  /** Undefined until the first response. Stays the same while later requests fail. */
  value: T | undefined
  error: Error | undefined
  reload: () => void
}

/**
 * Loads data when the component appears and when an input changes.
 *
 * @param everySeconds repeats the request at this interval
 */
export function useLoaded<T> (
  load: (signal: AbortSignal) => Promise<T>, inputs: unknown[], everySeconds = 0
): Loaded<T> {
  const [state, setState] = useState<{ value?: T, error?: Error }>({})
  const [attempt, setAttempt] = useState(0)
  useEffect(() => {
    const aborter = new AbortController()
    let timer = 0
    const run = async (): Promise<void> => {
      try {
        const value = await load(withTimeout(aborter.signal))
        if (!aborter.signal.aborted) setState({ value })
      } catch (error) {
        if (!aborter.signal.aborted) setState((last) => ({ ...last, error: error as Error }))
      }
      if (everySeconds > 0 && !aborter.signal.aborted) timer = window.setTimeout(run, everySeconds * 1000)
    }
    void run()
    return () => {
      aborter.abort()
      clearTimeout(timer)
    }
  }, [...inputs, attempt])
  return { value: state.value, error: state.error, reload: () => setAttempt((count) => count + 1) }
}

export interface Page<Item, Position> {
  items: Item[]
  /** Start of the next page, or null after the last page */
  next: Position | null
}

export interface Pages<Item> {
  items: readonly Item[]
  isComplete: boolean
  error: Error | undefined
  /** Loads the next page, unless a page is being loaded. */
  more: () => void
}

const emptyList = { items: [], isComplete: false, error: undefined }

/** Loads a list page by page. Starts again when an input changes. */
export function usePages<Item, Position> (
  load: (after: Position | null, signal: AbortSignal) => Promise<Page<Item, Position>>, inputs: unknown[]
): Pages<Item> {
  const [state, setState] = useState<Omit<Pages<Item>, 'more'>>(emptyList)
  const list = useRef({ aborter: new AbortController(), next: null as Position | null, isBusy: true })
  const more = (): void => {
    const current = list.current
    if (current.isBusy || current.aborter.signal.aborted) return
    current.isBusy = true
    load(current.next, withTimeout(current.aborter.signal)).then(({ items, next }) => {
      if (current.aborter.signal.aborted) return
      current.next = next
      current.isBusy = next === null
      setState((last) => ({ items: [...last.items, ...items], isComplete: next === null, error: undefined }))
    }, (error: Error) => {
      if (current.aborter.signal.aborted) return
      current.isBusy = false
      setState((last) => ({ ...last, error }))
    })
  }
  useEffect(() => {
    const current = { aborter: new AbortController(), next: null, isBusy: false }
    list.current = current
    setState(emptyList)
    more()
    return () => current.aborter.abort()
  }, inputs)
  return { ...state, more }
}
