export interface PauseOptions {
  /** Upper limit of the random part of the delay. */
  randomMsMax?: number
  /** Replaces the limit that doubles with each failure. */
  limitMs?: number
  /** Ends the pause when it aborts. */
  signal?: AbortSignal | undefined
}

/** Delays the attempts of a request that fails repeatedly. */
export class Backoff {
  /** Functions that shorten the current pauses of all requests of a client. */
  readonly #pauses: Set<() => void>
  readonly #firstMsMax: number
  /** Consecutive failures. */
  #failures = 0
  /** Consecutive pauses that were shortened. */
  #shortPauses = 0

  /** @param firstMsMax upper limit of the first random delay; the limit doubles with each failure */
  constructor (pauses: Set<() => void>, firstMsMax = 200) {
    this.#pauses = pauses
    this.#firstMsMax = firstMsMax
  }

  /** Reports a success. Other requests can now succeed too, so their pauses end within about a second. */
  succeeded (): void {
    this.#failures = 0
    this.#shortPauses = 0
    for (const shorten of this.#pauses) shorten()
  }

  /**
   * Waits before the next attempt. The delay is random, so that clients reconnect at different times after the restart
   * of a node.
   *
   * @param retryAfterMs the delay that the node has requested
   */
  async pause (retryAfterMs: number, options: PauseOptions = {}): Promise<void> {
    const { randomMsMax = 2000, limitMs = this.#firstMsMax * 2 ** this.#failures, signal } = options
    if (signal?.aborted === true) return
    this.#failures++
    const random = Math.random()
    const delayMs = retryAfterMs + random * Math.min(randomMsMax, limitMs)
    // If this request always fails while others succeed, it must not be repeated after each of their successes.
    const shortDelayMs = Math.min(delayMs, random * 1000 * 2 ** this.#shortPauses)
    const startedAt = performance.now()
    let isShort = false
    await new Promise<void>((resolve) => {
      const end = (): void => {
        clearTimeout(timer)
        this.#pauses.delete(shorten)
        signal?.removeEventListener('abort', end)
        resolve()
      }
      const shorten = (): void => {
        this.#pauses.delete(shorten)
        isShort = true
        clearTimeout(timer)
        timer = setTimeout(end, Math.max(0, startedAt + shortDelayMs - performance.now())).unref()
      }
      let timer = setTimeout(end, delayMs).unref()
      this.#pauses.add(shorten)
      signal?.addEventListener('abort', end)
    })
    this.#shortPauses = isShort ? this.#shortPauses + 1 : 0
  }
}

/**
 * Returns the longest pause of a replica: a quarter of the outage so far, and at least a second. A replica then returns
 * soon after a short outage, and rarely connects during a long one.
 */
export function pauseLimitMs (outageMs: number): number {
  return Math.max(1000, outageMs / 4)
}
