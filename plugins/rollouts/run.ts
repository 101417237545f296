import { Problem, type ProblemCode, type Problems } from '../../model/problem.ts'
import { proposalLimits, type NewEvent, type ProposalContent, type ProposalRecord } from '../../model/proposal-record.ts'
import { freezeText, type Freeze } from '../../model/protection.ts'
import { isTrialStage, rolloutLimits, withoutTrial, type Rollout, type Stage } from '../../model/rollout.ts'
import type { WriteDraft } from '../../model/types.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import { assertNoLateValue } from '../../storage/plan/late-values.ts'
import { findProposalConflict } from '../../storage/plan/proposal-conflict.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'
import { errorCodeOf, pauseCauseOf } from '../../model/rollout/causes.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import {
  abortWrite, assertApplied, conflictCodes, finalWrite, shortText, stageWrite, stepWrite, type Transition,
} from '../proposals/step-writes.ts'
import { currentStageOf, finishedRollout } from '../proposals/stages.ts'
import type { Setback, TrialView } from '../trials/trial-view.ts'
import { holdSecondsOf, type Wave } from '../../model/rollout/waves.ts'
import { Bake, progressStoreMs, type BakeContext } from './bake.ts'
import { freezeOf } from './frozen.ts'
import { healthTargetsFor } from './health-targets.ts'
import { incomplete, nextStep, pauseFor, waveOf, type Advance, type NextStepContext, type Pause } from './next-step.ts'
import { canBlameOther, waitsForOther } from './overlap.ts'
import { Patience } from './patience.ts'
import { endsStage, reasonOf, ringStagesOf, stageQuery, type Judge } from './queries.ts'

export interface RolloutContext extends LeaderContext, BakeContext, NextStepContext {
  judge: Judge
  viewTrial: (record: ProposalRecord) => Promise<TrialView>
  authorRefusal: (record: ProposalRecord) => string | null
  /** Returns the text of a problem for the record of a rollout. */
  describe: (problem: Problem, record: ProposalRecord) => string
}

/** The interval between two looks at a paused rollout. */
const pausedLookMs = 2000

/** A rollout pauses if it has waited this long for its consumers. */
const delayMsMax = 60_000

/** A write of the rollout that has one of these errors will never succeed. */
const finalCodes: readonly ProblemCode[] = [
  ...conflictCodes, 'SCHEMA_VIOLATED', 'WRITE_REJECTED', 'QUOTA_EXCEEDED', 'LEASE_LIMIT_REACHED', 'INVALID_FIELD', 'ROLLOUT_CONFLICT',
]

/** After these errors, the next look shows what has happened. */
export const uncertainCodes: readonly ProblemCode[] = ['PROPOSAL_CHANGED', 'NO_LEADER', 'DRAINING', 'WRITE_EXPIRED', 'OUTCOME_UNKNOWN']

/** The verdict on a trial has a stage only while a stage with a percentage runs. */
type Judged = Verdict & { stage: Stage | undefined, isTrial?: true }

/** One rollout under the leader of one term. Each look at its consumers can lead to a step. */
export class RolloutRun {
  readonly #context: RolloutContext
  readonly #term: number
  #record: ProposalRecord
  #bake: Bake | null = null
  #lookAt = 0
  /** The time since the last progress. */
  #patience: Patience
  /** Since when the rollout waits for reports. */
  #waitsSince: number | null = null
  /** The time and the health of the last wave. Null if the next step need not wait for it. */
  #wave: Bake | null = null
  /** The freeze that holds the rollout, as of one list of freezes. */
  #frozen: { list: unknown, freeze: Freeze | undefined } | undefined
  /** See `nextLook`. */
  readonly #waiters: Array<() => void> = []

  constructor (context: RolloutContext, term: number, record: ProposalRecord) {
    this.#context = context
    this.#term = term
    this.#record = record
    this.#patience = new Patience(record.rollout!.waitedMs)
    // The record does not say for how long an earlier leader has watched the last wave.
    if (record.rollout!.trial !== undefined) this.#holdWave(record.rollout!, { isFirst: true })
  }

  isDue (record: ProposalRecord): boolean {
    return record.version !== this.#record.version || this.#context.now() >= this.#lookAt
  }

  /** True while new processes wait for a look. */
  get isAwaited (): boolean {
    return this.#waiters.length > 0
  }

  /** Asks for a look, and resolves when it has filled the places of the trial. */
  nextLook (): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const lookedAt = this.#context.now()
    // A person may have paused and resumed the rollout since the last look.
    if (record.version !== this.#record.version) {
      this.#interrupt()
      this.#patience = new Patience(record.rollout!.waitedMs)
    }
    this.#record = record
    this.#lookAgainIn(pausedLookMs)
    const { database, time } = this.#context
    const isRestored = this.#rollout.clusterId !== database.clusterId
    const stage = currentStageOf(this.#rollout)
    // A second attempt must not continue the time of the first.
    if (stage?.state !== 'baking') this.#bake = null
    if (stage?.state === 'baking' || this.#rollout.trial === undefined) this.#wave = null
    const view = await this.#viewTrial(isRestored)
    const bake = stage?.state === 'baking' ? this.#bakeOf(stage) : null
    const checkHealth = (timer: Bake | null): void => (
      timer?.checkHealth((check) => healthTargetsFor(this.#context, record, timer.stage, view, check)))
    checkHealth(bake)
    const verdicts = await this.#judgeStages(view, bake, lookedAt)
    const setback = this.#setbackOf(verdicts, view)
    if (setback !== null) return await this.#retry(setback)
    const failure = this.#failureOf(verdicts, bake ?? this.#wave)
    if (failure !== null) return await this.#send(abortWrite(this.#record, failure))
    const current = stage && verdicts.find((verdict) => verdict.stage?.ring === stage.ring)
    const delay = verdicts.find(({ cause }) => cause !== undefined && cause !== 'baking')
    // The instances of a wave can fail a check while they restart.
    if (delay === undefined) checkHealth(this.#wave)
    const obstacle = this.#obstacleOf(delay, bake ?? this.#wave)
    const isHealthy = obstacle === null && delay === undefined && (bake ?? this.#wave)?.awaitsHealth !== true
    if (!isHealthy || this.#rollout.isHeld === true) this.#interrupt()
    if (this.#rollout.isHeld === true) return await this.#hold(bake)
    if (isRestored) return await this.#holdAfterRestore()
    const { freezes } = database.settings
    if (freezes !== this.#frozen?.list) this.#frozen = { list: freezes, freeze: await freezeOf(database, this.#record) }
    if (this.#frozen?.freeze !== undefined) return await this.#waitForThaw(freezeText(this.#frozen.freeze))
    if (waitsForOther(database.proposals, this.#record, time())) {
      this.#patience.interrupt()
      return await this.#pause(pauseFor('other-rollout', 'after an unclear failure, the rollouts for these tenants run one after the other'))
    }
    const isBaking = isHealthy && bake !== null && bake.bakedMs < stage!.seconds * 1000
    if (isBaking) this.#patience = new Patience()
    else this.#patience.count(lookedAt, verdicts.some(({ isReturning }) => isReturning))
    if (this.#patience.waitedMs > this.#deadlineMs(stage)) return await this.#giveUp(obstacle, current ?? delay)
    if (obstacle !== null) return await this.#pause(obstacle)
    if (delay !== undefined) return this.#awaitReports()
    if (!isHealthy) return
    if (current === undefined) return this.#isWaveHeld(lookedAt) ? undefined : await this.#advance(view)
    if (record.state === 'paused') return await this.#step({ type: 'resumed' })
    // Other writes can have taken the values out of the trials of all picked processes.
    const isUntried = current.isTrial && view!.crews.every(({ places }) => places.length === 0)
    const confirming = this.#withStage({ ...stage!, bakedMs: 0 }, { state: 'confirming' })
    const wave = current.isTrial && (bake === null || isUntried) && waveOf(confirming, view!, stage!)
    if (bake !== null && !wave) return await this.#continueBaking(bake, current, lookedAt)
    if (wave) return this.#isWaveHeld(lookedAt) ? undefined : await this.#sendAdvance(wave)
    const habits = !current.isTrial && current.habits.length > 0 && { habits: current.habits }
    await this.#step({ type: 'stage-confirmed', ring: stage!.ring }, this.#withStage(stage!, { state: 'baking', ...habits }))
  }

  get #rollout (): Rollout {
    return this.#record.rollout!
  }

  #bakeOf (stage: Stage): Bake {
    if (this.#bake?.ring !== stage.ring) this.#bake = new Bake(this.#context, stage, () => this.#lookAgainIn(0))
    return this.#bake
  }

  /** Returns null without a trial. New processes take its empty places first. */
  async #viewTrial (isRestored: boolean): Promise<TrialView | null> {
    const waiters = this.#waiters.splice(0)
    try {
      if (this.#rollout.trial === undefined || isRestored) return null
      const view = await this.#context.viewTrial(this.#record)
      const trial = view.fillPlaces()
      if (trial === null) return view
      const rollout = { ...this.#bake === null ? this.#rollout : this.#withStage(this.#bake), trial }
      await this.#send(stepWrite(this.#record, { state: this.#record.state, rollout, term: this.#term }))
      return view
    } finally {
      for (const resolve of waiters) resolve()
    }
  }

  /** The consumers of earlier stages still have the values, so they still count. */
  async #judgeStages (view: TrialView | null, bake: Bake | null, lookedAt: number): Promise<Judged[]> {
    const { database, judge } = this.#context
    const timeOf = (stage: Stage | undefined) => stage !== undefined && bake?.ring === stage.ring
      ? { bakeMs: stage.seconds * 1000, watchedMs: bake.watchedMs(lookedAt) }
      : { bakeMs: 0, watchedMs: 0 }
    const verdicts: Judged[] = []
    for (const stage of ringStagesOf(this.#record)) {
      const query = { ...stageQuery(database.catalog, this.#record, stage), ...timeOf(stage) }
      const verdict = await judge(ownerOfProposal(this.#record), query)
      // The consumers of a ring may leave after its stage.
      const isEmptied = ['ended', 'too-few', 'vanished'].includes(verdict.cause ?? '')
      if (stage.state !== 'passed' || !isEmptied) verdicts.push({ ...verdict, stage })
    }
    if (view === null) return verdicts
    const current = currentStageOf(this.#rollout)
    const stage = current !== undefined && isTrialStage(current) ? current : undefined
    return [...verdicts, { ...view.judge(timeOf(stage)), stage, isTrial: true }]
  }

  /** Returns null unless the values should be withdrawn although they may be good. */
  #setbackOf (verdicts: Judged[], view: TrialView | null): Setback | null {
    const bad = verdicts.find(endsStage)
    if (bad === undefined || bad.isTrial) return view?.setbackOf(verdicts.at(-1)!) ?? null
    const isUnclear = bad.cause !== 'rejected' && bad.cause !== 'failed' && canBlameOther(this.#context.database, this.#record, bad.stage!)
    return isUnclear ? { verdict: bad, explanation: 'another rollout can be the cause', isAlone: true } : null
  }

  /** Withdraws the values from all consumers, and starts again. There is no third attempt. */
  async #retry ({ verdict, explanation, ...retry }: Setback): Promise<void> {
    const reason = `${reasonOf(verdict, this.#record)}; ${explanation}`
    if (this.#rollout.retry !== undefined) return await this.#send(abortWrite(this.#record, `in the second attempt, ${reason}`))
    const stages = this.#rollout.stages.map(({ habits, ...stage }): Stage => ({ ...stage, state: 'pending', bakedMs: 0 }))
    await this.#step({ type: 'retried', reason }, { ...withoutTrial(this.#rollout), stages, retry })
  }

  #interrupt (): void {
    this.#bake?.interrupt()
    this.#wave?.interrupt()
  }

  /** After the stages, a wave must also pass the last health check of a percentage. */
  #holdWave (rollout: Rollout, wave: Pick<Wave, 'isFirst'>): void {
    const current = currentStageOf(rollout)
    const isRest = rollout.stages.every(({ state }) => state === 'passed' || state === 'skipped')
    const checked = rollout.stages.findLast((each) => isRest && isTrialStage(each) && each.check !== undefined)
    const seconds = holdSecondsOf(rollout.stages, isRest ? 'rest' : current?.percent ?? 100, wave)
    const stage: Stage = { ...checked ?? { ring: '', rings: [] }, state: 'baking', seconds, bakedMs: 0 }
    this.#wave = new Bake(this.#context, stage, () => this.#lookAgainIn(0))
  }

  /** Call this for each healthy look between two waves. */
  #isWaveHeld (lookedAt: number): boolean {
    this.#wave?.countHealthyTime(lookedAt)
    if (this.#wave?.isOver !== false) return false
    this.#lookAgainIn(this.#wave.nextLookMs)
    return true
  }

  #failureOf (verdicts: Judged[], bake: Bake | null): string | null {
    const bad = verdicts.find(endsStage)
    if (bad !== undefined) return reasonOf(bad, this.#record)
    if (this.#record.events.length > proposalLimits.events) return 'the rollout has paused too often'
    return bake?.failure ?? this.#context.authorRefusal(this.#record)
  }

  /**
   * Returns a pause that ends with its cause, or null.
   *
   * @param delay the first stage whose consumers do not run with the values
   */
  #obstacleOf (delay: Judged | undefined, bake: Bake | null): Pause | null {
    if (delay?.cause === 'incomplete') return incomplete(delay.gaps.length > 0 ? delay.gaps : [reasonOf(delay, this.#record)])
    if (delay?.expected === 0 && delay.ignored.count === 0 && !delay.isTrial) {
      return pauseFor('empty-ring', `the ring ${delay.stage!.ring} no longer has a consumer`)
    }
    if (bake?.health?.result === 'unknown') return pauseFor('health-unknown', bake.health.reason)
    if (delay === undefined) {
      this.#waitsSince = null
      return null
    }
    this.#waitsSince ??= this.#context.now()
    const isOverdue = this.#context.now() - this.#waitsSince >= delayMsMax
    return isOverdue ? pauseFor('no-confirmation', `no confirmation from ${reasonOf(delay, this.#record)}`) : null
  }

  /** A process that has replaced another one can need the time of the stage to prove itself. */
  #deadlineMs (stage: Stage | undefined): number {
    return 1000 * Math.max(rolloutLimits.waitSeconds, 2 * (stage?.seconds ?? 0))
  }

  async #giveUp (obstacle: Pause | null, current: Judged | undefined): Promise<void> {
    const last = this.#record.events.at(-1)!
    const minutes = Math.round(this.#patience.waitedMs / 60_000)
    const { reason, errorCode } = obstacle ?? (last.type === 'paused' ? last : { reason: current && reasonOf(current, this.#record) })
    const event: NewEvent = { type: 'aborted', reason: `no progress for ${minutes} minutes: ${reason ?? 'no result'}`, ...errorCode && { errorCode } }
    await this.#send(stepWrite(this.#record, { state: 'aborted', event }))
  }

  async #hold (bake: Bake | null): Promise<void> {
    const { holdSeconds } = rolloutLimits
    this.#patience.interrupt()
    const heldMs = this.#context.time() - this.#record.events.at(-1)!.timestamp
    if (heldMs < holdSeconds * 1000) return await this.#storeProgress(bake, 0)
    await this.#send(abortWrite(this.#record, `the rollout was not resumed within ${holdSeconds / 86_400} days`))
  }

  async #waitForThaw (reason: string): Promise<void> {
    this.#interrupt()
    const isKnown = pauseCauseOf(this.#record) === 'frozen' && this.#record.events.at(-1)!.reason === shortText(reason)
    if (isKnown) return await this.#hold(this.#bake)
    this.#patience.interrupt()
    await this.#step(pauseFor('frozen', reason), this.#bake === null ? this.#rollout : this.#withStage(this.#bake))
  }

  /** Most consumers confirm at once, so the first intervals are short. */
  #awaitReports (): void {
    this.#lookAgainIn(Math.min(pausedLookMs, 100 + (this.#context.now() - this.#waitsSince!) / 4))
  }

  async #continueBaking (bake: Bake, verdict: Judged, lookedAt: number): Promise<void> {
    bake.countHealthyTime(lookedAt)
    this.#lookAgainIn(bake.nextLookMs)
    if (!bake.isOver || verdict.result !== 'good') return await this.#storeProgress(bake, progressStoreMs)
    await this.#step({ type: 'stage-passed', ring: bake.ring }, this.#withStage(bake, { state: 'passed' }))
  }

  /** A new leader continues with the stored times. */
  async #storeProgress (bake: Bake | null, unstoredMsMax: number): Promise<void> {
    const { stages, waitedMs = 0, isHeld } = this.#rollout
    const bakedMs = bake === null ? 0 : bake.bakedMs - stages.find(({ ring }) => ring === bake.ring)!.bakedMs
    if (bakedMs <= unstoredMsMax && (isHeld || this.#patience.waitedMs - waitedMs <= progressStoreMs)) return
    const rollout = this.#withWait(bake === null ? this.#rollout : this.#withStage(bake))
    await this.#send(stepWrite(this.#record, { state: this.#record.state, rollout, term: this.#term }))
  }

  /** Starts the next stage or wave, or makes the last write. */
  async #advance (known: TrialView | null): Promise<void> {
    const { database, viewTrial } = this.#context
    const content = await readProposalContent(database.store, this.#record.id)
    const view = known ?? (database.clusterVersion < 4 ? null : await viewTrial(this.#record))
    try {
      const next = await nextStep(this.#context, this.#record, content, view)
      if (next !== null) return await ('pauseCause' in next ? this.#pause(next) : this.#sendAdvance(next, content))
      await this.#finish(content)
    } catch (error) {
      if (!(error instanceof Problem) || uncertainCodes.includes(error.code)) throw error
      await this.#stopAfter(error, content)
    }
  }

  async #finish (content: ProposalContent): Promise<void> {
    const { database } = this.#context
    const rollout = finishedRollout(database, this.#rollout)
    const write = finalWrite(this.#record, content, { state: 'applied', event: { type: 'finished' }, rollout, term: this.#term })
    // An emergency write can have hidden the values from the picked processes.
    await assertNoLateValue(database, write.then)
    const skippedStages = rollout.stages.filter(({ state }) => state === 'skipped').length
    if (skippedStages > 0 && database.clusterVersion >= 5) write.attribution!.review!.skippedStages = skippedStages
    await this.#send(write)
  }

  /** @param content required with overrides */
  async #sendAdvance (advance: Advance, content?: ProposalContent): Promise<void> {
    const { event = this.#record.state === 'paused' ? { type: 'resumed' } : undefined, rollout, overrides } = advance
    const transition: Transition = { state: 'running', rollout: this.#withWait(rollout, 0), term: this.#term, ...event && { event } }
    // The outcome of the step can stay unknown.
    if (advance.wave !== undefined) this.#holdWave(rollout, advance.wave)
    const record = this.#record
    await this.#send(overrides ? stageWrite(record, content!, overrides, transition) : stepWrite(record, transition))
    this.#patience = new Patience()
    this.#waitsSince = null
    this.#lookAgainIn(0)
  }

  /** Pauses or aborts the rollout after its next write has failed. */
  async #stopAfter (error: Problem, content: ProposalContent): Promise<void> {
    const { database, describe } = this.#context
    const errorCode = error.code
    if (errorCode === 'TENANT_FROZEN') {
      const freeze = error.params as Problems['TENANT_FROZEN']
      // The freeze may have ended since the write.
      this.#frozen = undefined
      return await this.#waitForThaw(freezeText(freeze))
    }
    if (errorCode === 'WRITE_TIMEOUT') {
      // The write can still commit, but only one of the two steps finds its version of the record.
      const reason = 'the next write has timed out. Check the validation hooks'
      return await this.#pause({ ...pauseFor('write-failed', reason), errorCode })
    }
    const conflict = await findProposalConflict(database, content)
    const why = conflict === null ? { reason: describe(error, this.#record), errorCode } : { reason: conflict }
    if (!finalCodes.includes(errorCode)) return await this.#pause({ type: 'paused', pauseCause: 'write-failed', ...why })
    await this.#send(stepWrite(this.#record, { state: 'aborted', event: { type: 'aborted', ...why } }))
  }

  async #pause (pause: Pause): Promise<void> {
    const hasSameError = errorCodeOf(this.#record.events.at(-1)!) === pause.errorCode
    // An event for each new detail would fill the record.
    if (pauseCauseOf(this.#record) === pause.pauseCause && hasSameError) return await this.#storeProgress(null, 0)
    await this.#step(pause, this.#bake === null ? this.#rollout : this.#withStage(this.#bake))
  }

  /** The previous cluster may have aborted the rollout after the backup. */
  async #holdAfterRestore (): Promise<void> {
    const reason = 'the cluster was restored or recovered. Check the change, then resume or abort the rollout'
    await this.#step(pauseFor('restored', reason), { ...withoutTrial(this.#rollout), isHeld: true })
  }

  #withStage ({ ring, bakedMs }: Pick<Stage, 'ring' | 'bakedMs'>, fields: Partial<Stage> = {}): Rollout {
    const stages = this.#rollout.stages.map((stage) => stage.ring === ring ? { ...stage, bakedMs, ...fields } : stage)
    return { ...this.#rollout, stages }
  }

  #transition (event: NewEvent, rollout: Rollout): Transition {
    const next = this.#withWait(rollout, isProgress(event) ? 0 : this.#patience.waitedMs)
    const isPaused = event.type === 'paused' || rollout.isHeld === true
    return { state: isPaused ? 'paused' : 'running', event, rollout: next, term: this.#term }
  }

  #withWait ({ waitedMs: stored, ...rollout }: Rollout, waitedMs = this.#patience.waitedMs): Rollout {
    return waitedMs === 0 ? rollout : { ...rollout, waitedMs }
  }

  async #step (event: NewEvent, rollout = this.#rollout): Promise<void> {
    await this.#send(stepWrite(this.#record, this.#transition(event, rollout)))
  }

  async #send (write: WriteDraft): Promise<void> {
    const { database, propose } = this.#context
    assertApplied(await propose(write))
    const record = database.proposals.byId.get(this.#record.id)
    if (record?.version === this.#record.version + 1) this.#record = record
    const { event } = write.step as Transition
    if (event !== undefined && isProgress(event)) this.#patience = new Patience()
    if (event !== undefined && event.type !== 'paused') this.#lookAgainIn(0)
  }

  #lookAgainIn (ms: number): void {
    this.#lookAt = this.#context.now() + ms
  }
}

function isProgress ({ type }: NewEvent): boolean {
  return type !== 'paused' && type !== 'resumed'
}
