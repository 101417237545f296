import type { Report } from './consumer.ts'
import type { Trial } from './trial.ts'
import type { Rejected } from './validation.ts'

export interface TrialLeaseOptions {
  /** Returns true if the program does not work with its trial. */
  isFailing: () => boolean
  /** Returns the report of the consumer, without the rejection of this class. */
  report: () => Report
  /** Gives the program the committed values, and calls `leave` just before. */
  onExpiry: () => void
  onRejection: () => void
}

const lostMs = 10_000
/** A stream that has ended in silence was lost since its first missing heartbeat. */
const silentMs = 25_000
const recoveryMs = 30_000
const checkMs = 250
const reason = 'The instance was not ready and reached no node. It has recovered without the trial.'

/** Ends a trial that fails while no node can withdraw it. See docs/internals/trial-protocol.md. */
export class TrialLease {
  /** Set while the node sends a trial that has proved to be the cause. */
  rejection: Rejected | null = null
  readonly #options: TrialLeaseOptions
  /** Null after the loss of the stream. Times are as in `performance.now()`. */
  #contactAt: number | null = null
  #expiresAt = Infinity
  #left: { trial: string, revision: number, at: number } | null = null
  #timer: NodeJS.Timeout | undefined

  constructor (options: TrialLeaseOptions) {
    this.#options = options
  }

  /** Call this method for each state from a node. Returns the trial that the program may get. */
  renew (revision: number, sent: Trial | null): Trial | null {
    this.#contactAt = performance.now()
    this.#expiresAt = Infinity
    if (this.#left === null) return sent
    if (this.#left.trial === sent?.id && this.#left.revision <= revision) return null
    this.#left = this.rejection = null
    this.#options.onRejection()
    return sent
  }

  /** Call this method after each failed connection during a trial. */
  loseContact (): void {
    if (this.#contactAt === null) return
    this.#expiresAt = Math.min(performance.now() + lostMs, this.#contactAt + silentMs)
    this.#contactAt = null
    this.#schedule()
  }

  leave (trial: string, revision: number): void {
    const { rejected } = this.#options.report()
    this.#left = { trial, revision, at: performance.now() }
    // The next step ends a rejection by the program itself, which no node may have received.
    if (rejected?.trial === trial) this.rejection = { ...rejected, revision }
    this.#schedule()
  }

  stop (): void {
    clearTimeout(this.#timer)
  }

  #schedule (): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#check(), checkMs).unref()
  }

  #check (): void {
    if (this.#left !== null) return this.#checkRecovery()
    if (this.#expiresAt === Infinity) return
    if (performance.now() < this.#expiresAt || !this.#options.isFailing()) return this.#schedule()
    this.#options.onExpiry()
  }

  #checkRecovery (): void {
    if (this.rejection !== null) return
    const { trial, revision, at } = this.#left!
    const { readiness, revision: confirmed } = this.#options.report()
    if (readiness?.state === 'ready' && confirmed >= revision) {
      this.rejection = { revision, reason, trial, cutOff: true }
      this.#options.onRejection()
    } else if (readiness?.state === 'unready' && performance.now() >= at + recoveryMs) {
      this.#left = null
    } else {
      this.#schedule()
    }
  }
}
