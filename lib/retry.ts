import { setTimeout as sleep } from 'node:timers/promises'

export interface RetryOptions {
  maxMs: number
  signal: AbortSignal
  /** Called before each delay. It can throw to end the retries. `isNew` is false if the error repeats the last one. */
  onFailure: (error: Error, isNew: boolean) => void
}

const firstDelayMs = 200

/** Returns a delay that doubles with each step. The first step is 0. */
export function backoffMs (step: number, minMs: number, maxMs: number): number {
  return Math.min(minMs * 2 ** step, maxMs)
}

/** Returns 50% to 100% of a delay, so that processes that have failed together do not retry together. */
export function withJitter (delayMs: number): number {
  return delayMs * (0.5 + Math.random() / 2)
}

/** Repeats an attempt with exponential backoff until it succeeds. Rejects if the signal aborts. */
export async function retry<Result> (
  attempt: () => Promise<Result>, { maxMs, signal, onFailure }: RetryOptions
): Promise<Result> {
  let lastMessage: string | undefined
  for (let step = 0; ; step++) {
    signal.throwIfAborted()
    try {
      return await attempt()
    } catch (error) {
      signal.throwIfAborted()
      const { message } = error as Error
      onFailure(error as Error, message !== lastMessage)
      lastMessage = message
      await sleep(backoffMs(step, firstDelayMs, maxMs), undefined, { signal })
    }
  }
}
