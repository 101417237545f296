import type { Consumer } from '../../../model/consumer.ts'
import type { HealthCheck, Stage } from '../../../model/rollout.ts'
import type { LeaderContext } from '../keeper.ts'
import type { Health } from './health-check.ts'

export interface BakeContext extends Pick<LeaderContext, 'database' | 'now'> {
  /** @param ring the full name of a ring */
  checkHealth: (check: HealthCheck, ring: string) => Promise<Health>
}

/** The interval between two looks at a healthy stage. A rejection does not wait for it: see `RolloutAlarms`. */
const lookMs = 5000

/** The interval while the stage waits for the last reports. */
const lastLookMs = 500

/** The shortest interval between two calls of a health check. */
const healthMs = 1000

/** The leader stores the time of a stage at this interval. A new leader repeats the rest. */
export const progressStoreMs = 30_000

/**
 * The time and the health of a stage whose consumers have confirmed. Only the time between two healthy looks counts,
 * so neither a pause nor a time without a leader does (docs/decisions/0157).
 */
export class Bake {
  readonly ring: string
  /** The last result of the health check. A failure is final. */
  health: Health | null = null
  readonly #context: BakeContext
  readonly #stage: Stage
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
    this.#stage = stage
    this.#onNews = onNews
    this.#bakedMs = stage.bakedMs
  }

  get bakedMs (): number {
    return Math.floor(this.#bakedMs)
  }

  /** True until the health check has its first result. */
  get awaitsHealth (): boolean {
    return this.#stage.check !== undefined && this.health === null
  }

  get nextLookMs (): number {
    return this.#endedAt === null ? Math.min(lookMs, this.#leftMs) : lastLookMs
  }

  get #leftMs (): number {
    return this.#stage.seconds * 1000 - this.#bakedMs
  }

  /**
   * Call this for each look that has found the stage healthy.
   *
   * @param lookedAt the start of the look. The record and the reports can have changed since.
   */
  countHealthyTime (lookedAt: number): void {
    // A leader that has stalled has seen nothing in the meantime.
    const seenMs = Math.min(lookedAt - (this.#healthyAt ?? lookedAt), 2 * lookMs)
    this.#bakedMs += Math.min(seenMs, this.#leftMs)
    this.#healthyAt = lookedAt
    if (this.#leftMs <= 0) this.#endedAt ??= lookedAt
  }

  /** The time since the last look does not count. */
  interrupt (): void {
    this.#healthyAt = null
    this.#endedAt = null
  }

  /** A killed consumer stays current until it has missed several reports, so each one must report after the end. */
  hasPassed (running: Consumer[]): boolean {
    if (this.#endedAt === null) return false
    const sinceEndMs = this.#healthyAt! - this.#endedAt
    const isChecked = this.#stage.check === undefined || this.#goodAt >= this.#endedAt
    const hasReports = this.#stage.seconds === 0 || running.every(({ ageSeconds = Infinity }) => (
      ageSeconds * 1000 <= sinceEndMs))
    return isChecked && hasReports
  }

  /** Starts a call of the health check in the background, so that a slow one delays no other rollout. */
  checkHealth (): void {
    const now = this.#context.now()
    const isDue = this.#stage.check !== undefined && !this.#isChecking && now >= this.#checkedAt + healthMs
    if (!isDue || this.health?.result === 'failed') return
    this.#isChecking = true
    this.#checkedAt = now
    void this.#callCheck().then((health) => {
      const isNews = health.result !== this.health?.result
      this.#isChecking = false
      this.health = health
      if (health.result === 'good') this.#goodAt = now
      if (isNews) this.#onNews()
    })
  }

  async #callCheck (): Promise<Health> {
    const { database, checkHealth } = this.#context
    const { check: name, rings } = this.#stage
    const check = database.settings.healthChecks?.find((each) => each.name === name)
    if (check === undefined) return { result: 'unknown', reason: `the health check ${name} no longer exists` }
    let worst: Health = { result: 'good' }
    for (const ring of rings) {
      const health = await checkHealth(check, ring.name)
      if (health.result === 'failed') return { ...health, reason: `the health check ${name} failed for ${ring.name}: ${health.reason}` }
      if (health.result === 'unknown') worst = { ...health, reason: `the health check ${name} has no result: ${health.reason}` }
    }
    return worst
  }
}
