/* The time around the verdict. Times are in milliseconds, on any one monotonic clock. */
import type { Rules, Verdict } from './types.ts'

/**
 * - `confirming`: the consumers do not all run with the values yet
 * - `baking`: they have confirmed, and must keep running
 * - `done`: they have run for the whole time
 */
export type WatchPhase = 'confirming' | 'baking' | 'done'

export type Timing = Pick<Rules, 'bakeMs' | 'watchedMs'>

export interface WatchPlan {
  /** The time for which the consumers must run with the values. */
  bakeMs: number
  /** Only for a command: the time of `--wait`. */
  confirmMs?: number
}

interface Limits {
  /**
   * Returns the longest wait.
   *
   * @param confirmedAfterMs the wait until the consumers confirmed. Null while they have not.
   */
  deadlineMs: (plan: Required<WatchPlan>, confirmedAfterMs: number | null) => number
  /** The deadline is this much later if only the last report of some consumers is missing. */
  lastReportMs: number
  /** The deadline waits for this time in all while consumers report that they are starting. */
  startingMsMax: number
  /** The most that counts of the time between two looks. */
  seenMsMax: number
  /** The caller interrupts the baking while the consumers are not healthy. */
  canInterrupt: boolean
}

/** A leader that has stalled for longer has seen nothing in the meantime. */
const leaderSeenMsMax = 10_000

/** A rollout that waits for this time is aborted. A longer stage also waits longer. */
export const stageWaitMs = 600_000

/** The time for all consumers to confirm, or to miss three reports at the longest interval. */
const lastWriteConfirmMs = 180_000

/** The time for which returning processes can delay a deadline. */
const excusedMsMax = 600_000

/** A process that replaces another one must prove itself, so `bakeMs` counts several times. */
const limitsByUse = {
  // `--wait` and `--bake`
  command: {
    deadlineMs: ({ confirmMs, bakeMs }, confirmedAfterMs) => (
      confirmedAfterMs === null ? confirmMs : confirmedAfterMs + confirmMs + 3 * bakeMs),
    lastReportMs: 60_000,
    startingMsMax: 0,
    seenMsMax: Infinity,
    canInterrupt: false,
  },
  // Stages and waves. Their wait restarts with each progress.
  stage: {
    deadlineMs: ({ bakeMs }) => Math.max(stageWaitMs, 2 * bakeMs),
    lastReportMs: 0,
    startingMsMax: 0,
    seenMsMax: leaderSeenMsMax,
    canInterrupt: true,
  },
  'last-write': {
    deadlineMs: ({ bakeMs }) => lastWriteConfirmMs + 3 * bakeMs,
    lastReportMs: 0,
    // A workload confirms only after it has replaced all its instances.
    startingMsMax: 3_600_000,
    seenMsMax: leaderSeenMsMax,
    canInterrupt: false,
  },
} satisfies Record<string, Limits>

export type WatchUse = keyof typeof limitsByUse

/**
 * Follows the consumers of one write from their confirmation to the end of the baking time. It
 * counts two times: how long they have baked, and how long the caller has waited for them. The
 * caller asks for the verdicts and passes the time, so this class has no clock and no I/O.
 *
 * In each look, the caller counts both times, and asks for a verdict with `timing`. It calls
 * `pass` after a good verdict, and `isOverdue` after any other.
 */
export class Watch {
  readonly #limits: Limits
  readonly #plan: Required<WatchPlan>
  #phase: WatchPhase = 'confirming'

  // Valid in all phases.
  #waitedMs = 0
  /** The part of the wait that does not count, because consumers were reconnecting. */
  #excusedMs = 0
  /** The part that does not count because they were starting. */
  #startingMs = 0
  /** The last look that counted as waiting. Null after an interruption. */
  #waitingAt: number | null = null

  // Valid after `confirming`.
  #confirmedAfterMs: number | null = null
  /** Can exceed `bakeMs`. */
  #bakedMs = 0
  /** The last look that counted as baking. Null after an interruption. */
  #bakingAt: number | null = null
  /** The baked time at the last suspension. */
  #suspendedAtMs = -Infinity
  #endedAt: number | null = null

  constructor (use: WatchUse, { bakeMs, confirmMs = 0 }: WatchPlan) {
    this.#limits = limitsByUse[use]
    this.#plan = { bakeMs, confirmMs }
  }

  get phase (): WatchPhase {
    return this.#phase
  }

  get waitedMs (): number {
    return Math.floor(this.#waitedMs)
  }

  get bakedMs (): number {
    return Math.floor(Math.min(this.#bakedMs, this.#plan.bakeMs))
  }

  /** The rest of the baking time. */
  get leftMs (): number {
    return Math.max(0, this.#plan.bakeMs - this.#bakedMs)
  }

  /** The baked time since the last suspension, or Infinity without one. */
  get steadyMs (): number {
    return this.#bakedMs - this.#suspendedAtMs
  }

  /** The first look that found the baking time complete, since the last interruption. */
  get endedAt (): number | null {
    return this.#endedAt
  }

  /** Returns the times for the next verdict. */
  timing (now: number): Timing {
    const { bakeMs } = this.#plan
    if (this.#phase === 'confirming') return { bakeMs: 0, watchedMs: 0 }
    if (!this.#limits.canInterrupt) return { bakeMs, watchedMs: this.#bakedMs }
    // The verdict demands a report from the time beyond `bakeMs`. A report from before an
    // interruption must not count.
    const beyondMs = now - (this.#endedAt ?? now)
    return { bakeMs, watchedMs: Math.min(this.#bakedMs, bakeMs) + beyondMs }
  }

  /** Ends the current phase. Call this after a good verdict. */
  pass (now: number): void {
    const mustBake = this.#phase === 'confirming' && this.#plan.bakeMs > 0
    if (!mustBake) {
      this.#phase = 'done'
      return
    }
    this.startBaking()
    this.countBaking(now)
  }

  /** @param bakedMs the time that earlier leaders have stored */
  startBaking (bakedMs = 0): void {
    this.#phase = 'baking'
    this.#confirmedAfterMs = this.#waitedMs
    this.#bakedMs = bakedMs
  }

  /** Adds the time since the last call to the baked time. Has no effect in `confirming`. */
  countBaking (now: number): void {
    if (this.#phase === 'confirming') return
    this.#bakedMs += this.#seenMs(this.#bakingAt, now)
    this.#bakingAt = now
    if (this.leftMs === 0) this.#endedAt ??= now
  }

  /** The time since the last look does not count as baking. The last reports stay valid. */
  suspendBaking (): void {
    if (this.#bakingAt !== null) this.#suspendedAtMs = this.#bakedMs
    this.#bakingAt = null
  }

  /** The time since the last look does not count as baking, and all must report once more. */
  interruptBaking (): void {
    this.#bakingAt = null
    this.#endedAt = null
  }

  /** Adds the time since the last call to the wait, unless the verdict excuses it. */
  countWaiting (now: number, verdict: Pick<Verdict, 'isReturning' | 'cause'> | null): void {
    const seenMs = this.#seenMs(this.#waitingAt, now)
    this.#waitingAt = now
    const mayStart = this.#startingMs < this.#limits.startingMsMax
    if (verdict?.cause === 'starting' && mayStart) this.#startingMs += seenMs
    else if (this.isExcused(verdict)) this.#excusedMs += seenMs
    else this.#waitedMs += seenMs
  }

  /** The time since the last look does not count as waiting. */
  interruptWaiting (): void {
    this.#waitingAt = null
  }

  /** @param waitedMs the time that earlier leaders have stored */
  restartWaiting (waitedMs = 0): void {
    this.#waitedMs = waitedMs
    this.#excusedMs = 0
    this.#waitingAt = null
  }

  /** Returns true if the deadline waits for consumers that reconnect. */
  isExcused (verdict: Pick<Verdict, 'isReturning'> | null): boolean {
    return verdict?.isReturning === true && this.#excusedMs < excusedMsMax
  }

  /** @param verdict the last one */
  isOverdue (verdict: Pick<Verdict, 'cause'> | null = null): boolean {
    const { deadlineMs, lastReportMs } = this.#limits
    const extraMs = verdict?.cause === 'baking' ? lastReportMs : 0
    return this.waitedMs > deadlineMs(this.#plan, this.#confirmedAfterMs) + extraMs
  }

  #seenMs (lastLookAt: number | null, now: number): number {
    return Math.min(now - (lastLookAt ?? now), this.#limits.seenMsMax)
  }
}
