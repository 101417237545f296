import type {
  ProposalContent, ProposalRecord, Transition,
} from '../../../../model/proposal-record.ts'
import type { Freeze } from '../../../../model/protection.ts'
import type { ProgramRequests } from '../../../../model/requests.ts'
import { decide, idleLookMs } from '../../../../model/rollout/decide.ts'
import type { Advance, LookFacts } from '../../../../model/rollout/facts.ts'
import type { HealthLog } from '../../../../model/rollout/health-log.ts'
import { firstLate, phaseOf, type Phase } from '../../../../model/rollout/phases.ts'
import type { Failure } from '../../../../model/rollout/reasons.ts'
import { Tracker } from '../../../../model/rollout/tracker.ts'
import {
  transitionOf, transitionOfAdvance, transitionOfAlarm, transitionOfPlaces,
} from '../../../../model/rollout/transitions.ts'
import type { Trial } from '../../../../model/trial.ts'
import type { WriteDraft } from '../../../../model/types.ts'
import { assertNoLateValue } from '../../../../storage/plan/late-values.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { finishedRollout } from '../proposals/stages.ts'
import {
  abortAtOnceWrite, abortWrite, assertApplied, finalWrite, stageWrite, stepWrite,
} from '../proposals/step-writes.ts'
import type { Baselines, TrialView } from '../trials/trial-view.ts'
import { Audiences } from './audiences/audiences.ts'
import type { Budget } from './budget.ts'
import type { RolloutContext } from './context.ts'
import { exposureOf } from './exposure.ts'
import { freezeOf } from './frozen.ts'
import { planNextStep, type LastWrite } from './next-step.ts'
import { Outages } from './outages.ts'
import { waitsForOther, waitsForWithdrawal } from './overlap.ts'
import { updateHealth } from './stage-health.ts'
import { TrialRequests } from './trial-requests.ts'
import { isRefusal, phaseAfterRefusal } from './write-errors.ts'

/** The interval between two looks while a wave waits for the budget. */
const budgetLookMs = 500

/** The state of one look. */
interface Observation {
  facts: LookFacts
  /** Null while the rollout has no trial. */
  view: TrialView | null
}

/**
 * Drives one rollout up to its last write, under the leader of one term. It reads, asks and
 * writes. The rules are in model/rollout.
 */
export class RolloutRun {
  readonly #context: RolloutContext
  readonly #term: number
  readonly #budget: Budget
  readonly #tracker: Tracker
  readonly #outages: Outages
  readonly #requests: TrialRequests
  /** As of the start of the last look, or of the last own step. */
  #record: ProposalRecord
  #lookAt = 0
  #baselines: Baselines = new Map()
  /** The freeze that holds the rollout, as of one list of freezes. */
  #frozen: { list: unknown, freeze: Freeze | undefined } | undefined
  /** See `nextLook`. */
  readonly #waiters: Array<() => void> = []

  constructor (context: RolloutContext, term: number, budget: Budget, record: ProposalRecord) {
    this.#context = context
    this.#budget = budget
    this.#term = term
    this.#record = record
    this.#tracker = new Tracker(record.rollout!)
    this.#outages = new Outages(record.rollout!)
    this.#requests = new TrialRequests(context, budget)
  }

  isDue (record: ProposalRecord): boolean {
    return record.version !== this.#record.version || this.#context.now() >= this.#lookAt
  }

  /** True while new processes wait for a look. */
  get isAwaited (): boolean {
    return this.#waiters.length > 0
  }

  requestsOf (record: ProposalRecord): ProgramRequests[] | undefined {
    return this.#requests.figures(record)
  }

  /** Asks for a look, and resolves when it has filled the places of the trial. */
  nextLook (): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve))
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const { database, now, time, authorRefusal } = this.#context
    const tracker = this.#tracker
    const lookedAt = now()
    if (record.version !== this.#record.version) tracker.reload(record.rollout!)
    tracker.follow(record.rollout!)
    this.#record = record
    this.#lookAgainIn(idleLookMs)

    const isRestored = record.rollout!.clusterId !== database.clusterId
    const isHeld = isRestored || record.rollout!.isHeld === true
    const view = await this.#viewTrial(isRestored)
    const audiences = new Audiences(this.#context, this.#record, view)
    this.#checkHealth(tracker.stage.health, audiences)
    const consumers = await audiences.survey((stage) => tracker.timingOf(stage, lookedAt))
    const hasNewFreezes = database.settings.freezes !== this.#frozen?.list
    if (hasNewFreezes && !isHeld) await this.#findFreeze()
    const mayWiden = !isHeld && this.#frozen?.freeze === undefined
    const alarmed = view && this.#requests.follow({ record: this.#record, view, mayWiden })
    if (alarmed !== null) return await this.#storeAlarms(alarmed)
    const isClearing = await waitsForWithdrawal(this.#context, this.#record)
    const facts: LookFacts = {
      ...consumers,
      lookedAt,
      now: now(),
      time: time(),
      requests: this.#requests.facts(this.#record, view),
      authorRefusal: authorRefusal(this.#record),
      isRestored,
      freeze: this.#frozen?.freeze,
      waitsForOther: waitsForOther(database.proposals, this.#record, time()),
      waitsForWithdrawal: isClearing,
      hasWithdrawals: database.clusterVersion >= 5,
    }

    const phase = phaseOf(this.#record, facts, tracker)
    tracker.count(phase, this.#record, facts)
    // The instances of a wave can fail a check while they restart.
    const isWaveRunning = phase.name !== 'failing' && firstLate(facts) === undefined
    if (isWaveRunning) this.#checkHealth(tracker.wave?.health ?? null, audiences)
    await this.#act(phase, { facts, view })
  }

  /** Returns null without a trial. New processes take its empty places first. */
  async #viewTrial (isRestored: boolean): Promise<TrialView | null> {
    const waiters = this.#waiters.splice(0)
    try {
      if (this.#record.rollout!.trial === undefined || isRestored) return null
      const view = await this.#context.viewTrial(this.#record)
      this.#baselines = view.keepBaselines(this.#baselines)
      view.hadOutage = this.#outages.note(view)
      const trial = view.fillPlaces()
      if (trial !== null) await this.#storePlaces(trial)
      const returned = this.#context.database.clusterVersion >= 6 ? view.returnOutliers() : null
      if (returned !== null) await this.#storePlaces(returned)
      // A move that must wait stays in the view, so that its process counts as late, and the loss
      // does not decide the verdict.
      const moved = view.movePlaces()
      const canMove = moved !== null && this.#budget.fitMoves(this.#record, view)
      if (canMove) await this.#storePlaces(moved)
      return view
    } finally {
      for (const resolve of waiters) resolve()
    }
  }

  /** The step outdates the view, so the next look follows at once. */
  async #storeAlarms (trial: Trial): Promise<void> {
    const figures = this.#requests.figures(this.#record, trial)
    this.#tracker.hasReachedAll = false
    await this.#step(transitionOfAlarm(trial, figures, this.#record, this.#tracker.stage.watch))
    this.#lookAgainIn(0)
  }

  async #storePlaces (trial: Trial): Promise<void> {
    await this.#step(transitionOfPlaces(trial, this.#record, this.#tracker.stage.watch))
  }

  async #findFreeze (): Promise<void> {
    const { database } = this.#context
    const list = database.settings.freezes
    this.#frozen = { list, freeze: await freezeOf(database, this.#record) }
  }

  #checkHealth (log: HealthLog | null, audiences: Audiences): void {
    const updating = updateHealth(this.#context, log, async (stage, check) => (
      await audiences.of(stage)?.healthTargets(stage, check) ?? []))
    void updating.then((isNews) => { if (isNews) this.#lookAgainIn(0) })
  }

  async #act (phase: Phase, observation: Observation): Promise<void> {
    const record = this.#record
    const tracker = this.#tracker
    const action = decide(phase, { record, facts: observation.facts, tracker })
    if (action.lookAgainMs !== undefined) this.#lookAgainIn(action.lookAgainMs)
    switch (action.type) {
      case 'wait':
        return
      case 'abort':
        if (action.isAtOnce) return await this.#abortAtOnce(action, observation)
        return await this.#send(abortWrite(record, action))
      case 'start-wave':
        return await this.#startWave(action.advance, observation.view!)
      case 'advance':
        return await this.#advance(observation)
      default:
        return await this.#step(transitionOf(action, record, tracker.stage.watch))
    }
  }

  /** No withdrawal follows that could count the instances. */
  async #abortAtOnce (failure: Failure, { facts, view }: Observation): Promise<void> {
    const record = this.#record
    const exposure = facts.hasWithdrawals && view && exposureOf(record, view, facts.time)
    const rollout = { ...record.rollout!, ...exposure && { exposure } }
    await this.#send(abortAtOnceWrite({ ...record, rollout }, failure))
  }

  async #advance (observation: Observation): Promise<void> {
    const { database, viewTrial } = this.#context
    const record = this.#record
    const content = await readProposalContent(database.store, record.id)
    const hasTrials = database.clusterVersion >= 4
    const view = observation.view ?? (hasTrials ? await viewTrial(record) : null)
    if (view !== null && observation.view === null) this.#requests.read(record, view)
    const audiences = new Audiences(this.#context, record, view)
    try {
      const { hasReachedAll } = this.#tracker
      const next = await planNextStep({ database, record, content, audiences, hasReachedAll })
      switch (next.type) {
        case 'pause':
          return await this.#act({ name: 'blocked', pause: next.pause }, observation)
        case 'start':
          if (next.advance.wave !== undefined) return await this.#startWave(next.advance, view!)
          return await this.#start(next.advance, (transition) => next.overrides === undefined
            ? stepWrite(record, transition)
            : stageWrite(record, content, next.overrides, transition))
        case 'last-write':
          return await this.#makeLastWrite(content, next)
      }
    } catch (error) {
      if (!isRefusal(error)) throw error
      const phase = await phaseAfterRefusal(this.#context, record, content, error)
      if (phase.name === 'frozen') {
        // The freeze may have ended since the write.
        this.#frozen = undefined
        this.#tracker.interrupt()
      }
      await this.#act(phase, observation)
    }
  }

  /** Starts as much of a wave as the budget allows. */
  async #startWave (advance: Advance, view: TrialView): Promise<void> {
    const tracker = this.#tracker
    const record = this.#record
    const wanted = advance.rollout.trial!
    const trial = this.#budget.fitWave(record, view, wanted)
    tracker.waitsForBudget = trial === null
    if (trial === null) return this.#lookAgainIn(budgetLookMs)
    const rollout = { ...advance.rollout, trial }
    // This comes first, because the outcome of the write can stay unknown.
    tracker.startWave(rollout, advance.wave!)
    await this.#start({ ...advance, rollout }, (transition) => stepWrite(record, transition))
    if (advance.wave!.reachesAll && trial === wanted) tracker.hasReachedAll = true
  }

  /** Starts a stage or a wave. */
  async #start (advance: Advance, writeOf: (transition: Transition) => WriteDraft): Promise<void> {
    const tracker = this.#tracker
    await this.#send(writeOf({ ...transitionOfAdvance(advance, this.#record), term: this.#term }))
    tracker.stage.watch.restartWaiting()
    tracker.lateSince = null
    this.#lookAgainIn(0)
  }

  async #makeLastWrite (content: ProposalContent, { reason, results }: LastWrite): Promise<void> {
    const { database } = this.#context
    const event = { type: 'finished', ...reason !== undefined && { reason } } as const
    const requests = this.requestsOf(this.#record)
    const counted = { ...this.#record.rollout!, ...requests && { requests } }
    const rollout = finishedRollout(database, counted, results)
    const write = finalWrite(this.#record, content, {
      state: 'applied', event, rollout, term: this.#term,
    })
    // An emergency write can have hidden the values from the picked processes.
    await assertNoLateValue(database, write.then)
    const skippedStages = rollout.stages.filter(({ state }) => state === 'skipped').length
    if (skippedStages > 0 && database.clusterVersion >= 5) {
      write.attribution!.review!.skippedStages = skippedStages
    }
    await this.#send(write)
  }

  /** Changes only the record. */
  async #step (transition: Transition): Promise<void> {
    await this.#send(stepWrite(this.#record, { ...transition, term: this.#term }))
  }

  async #send (write: WriteDraft): Promise<void> {
    const { database, propose } = this.#context
    assertApplied(await propose(write))
    // If another party has added a step since, the next look must notice that.
    const record = database.proposals.byId.get(this.#record.id)
    if (record?.version === this.#record.version + 1) this.#record = record
    const { event } = write.step as Transition
    if (event === undefined || event.type === 'paused') return
    const isProgress = event.type !== 'resumed'
    if (isProgress) this.#tracker.stage.watch.restartWaiting()
    this.#lookAgainIn(0)
  }

  #lookAgainIn (ms: number): void {
    this.#lookAt = this.#context.now() + ms
  }
}
