import type { ProposalRecord } from '../proposal-record.ts'
import { currentStageOf, labelOf, type Rollout, type Stage } from '../rollout-record.ts'
import { Watch, type Timing } from '../verdict/watch.ts'
import type { LookFacts } from './facts.ts'
import { HealthLog } from './health-log.ts'
import { lateSinceOf, type Memory, type Phase } from './phases.ts'
import { holdSecondsOf, type Wave } from './waves.ts'

/** A stage that bakes for a shorter time between two interruptions makes no progress. */
const progressMs = 30_000

/** The time and the health of a stage or a wave. */
export interface Bake {
  watch: Watch
  /** Null without a health check, and before the consumers have confirmed. */
  health: HealthLog | null
}

/**
 * The leader's memory of one rollout between two looks. A new leader starts again from the times
 * in the record.
 */
export class Tracker implements Memory {
  /** Its wait is valid in all phases. Its baked time is valid while a stage is `baking`. */
  stage: Bake
  /**
   * Valid from the start of a wave until a stage is `baking`, or the trial is withdrawn. A long
   * wave can outlast its stage.
   */
  wave: Bake & Pick<Wave, 'isLong'> | null = null
  /** A wave has given the trial to all processes of its time. */
  hasReachedAll = false
  /** The last wave that was due has found no room in the budget. */
  waitsForBudget = false
  lateSince: number | null = null
  /** The current stage of the rollout when `stage` was created. */
  #tracked: Stage | undefined
  #bakedInRowMs = 0

  constructor (rollout: Rollout) {
    this.#tracked = currentStageOf(rollout)
    this.stage = bakeOfStage(rollout)
    // The record does not say for how long an earlier leader has watched the last wave.
    if (rollout.trial === undefined) return
    const isFirst = rollout.trial.waves === 1 && this.#tracked?.state !== 'baking'
    this.startWave(rollout, { isLong: isFirst || isAfterStages(rollout) })
  }

  get health (): HealthLog | null {
    return this.wave?.health ?? this.stage.health
  }

  /** Call this at the start of each look. */
  follow (rollout: Rollout): void {
    const stage = currentStageOf(rollout)
    if (!isSameState(stage, this.#tracked)) {
      this.#tracked = stage
      this.stage = bakeOfStage(rollout)
    }
    if (stage?.state === 'baking' && this.wave?.isLong === false) this.wave = null
    if (rollout.trial !== undefined) return
    this.wave = null
    this.hasReachedAll = false
  }

  /** Call this after the step of another party, who may have paused and resumed the rollout. */
  reload ({ waitedMs }: Rollout): void {
    this.#interruptBaking()
    this.lateSince = null
    this.stage.watch.restartWaiting(waitedMs)
  }

  /**
   * Returns the times for the verdict on a stage. Those that have passed need no more time.
   *
   * @param stage undefined for a trial while none of its stages runs
   */
  timingOf (stage: Stage | undefined, now: number): Timing {
    if (stage === undefined && this.wave?.isLong) return this.wave.watch.timing(now)
    const isCurrent = stage !== undefined && isSameState(stage, this.#tracked)
    return isCurrent ? this.stage.watch.timing(now) : { bakeMs: 0, watchedMs: 0 }
  }

  /** @param rollout with the wave */
  startWave (rollout: Rollout, wave: Omit<Wave, 'counts'>): void {
    const watch = new Watch('stage', { bakeMs: 1000 * holdSecondsOf(rollout.stages, wave) })
    watch.startBaking()
    const health = isAfterStages(rollout) ? HealthLog.afterStages(rollout) : null
    this.wave = { watch, health, isLong: wave.isLong }
  }

  /**
   * Counts the time since the last look. Only the time between two healthy looks is baking time,
   * so neither a pause nor a time without a leader is (docs/decisions/0157).
   */
  count ({ name }: Phase, record: ProposalRecord, facts: LookFacts): void {
    if (name === 'failing') return
    this.lateSince = lateSinceOf(record, facts, this)
    switch (name) {
      case 'held':
      case 'frozen':
      case 'queued':
      case 'clearing':
        this.lateSince = null
        return this.interrupt()
      case 'blocked':
        this.#interruptBaking()
        return this.#countWaiting(facts)
      case 'confirming':
        this.#suspendBaking()
        return this.#countWaiting(facts)
      case 'resuming':
      case 'confirmed':
        return this.#countWaiting(facts)
      case 'widening':
      case 'advancing':
        this.#countWaiting(facts)
        return this.wave?.watch.countBaking(facts.lookedAt)
      case 'baking':
        this.wave?.watch.countBaking(facts.lookedAt)
        return this.#countBaking(facts)
    }
  }

  /** The time since the last look counts neither as baking nor as waiting. */
  interrupt (): void {
    this.#interruptBaking()
    this.stage.watch.interruptWaiting()
  }

  /** Each restart of a canary has this effect, and restarts can be more frequent than reports. */
  #suspendBaking (): void {
    this.#bakedInRowMs = 0
    this.stage.watch.suspendBaking()
    this.wave?.watch.suspendBaking()
  }

  #interruptBaking (): void {
    this.#bakedInRowMs = 0
    this.stage.watch.interruptBaking()
    this.wave?.watch.interruptBaking()
  }

  /** The wait stands still while a stage bakes, and restarts when this counts as progress. */
  #countBaking (facts: LookFacts): void {
    const { watch } = this.stage
    const { leftMs } = watch
    watch.countBaking(facts.lookedAt)
    if (watch.leftMs === leftMs) return this.#countWaiting(facts)
    this.#bakedInRowMs += leftMs - watch.leftMs
    if (this.#bakedInRowMs >= progressMs || watch.leftMs === 0) watch.restartWaiting()
    else watch.interruptWaiting()
  }

  #countWaiting ({ lookedAt, judged, requests }: LookFacts): void {
    if (requests.hasOwnDeadline) return this.stage.watch.interruptWaiting()
    const isReturning = judged.some(({ verdict }) => verdict.isReturning)
    this.stage.watch.countWaiting(lookedAt, { isReturning })
  }
}

function isAfterStages ({ stages }: Rollout): boolean {
  return stages.every(({ state }) => state === 'passed' || state === 'skipped')
}

function bakeOfStage (rollout: Rollout): Bake {
  const stage = currentStageOf(rollout)
  const watch = new Watch('stage', { bakeMs: 1000 * (stage?.seconds ?? 0) })
  watch.restartWaiting(rollout.waitedMs)
  if (stage?.state !== 'baking') return { watch, health: null }
  watch.startBaking(stage.bakedMs)
  return { watch, health: stage.check === undefined ? null : new HealthLog([stage]) }
}

function isSameState (a: Stage | undefined, b: Stage | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return labelOf(a) === labelOf(b) && a.state === b.state
}
