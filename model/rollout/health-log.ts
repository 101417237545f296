import { lastCheckedStagesOf, type Rollout, type Stage } from '../rollout-record.ts'

/**
 * `failed` aborts a rollout, and `unknown` pauses it. Readers of the tenant see the reason, but not
 * the response.
 */
export type HealthResult = { result: 'good' } | { result: 'failed' | 'unknown', reason: string }

/** The shortest interval between two calls. */
const callMs = 1000

/** The interval between a failure and the call that confirms it. */
const secondCallMs = 5000

/** One failure can come from a proxy in front of the monitoring. */
const failuresMax = 2

/** The health during one stage, wave or last write. The driver makes the calls. */
export class HealthLog {
  /** The stages that name the checks. Never empty. */
  readonly stages: Stage[]
  #last: HealthResult | null = null
  /** The failures since the last good result. */
  #failures = 0
  #isCalling = false
  /** The start of the last call, and of the last one with a good result. */
  #calledAt = -Infinity
  #goodAt = -Infinity

  constructor (stages: Stage[]) {
    this.stages = stages
  }

  /** Returns the log for the time after the stages, or null if no check continues. */
  static afterStages (rollout: Rollout): HealthLog | null {
    const stages = lastCheckedStagesOf(rollout)
    return stages.length === 0 ? null : new HealthLog(stages)
  }

  get name (): string {
    return [...new Set(this.stages.map(({ check }) => check))].join(' or ')
  }

  /** True until the first result, and while a failure waits for the second call. */
  get isAwaited (): boolean {
    return this.#last === null || this.#last.result === 'failed'
  }

  /** Says why the last call had no result. */
  get doubt (): string | null {
    return this.#last?.result === 'unknown' ? this.#last.reason : null
  }

  /** Describes the failure, once it is final. */
  get failure (): string | null {
    const isFinal = this.#failures >= failuresMax
    return isFinal && this.#last?.result === 'failed' ? this.#last.reason : null
  }

  isGoodSince (time: number): boolean {
    return this.#goodAt >= time
  }

  isDue (now: number): boolean {
    if (this.#isCalling || this.failure !== null) return false
    const intervalMs = this.#last?.result === 'failed' ? secondCallMs : callMs
    return now >= this.#calledAt + intervalMs
  }

  startCall (now: number): void {
    this.#isCalling = true
    this.#calledAt = now
  }

  /** Returns true if the result can change the phase of the rollout. */
  endCall (health: HealthResult): boolean {
    const hasChanged = health.result !== this.#last?.result
    this.#isCalling = false
    this.#last = health
    if (health.result === 'failed') this.#failures++
    if (health.result === 'good') {
      this.#failures = 0
      this.#goodAt = this.#calledAt
    }
    return hasChanged || this.failure !== null
  }
}
