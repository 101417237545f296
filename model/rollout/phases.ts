/* Names the situation of a running rollout. docs/internals/rollouts.md has the diagram. */
import { proposalLimits, type ProposalRecord } from '../proposal-record.ts'
import { freezeText } from '../protection.ts'
import { currentStageOf, labelOf } from '../rollout-record.ts'
import type { Verdict } from '../verdict/types.ts'
import type { Advance, Judged, LookFacts, Setback } from './facts.ts'
import type { HealthLog } from './health-log.ts'
import {
  failureOf, pauseFor, pauseForGaps, reasonOf, type Failure, type Pause,
} from './reasons.ts'

/**
 * No record stores the phase: each look derives it again. The first phase that applies wins, and a
 * field is valid only in the phase that has it. If the action `advance` is not possible, the
 * driver continues the same look with `blocked`, `frozen` or `failing`.
 */
export type Phase =
  /** The values must be withdrawn. With a setback, they may be good. */
  | { name: 'failing', failure: Failure, setback: Setback | null }
  /** Only a person can continue the rollout. */
  | { name: 'held' }
  /** A freeze would refuse the last write. */
  | { name: 'frozen', reason: string }
  /** The rollout has not started, and waits for another one. */
  | { name: 'queued' }
  /** The rollout has not started, and waits for the end of a withdrawal. */
  | { name: 'clearing' }
  /** A known obstacle stops the rollout, and can end without help. */
  | { name: 'blocked', pause: Pause }
  /** Some consumers do not run with the values, or the health check has no good result. */
  | { name: 'confirming' }
  // In the remaining phases, all consumers that have the values are healthy.
  /** No stage runs: before the first, between two, or after the last. */
  | { name: 'advancing' }
  /** The record of a running stage is still paused. */
  | { name: 'resuming' }
  /** A stage has fewer processes than its percentage demands. */
  | { name: 'widening', advance: Advance }
  /** All consumers of a stage have confirmed, and its time has not started. */
  | { name: 'confirmed', current: Judged }
  /** The time of a stage runs. */
  | { name: 'baking', current: Judged }

/** The results of earlier looks. */
export interface Memory {
  /** The health check of the stage that bakes, or of the last wave. */
  readonly health: HealthLog | null
  /** Since when some consumers do not run with the values. */
  readonly lateSince: number | null
}

/** A rollout is blocked if its consumers are late for this time. */
const lateMsMax = 60_000

export function phaseOf (record: ProposalRecord, facts: LookFacts, memory: Memory): Phase {
  const { freeze, nextWave } = facts
  const setback = facts.setback ?? setbackOfRequests(facts)
  const failure = findFailure(record, { ...facts, setback }, memory)
  if (failure !== null) return { name: 'failing', failure, setback }

  if (record.rollout!.isHeld === true || facts.isRestored) return { name: 'held' }
  if (freeze !== undefined) return { name: 'frozen', reason: freezeText(freeze) }
  if (facts.waitsForOther) return { name: 'queued' }
  if (facts.waitsForWithdrawal) return { name: 'clearing' }

  const pause = obstacleOf(record, facts, memory) ?? overdueReportsOf(record, facts, memory)
  if (pause !== null) return { name: 'blocked', pause }
  if (firstLate(facts) !== undefined || memory.health?.isAwaited) return { name: 'confirming' }

  const current = currentOf(record, facts)
  if (current === undefined) return { name: 'advancing' }
  if (record.state === 'paused') return { name: 'resuming' }
  if (nextWave !== null) return { name: 'widening', advance: nextWave }
  if (current.stage!.state === 'confirming') return { name: 'confirmed', current }
  return { name: 'baking', current }
}

/** A stage in doubt does not pass (docs/decisions/0182). */
export function endsStage ({ result, cause }: Verdict): boolean {
  return result === 'bad' || cause === 'doubt'
}

/** Returns the verdict on the stage that runs. */
export function currentOf (record: ProposalRecord, { judged }: LookFacts): Judged | undefined {
  const current = currentStageOf(record.rollout!)
  if (current === undefined) return undefined
  return judged.find(({ stage }) => stage !== undefined && labelOf(stage) === labelOf(current))
}

/** Returns the first consumers that do not run with the values. */
export function firstLate ({ judged }: LookFacts): Judged | undefined {
  return judged.find(({ verdict: { cause } }) => cause !== undefined && cause !== 'baking')
}

export function isStarting (facts: LookFacts): boolean {
  return firstLate(facts)?.verdict.cause === 'starting'
}

/** Returns the next value of `Memory.lateSince`. An obstacle neither starts nor ends this time. */
export function lateSinceOf (
  record: ProposalRecord, facts: LookFacts, memory: Memory
): number | null {
  if (obstacleOf(record, facts, memory) !== null) return memory.lateSince
  // A process that is still starting has its own timeout.
  if (firstLate(facts) === undefined || isStarting(facts)) return null
  return memory.lateSince ?? facts.now
}

function setbackOfRequests ({ requests: { failure, isShared } }: LookFacts): Setback | null {
  if (failure === null || !isShared) return null
  const verdict = { summary: failure.reason, suspects: { count: 0, instances: [] } }
  return { verdict, explanation: 'another rollout can be the cause', isAlone: true }
}

function findFailure (record: ProposalRecord, facts: LookFacts, memory: Memory): Failure | null {
  const { setback, judged, authorRefusal } = facts
  if (setback !== null) {
    const failure = failureOf(setback.verdict, record)
    return { ...failure, reason: `${failure.reason.replace(/\.$/, '')}; ${setback.explanation}` }
  }
  const bad = judged.find(({ verdict }) => endsStage(verdict))
  if (bad !== undefined) return failureOf(bad.verdict, record)
  const other = judged.at(-1)?.outlier ?? facts.requests.failure
  if (other !== null) return other
  const reason = record.events.length > proposalLimits.events
    ? 'the rollout has paused too often'
    : memory.health?.failure ?? authorRefusal
  return reason === null ? null : { reason }
}

function obstacleOf (record: ProposalRecord, facts: LookFacts, { health }: Memory): Pause | null {
  if (facts.requests.pause !== null) return facts.requests.pause
  const late = firstLate(facts)
  if (late?.verdict.cause === 'incomplete') {
    const { gaps } = late.verdict
    return pauseForGaps(gaps.length > 0 ? gaps : [reasonOf(late.verdict, record)])
  }
  if (late?.isEmpty) {
    return pauseFor('empty-ring', `the ring ${labelOf(late.stage!)} no longer has an instance`)
  }
  const repair = facts.judged.at(-1)?.repair
  if (repair) return repair
  const doubt = health?.doubt ?? null
  return doubt === null ? null : pauseFor('health-unknown', doubt)
}

function overdueReportsOf (record: ProposalRecord, facts: LookFacts, memory: Memory): Pause | null {
  const late = firstLate(facts)
  const lateMs = facts.now - (memory.lateSince ?? facts.now)
  if (late === undefined || isStarting(facts) || lateMs < lateMsMax) return null
  return pauseFor('no-confirmation', `no confirmation from ${reasonOf(late.verdict, record)}`)
}
