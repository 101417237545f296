import type { HealthCheck, HealthTarget, Stage } from '../../model/rollout.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import type { Health } from './health-check.ts'
import { seenMsMax } from './patience.ts'

export interface BakeContext extends Pick<LeaderContext, 'database' | 'now'> {
  checkHealth: (check: HealthCheck, target: HealthTarget) => Promise<Health>
}

/** The interval between two looks at a healthy stage. A rejection does not wait for it: see `RolloutAlarms`. */
const lookMs = 5000

/** The interval while the stage waits for the last reports. */
const lastLookMs = 500

/** The shortest interval between two calls of a health check. */
const healthMs = 1000

/** One failure can come from a proxy in front of the monitoring. */
const failuresMax = 2

/** The leader stores the time of a stage at this interval. A new leader repeats the rest. */
export const progressStoreMs = 30_000

/**
 * The time and the health of a stage or a wave whose consumers have confirmed. Only the time between two healthy
 * looks counts, so neither a pause nor a time without a leader does (docs/decisions/0157).
 */
export class Bake {
  readonly stage: Stage
  readonly ring: string
  /** The last result of the health check. */
  health: Health | null = null
  /** The failures of the check since its last good result. */
  #failures = 0
  readonly #context: BakeContext
  readonly #onNews: () => void
  #bakedMs: number
  #healthyAt: number | null = null
  #endedAt: number | null = null
  #isChecking = false
  /** The start of the last call of the health check, and of the last one with a good result. */
  #checkedAt = -Infinity
  #goodAt = -Infinity

  /** @param onNews called when the result of the health check differs from the previous one */
  constructor (context: BakeContext, stage: Stage, onNews: () => void) {
    this.ring = stage.ring
    this.#context = context
    this.stage = stage
    this.#onNews = onNews
    this.#bakedMs = stage.bakedMs
  }

  get bakedMs (): number {
    return Math.floor(this.#bakedMs)
  }

  /** True until the health check has its first result, and while a failure waits for the second call. */
  get awaitsHealth (): boolean {
    return this.stage.check !== undefined && (this.health === null || this.health.result === 'failed')
  }

  /** Describes the failure of the health check, once it is final. */
  get failure (): string | null {
    return this.#failures >= failuresMax && this.health?.result === 'failed' ? this.health.reason : null
  }

  /** The baked time, and the time since its end. */
  watchedMs (now: number): number {
    return this.#bakedMs + now - (this.#endedAt ?? now)
  }

  /** True if the time has ended, and the health check was good once more after that. */
  get isOver (): boolean {
    return this.#endedAt !== null && (this.stage.check === undefined || this.#goodAt >= this.#endedAt)
  }

  get nextLookMs (): number {
    return this.#endedAt === null ? Math.min(lookMs, this.#leftMs) : lastLookMs
  }

  get #leftMs (): number {
    return this.stage.seconds * 1000 - this.#bakedMs
  }

  /**
   * Call this for each look that has found the stage healthy.
   *
   * @param lookedAt the start of the look. The record and the reports can have changed since.
   */
  countHealthyTime (lookedAt: number): void {
    const seenMs = Math.min(lookedAt - (this.#healthyAt ?? lookedAt), seenMsMax)
    this.#bakedMs += Math.min(seenMs, this.#leftMs)
    this.#healthyAt = lookedAt
    if (this.#leftMs <= 0) this.#endedAt ??= lookedAt
  }

  /** The time since the last look does not count. */
  interrupt (): void {
    this.#healthyAt = null
    this.#endedAt = null
  }

  /** Starts a call of the health check in the background, so that a slow one delays no other rollout. */
  checkHealth (targetsFor: (check: HealthCheck) => Promise<HealthTarget[]>): void {
    const now = this.#context.now()
    const dueAt = this.#checkedAt + (this.health?.result === 'failed' ? lookMs : healthMs)
    if (this.stage.check === undefined || this.#isChecking || now < dueAt || this.failure !== null) return
    this.#isChecking = true
    this.#checkedAt = now
    void this.#callCheck(targetsFor).then((health) => {
      const isNews = health.result !== this.health?.result
      this.#isChecking = false
      this.health = health
      if (health.result === 'good') this.#goodAt = now
      if (health.result !== 'unknown') this.#failures = health.result === 'good' ? 0 : this.#failures + 1
      if (isNews || this.failure !== null) this.#onNews()
    })
  }

  async #callCheck (targetsFor: (check: HealthCheck) => Promise<HealthTarget[]>): Promise<Health> {
    const { database, checkHealth } = this.#context
    const { check: name } = this.stage
    const check = database.settings.healthChecks?.find((each) => each.name === name)
    if (check === undefined) return { result: 'unknown', reason: `the health check ${name} no longer exists` }
    const targets = await targetsFor(check).catch(() => [])
    if (targets.length === 0) return { result: 'unknown', reason: `the health check ${name} has no running instance to ask about` }
    let worst: Health = { result: 'good' }
    for (const target of targets) {
      const health = await checkHealth(check, target)
      if (health.result === 'failed') return { ...health, reason: `the health check ${name} failed for ${target.tenant}: ${health.reason}` }
      if (health.result === 'unknown') worst = { ...health, reason: `the health check ${name} has no result: ${health.reason}` }
    }
    return worst
  }
}
