export interface PauseOptions {
  /** Upper limit of the random part of the delay. */
  randomMsMax?: number
  /** One pause ends within a second after the pauses since the last success have reached this sum. */
  lastChanceMs?: number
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
  /** The sum of their pauses. */
  #pausedMs = 0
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
    this.#pausedMs = 0
    this.#shortPauses = 0
    for (const shorten of this.#pauses) shorten()
  }

  /**
   * Waits before the next attempt. The delay is random, so that clients reconnect at different times after the restart
   * of a node.
   *
   * @param retryAfterMs the delay that the node has requested
   */
  async pause (retryAfterMs: number, { randomMsMax = 2000, lastChanceMs, signal }: PauseOptions = {}): Promise<void> {
    if (signal?.aborted === true) return
    const random = Math.random()
    const randomMs = random * Math.min(randomMsMax, this.#firstMsMax * 2 ** this.#failures++)
    const leftMs = (lastChanceMs ?? 0) - this.#pausedMs
    const delayMs = retryAfterMs + (leftMs > 0 ? Math.min(randomMs, leftMs + randomMs % 1000) : randomMs)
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
        timer = setTimeout(end, startedAt + shortDelayMs - performance.now()).unref()
      }
      let timer = setTimeout(end, delayMs).unref()
      this.#pauses.add(shorten)
      signal?.addEventListener('abort', end)
    })
    this.#pausedMs += performance.now() - startedAt
    this.#shortPauses = isShort ? this.#shortPauses + 1 : 0
  }
}
