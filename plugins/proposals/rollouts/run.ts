import { gapsOf, type ConsumerList } from '../../../model/consumer.ts'
import { Problem, type ProblemCode } from '../../../model/problem.ts'
import { proposalLimits, type NewEvent, type ProposalContent, type ProposalRecord } from '../../../model/proposal-record.ts'
import { hasStarted, rolloutLimits, type PauseCause, type Rollout, type Stage } from '../../../model/rollout.ts'
import type { WriteDraft } from '../../../model/types.ts'
import type { Verdict } from '../../../model/verdict/types.ts'
import { findProposalConflict } from '../../../storage/plan/proposal-conflict.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import { ownerOfProposal } from '../../../storage/rows/proposals.ts'
import { scopeOf, type ConsumerQuery } from '../../consumers/inquiries.ts'
import { errorCodeOf, pauseCauseOf } from '../causes.ts'
import type { LeaderContext } from '../keeper.ts'
import {
  abortWrite, assertApplied, conditionalWrite, conflictCodes, finalWrite, stepWrite, type Transition,
} from '../step-writes.ts'
import { Bake, progressStoreMs, type BakeContext } from './bake.ts'
import { coverageOf } from './coverage.ts'
import { currentStageOf, finishedRollout, planOverrides, type Overrides } from '../stages.ts'
import { Patience } from './patience.ts'
import { endsStage, reasonOf, stageQuery, type Judge } from './queries.ts'

export interface RolloutContext extends LeaderContext, BakeContext {
  listConsumers: (owner: string, query: ConsumerQuery) => Promise<ConsumerList>
  judge: Judge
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

type Judged = Verdict & { stage: Stage }

type Pause = NewEvent & { type: 'paused', pauseCause: PauseCause }

/** One rollout under the leader of one term. Each look at its consumers leads to at most one step. */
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

  constructor (context: RolloutContext, term: number, record: ProposalRecord) {
    this.#context = context
    this.#term = term
    this.#record = record
    this.#patience = new Patience(record.rollout!.waitedMs)
  }

  isDue (record: ProposalRecord): boolean {
    return record.version !== this.#record.version || this.#context.now() >= this.#lookAt
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const lookedAt = this.#context.now()
    // A person may have paused and resumed the rollout since the last look.
    if (record.version !== this.#record.version) {
      this.#bake?.interrupt()
      this.#patience = new Patience(record.rollout!.waitedMs)
    }
    this.#record = record
    this.#lookAgainIn(pausedLookMs)
    const stage = currentStageOf(this.#rollout)
    const bake = stage?.state === 'baking' ? this.#bakeOf(stage) : null
    bake?.checkHealth()
    const verdicts = await this.#judgeStages(bake, lookedAt)
    const failure = this.#failureOf(verdicts, bake)
    if (failure !== null) return await this.#send(abortWrite(record, failure))
    const current = verdicts.find((verdict) => verdict.stage === stage)
    const delay = verdicts.find(({ cause }) => cause !== undefined && cause !== 'baking')
    const obstacle = this.#obstacleOf(delay, bake)
    const isHealthy = obstacle === null && delay === undefined && bake?.awaitsHealth !== true
    if (!isHealthy || this.#rollout.isHeld === true) bake?.interrupt()
    if (this.#rollout.isHeld === true) return await this.#hold(bake)
    if (this.#rollout.clusterId !== this.#context.database.clusterId) return await this.#holdAfterRestore()
    const isBaking = isHealthy && bake !== null && bake.bakedMs < stage!.seconds * 1000
    if (isBaking) this.#patience = new Patience()
    else this.#patience.count(lookedAt, verdicts.some(({ isReturning }) => isReturning))
    if (this.#patience.waitedMs > this.#deadlineMs(stage)) return await this.#giveUp(obstacle, current)
    if (obstacle !== null) return await this.#pause(obstacle)
    if (delay !== undefined) return this.#awaitReports()
    if (!isHealthy) return
    if (current === undefined) return await this.#advance()
    if (record.state === 'paused') return await this.#step({ type: 'resumed' })
    if (bake !== null) return await this.#continueBaking(bake, current, lookedAt)
    const confirmed = this.#withStage(stage!, { state: 'baking', ...current.habits.length > 0 && { habits: current.habits } })
    await this.#step({ type: 'stage-confirmed', ring: stage!.ring }, confirmed)
  }

  get #rollout (): Rollout {
    return this.#record.rollout!
  }

  #bakeOf (stage: Stage): Bake {
    if (this.#bake?.ring !== stage.ring) this.#bake = new Bake(this.#context, stage, () => this.#lookAgainIn(0))
    return this.#bake
  }

  /** The earlier rings still have the values, so their consumers still count. */
  async #judgeStages (bake: Bake | null, lookedAt: number): Promise<Judged[]> {
    const { database, judge } = this.#context
    const verdicts: Judged[] = []
    for (const stage of this.#rollout.stages.filter(hasStarted)) {
      const time = bake?.ring === stage.ring && { bakeMs: stage.seconds * 1000, watchedMs: bake.watchedMs(lookedAt) }
      const query = { ...stageQuery(database.catalog, this.#record, stage), ...time }
      const verdict = await judge(ownerOfProposal(this.#record), query)
      // The consumers of a ring may leave after its stage.
      const isEmptied = ['ended', 'too-few', 'vanished'].includes(verdict.cause ?? '')
      if (stage.state !== 'passed' || !isEmptied) verdicts.push({ ...verdict, stage })
    }
    return verdicts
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
    if (delay?.expected === 0 && delay.ignored.count === 0) return pauseFor('empty-ring', `the ring ${delay.stage.ring} no longer has a consumer`)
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

  /** Starts the next stage that has a consumer, or makes the last write. */
  async #advance (): Promise<void> {
    const { database } = this.#context
    const content = await readProposalContent(database.store, this.#record.id)
    try {
      const write = await this.#nextWrite(content)
      if ('pauseCause' in write) return await this.#pause(write)
      await this.#send(write)
    } catch (error) {
      if (!(error instanceof Problem) || uncertainCodes.includes(error.code)) throw error
      await this.#stopAfter(error, content)
    }
  }

  /** Pauses or aborts the rollout after its next write has failed. */
  async #stopAfter (error: Problem, content: ProposalContent): Promise<void> {
    const { database, describe } = this.#context
    const errorCode = error.code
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

  async #nextWrite (content: ProposalContent): Promise<WriteDraft | Pause> {
    const { database, listConsumers } = this.#context
    const { stages, lease } = this.#rollout
    for (const [at, stage] of stages.entries()) {
      if (stage.state !== 'pending') continue
      const overrides = await planOverrides(database, content, stage, lease)
      const scope = scopeOf(database.catalog, stage.rings.map(({ id }) => id))
      const list = await listConsumers(ownerOfProposal(this.#record), scope)
      const { hasReader, gap } = coverageOf(list.consumers, overrides)
      if (!hasReader && gapsOf(list).length > 0) return incomplete(gapsOf(list))
      if (!hasReader) continue
      const started: Stage = { ...stage, state: 'confirming' }
      const earlier = stages.slice(0, at).map((each): Stage => each.state === 'pending' ? { ...each, state: 'skipped' } : each)
      const event: NewEvent = { type: 'stage-started', ring: stage.ring, ...gap !== undefined && { reason: gap } }
      return this.#stageWrite(content, overrides, event, [...earlier, started, ...stages.slice(at + 1)])
    }
    if (!stages.some(hasStarted)) {
      return pauseFor('no-consumers', 'no ring has a consumer that would get the values, so nothing can be tested')
    }
    const rollout = finishedRollout(database, this.#rollout)
    return finalWrite(this.#record, content, { state: 'applied', event: { type: 'finished' }, rollout, term: this.#term })
  }

  #stageWrite (
    content: ProposalContent, { compare, then }: Overrides, event: NewEvent, stages: Stage[]
  ): WriteDraft {
    const { id, message = `Stage ${event.ring} of rollout ${id}` } = this.#record
    const transition = this.#transition(event, { ...this.#rollout, stages })
    const operations = then.map((operation) => ({ ...operation, message }))
    const write = conditionalWrite(this.#record, content, transition, operations)
    // The values fit the schemas as they are after the last write.
    const skipsSchemas = content.skipsSchemas ?? content.changes.some(({ type }) => type === 'collection-update')
    return { ...write, compare: [...write.compare, ...compare], ...skipsSchemas && { skipsSchemas } }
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
    await this.#step(pauseFor('restored', reason), { ...this.#rollout, isHeld: true })
  }

  #withStage ({ ring, bakedMs }: Pick<Stage, 'ring' | 'bakedMs'>, fields: Partial<Stage> = {}): Rollout {
    const stages = this.#rollout.stages.map((stage) => stage.ring === ring ? { ...stage, bakedMs, ...fields } : stage)
    return { ...this.#rollout, stages }
  }

  #transition (event: NewEvent, rollout: Rollout): Transition {
    const next = this.#withWait(rollout, isProgress(event) ? 0 : this.#patience.waitedMs)
    return { state: event.type === 'paused' ? 'paused' : 'running', event, rollout: next, term: this.#term }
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

function pauseFor (pauseCause: PauseCause, reason: string): Pause {
  return { type: 'paused', pauseCause, reason }
}

function incomplete (gaps: string[]): Pause {
  return pauseFor('incomplete-list', `the list of consumers is incomplete. ${gaps.join(' ')}`)
}
