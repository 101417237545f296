import { reasonOf } from './error.ts'
import { keepAlive } from './wait.ts'

/** The result of a probe, as in a report. See docs/internals/readiness.md. */
export interface Readiness {
  state: 'starting' | 'ready' | 'unready'
  /** The last failure. Absent while the state is `ready`. */
  reason?: string | undefined
  /** With `starting`: the process cannot start, and the values are not the cause. */
  blocked?: true | undefined
}

export interface ProbeOptions {
  /**
   * Passes if it returns a true value or nothing. The message of an error is the reason of the
   * failure. No other call starts before this one has ended, so it should end with the signal.
   */
  check: (signal: AbortSignal) => unknown
  /** The longest time in the state `starting`. Default: two minutes. */
  timeoutMs?: number | undefined
  /** Called after each result, each restart and the timeout. A pass belongs to the last `check`. */
  onUpdate: (readiness: Readiness, hasPassed: boolean) => void
}

const timeoutMsDefault = 120_000
const readyGapMs = 2000
const failingGapMs = 1000
const checkMsMax = 5000
const failuresMax = 3

/** Polls a check, and derives the readiness. Does not keep the process running. */
export class Probe {
  readonly #options: ProbeOptions
  #readiness: Readiness = { state: 'starting' }
  #isActive = false
  /** A change was applied after the last check had started. */
  #hasChange = false
  #failures = 0
  /** Ends the running check. Its result no longer counts then. */
  #running: AbortController | null = null
  #nextCheck: NodeJS.Timeout | undefined
  #checkLimit: NodeJS.Timeout | undefined
  #timeout: NodeJS.Timeout | undefined
  #waiters: Array<(hasPassed: boolean) => void> = []

  /** The first check runs after `restart`. */
  constructor (options: ProbeOptions) {
    this.#options = options
  }

  get readiness (): Readiness {
    return this.#readiness
  }

  /** Call this after each start of the program. Restarts the timeout, and ignores earlier checks. */
  restart (): void {
    this.#isActive = true
    this.#running?.abort()
    this.#checkLimit?.refresh()
    this.#startTimeout()
    this.changed()
    this.#update({ state: 'starting' })
  }

  /** Call this after the program has applied a change. The next check runs as soon as possible. */
  changed (): void {
    if (this.#hasChange && this.#nextCheck !== undefined) return
    this.#hasChange = true
    this.#schedule()
  }

  /**
   * Waits for the result of the last `restart` or `changed`, and keeps the process running.
   *
   * @returns true after a pass of a check that has started later; false if the program is unready
   *   instead, or after `stop`
   */
  async outcome (): Promise<boolean> {
    if (!this.#isActive) return false
    return await keepAlive(new Promise((resolve) => this.#waiters.push(resolve)))
  }

  /** Ends the checks and the timeout until the next `restart`. The readiness stays as it is. */
  stop (): void {
    this.#isActive = false
    this.#running?.abort()
    clearTimeout(this.#nextCheck)
    clearTimeout(this.#timeout)
    this.#nextCheck = undefined
    this.#settle(false)
  }

  #schedule (): void {
    if (!this.#isActive || this.#running !== null) return
    const gapMs = this.#readiness.state === 'ready' ? readyGapMs : failingGapMs
    clearTimeout(this.#nextCheck)
    this.#nextCheck = setTimeout(() => this.#check(), this.#hasChange ? 0 : gapMs).unref()
  }

  async #check (): Promise<void> {
    const isAfterChange = this.#hasChange
    const running = new AbortController()
    this.#hasChange = false
    this.#nextCheck = undefined
    this.#running = running
    // A check that ignores the signal fails once in each interval.
    this.#checkLimit = setInterval(() => {
      running.abort()
      if (this.#isActive) this.#fail(`No result within ${checkMsMax / 1000} seconds`, isAfterChange)
    }, checkMsMax).unref()
    const failure = await this.#failureOf(running.signal)
    clearInterval(this.#checkLimit)
    this.#checkLimit = undefined
    this.#running = null
    if (!running.signal.aborted) {
      if (failure === null) this.#pass()
      else this.#fail(failure, isAfterChange)
    }
    this.#schedule()
  }

  /** Returns null if the check passes. */
  async #failureOf (signal: AbortSignal): Promise<string | null> {
    const { check } = this.#options
    try {
      const result = await check(signal)
      return result === undefined || result ? null : 'The probe returned false'
    } catch (error) {
      return reasonOf(error)
    }
  }

  #pass (): void {
    this.#failures = 0
    clearTimeout(this.#timeout)
    if (!this.#hasChange) this.#settle(true)
    this.#update({ state: 'ready' }, true)
  }

  #fail (reason: string, isAfterChange: boolean): void {
    const { state } = this.#readiness
    this.#failures++
    if (state === 'unready' && !this.#hasChange) this.#settle(false)
    if (state !== 'ready') {
      this.#update({ state, reason })
    } else if (isAfterChange) {
      this.#startTimeout()
      this.#update({ state: 'starting', reason })
    } else if (this.#failures >= failuresMax) {
      this.#update({ state: 'unready', reason })
    }
  }

  #startTimeout (): void {
    const { timeoutMs = timeoutMsDefault } = this.#options
    clearTimeout(this.#timeout)
    this.#timeout = setTimeout(() => {
      const { reason = `No result within ${timeoutMs / 1000} seconds` } = this.#readiness
      this.#settle(false)
      this.#update({ state: 'unready', reason })
    }, timeoutMs).unref()
  }

  #settle (hasPassed: boolean): void {
    for (const resolve of this.#waiters.splice(0)) resolve(hasPassed)
  }

  #update (readiness: Readiness, hasPassed = false): void {
    this.#readiness = readiness
    this.#options.onUpdate(readiness, hasPassed)
  }
}
