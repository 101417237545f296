/** Keeps the process running until the promise settles. Connections and timers of this package do not. */
export async function keepAlive<Result> (promise: Promise<Result>): Promise<Result> {
  const timer = setInterval(() => {}, 2 ** 30)
  try {
    return await promise
  } finally {
    clearInterval(timer)
  }
}

/**
 * Runs a task with a signal that aborts with `outer`, or after the time. `AbortSignal.any` would keep each of these
 * signals in memory as long as `outer` exists.
 */
export async function withLimit<Result> (
  outer: AbortSignal | undefined, timeoutMs: number | undefined,
  task: (signal: AbortSignal, abort: () => void) => Promise<Result>
): Promise<Result> {
  const limit = new AbortController()
  const abort = (): void => limit.abort()
  const timer = timeoutMs === undefined ? undefined : setTimeout(abort, timeoutMs).unref()
  if (outer?.aborted === true) abort()
  outer?.addEventListener('abort', abort)
  try {
    return await task(limit.signal, abort)
  } finally {
    clearTimeout(timer)
    outer?.removeEventListener('abort', abort)
  }
}
