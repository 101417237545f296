import { setTimeout as sleep } from 'node:timers/promises'

export interface CatchUpMonitorOptions {
  /** Resolves when this node has applied every write that was acknowledged before the call. Rejects on timeout. */
  readBarrier: () => Promise<void>
  /** Timeout of the read barrier. */
  timeoutMs: number
}

const intervalMs = 1000

/**
 * Detects whether this node is up to date. The node counts as behind when it starts, and when a read barrier times out.
 * The node counts as up to date when a read barrier succeeds within half of the timeout. Two different limits prevent
 * frequent changes between the two states. A limit in log entries would depend on the write rate.
 */
export class CatchUpMonitor {
  readonly #options: CatchUpMonitorOptions
  readonly #closing = new AbortController()
  #isCaughtUp = false

  constructor (options: CatchUpMonitorOptions) {
    this.#options = options
  }

  get isCaughtUp (): boolean {
    return this.#isCaughtUp
  }

  start (): void {
    void this.#run()
  }

  close (): void {
    this.#closing.abort()
  }

  async #run (): Promise<void> {
    const { readBarrier, timeoutMs } = this.#options
    const { signal } = this.#closing
    while (!signal.aborted) {
      const start = performance.now()
      const isDone = await readBarrier().then(() => true, () => false)
      const isFast = performance.now() - start < timeoutMs / 2
      if (!isDone || isFast) this.#isCaughtUp = isDone
      if (isDone && !this.#isCaughtUp) continue
      await sleep(intervalMs, undefined, { ref: false, signal }).catch(() => {})
    }
  }
}
