export interface RepeatOptions {
  /** Receives the error of a run, unless it repeats the previous one. Without this function, errors are ignored. */
  onError?: (error: Error) => void
  /** Returns true for an error that needs neither a report nor a pause. */
  isHarmless?: (error: Error) => boolean
  /** For a task that tracks its own work in progress. Neither the next run nor the stop waits for such a task. */
  canOverlap?: boolean
}

/** Pause after an error, so that a full disk does not cause a busy loop. */
const failurePauseMs = 500

/**
 * Runs a task after each interval, unless it is still running. The timer does not keep the process alive.
 *
 * @returns a function that stops the timer, aborts the signal of the task, and waits for the current run
 */
export function repeat (
  intervalMs: number, task: (signal: AbortSignal) => Promise<unknown>, options: RepeatOptions = {}
): () => Promise<void> {
  const { onError, isHarmless, canOverlap = false } = options
  const stopping = new AbortController()
  let running: Promise<void> | null = null
  let reported: string | null = null
  let pausedUntil = 0

  function fail (error: Error): void {
    if (onError === undefined || stopping.signal.aborted || isHarmless?.(error) === true) return
    pausedUntil = performance.now() + failurePauseMs
    if (error.message !== reported) onError(error)
    reported = error.message
  }

  const timer = setInterval(() => {
    if (running !== null || performance.now() < pausedUntil) return
    const run = task(stopping.signal)
    // An overlapping run may have skipped the failing work, so its success does not end a series of errors.
    if (canOverlap) run.catch(fail)
    else running = run.then(() => { reported = null }, fail).finally(() => { running = null })
  }, intervalMs).unref()

  return async () => {
    clearInterval(timer)
    stopping.abort()
    await running
  }
}
