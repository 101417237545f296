/**
 * Calls `work` with a signal that aborts after a timeout, or when the outer signal aborts.
 *
 * The built-in `AbortSignal.any([signal, AbortSignal.timeout(ms)])` is not reliable: Node.js can garbage-collect the
 * timeout before it fires (nodejs/node issue 57736).
 */
export async function withDeadline<Result> (
  ms: number, signal: AbortSignal, work: (signal: AbortSignal) => Promise<Result>
): Promise<Result> {
  const controller = new AbortController()
  const abort = (): void => controller.abort(signal.reason)
  const timer = setTimeout(() => {
    controller.abort(new DOMException(`timeout after ${ms} ms`, 'TimeoutError'))
  }, ms)
  if (signal.aborted) abort()
  else signal.addEventListener('abort', abort, { once: true })
  try {
    return await work(controller.signal)
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', abort)
  }
}

/** Resolves to the result of `work`, or rejects when the signal aborts. */
export async function untilAborted<Result> (work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  let abort = (): void => {}
  const aborted = new Promise<never>((_resolve, reject) => {
    abort = () => reject(signal.reason instanceof Error ? signal.reason : new Error('aborted', { cause: signal.reason }))
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
  })
  try {
    return await Promise.race([aborted, work])
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/** Resolves to the result of `work`, or rejects after a timeout. The work itself continues. */
export function within<Result> (ms: number, work: Promise<Result>): Promise<Result> {
  return withDeadline(ms, new AbortController().signal, (limited) => untilAborted(work, limited))
}
