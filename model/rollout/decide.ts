/*
 * Chooses the next action of a rollout in each phase. These functions change nothing: the driver
 * in plugins/features/delivery/rollouts collects the facts, and carries out the action.
 */
import type { ProposalRecord } from '../proposal-record.ts'
import { currentStageOf, rolloutLimits, type Retry } from '../rollout-record.ts'
import type { Baseline, Verdict } from '../verdict/types.ts'
import type { Watch } from '../verdict/watch.ts'
import { errorCodeOf, pauseCauseOf } from './causes.ts'
import type { Advance, LookFacts, RequestFacts } from './facts.ts'
import type { HealthLog } from './health-log.ts'
import { currentOf, firstLate, isStarting, type Phase } from './phases.ts'
import { failureOf, pauseFor, reasonOf, shortText, type Failure, type Pause } from './reasons.ts'
import type { Bake, Tracker } from './tracker.ts'

export interface Look {
  record: ProposalRecord
  facts: LookFacts
  /** It has counted the time of this look. */
  tracker: Tracker
}

export type Action = { lookAgainMs?: number } & (
  /** Do nothing until the next look. */
  | { type: 'wait' }
  /** Store the baked time and the wait, so that a new leader continues with them. */
  | { type: 'store-times' }
  /** Withdraw the values, and end the rollout. */
  | { type: 'abort', isAtOnce?: true } & Failure
  /** Withdraw the values, and start again with the first stage. */
  | { type: 'retry', reason: string, retry: Retry, isAtOnce?: true }
  /** Pause until the cause ends. The consumers keep the values. */
  | { type: 'pause', pause: Pause }
  /** Withdraw the trial, and pause until a person decides. */
  | { type: 'hold', pause: Pause }
  | { type: 'resume' }
  /** Give the values to more processes of the current stage. */
  | { type: 'start-wave', advance: Advance }
  /** Start to bake the current stage. `habits` say how its programs ended before the write. */
  | { type: 'confirm-stage', habits: Baseline[] }
  | { type: 'pass-stage' }
  /**
   * Start the next stage that has a consumer, or else the next wave of the remaining processes, or
   * else make the last write. If that is not possible, the phase is `blocked`, `frozen` or
   * `failing` for the rest of this look.
   */
  | { type: 'advance' }
)

/** The interval between two looks, unless the action has another one. */
export const idleLookMs = 2000

/** The interval while a stage or a wave bakes. A rejection does not wait: see `RolloutAlarms`. */
const bakingLookMs = 5000

/** The first interval after the restart of a canary. The later ones double. */
const restartLookMs = 500

/** The interval while processes are starting. Their probes run as often. */
const startingLookMs = 1000

/** The interval while a stage or a wave waits for its last reports. */
const lastLookMs = 500

/** The leader stores the times at this interval. A new leader repeats the unstored time. */
export const timesStoreMs = 30_000

/** Most withdrawals end sooner, and a pause for them would be noise. */
const silentWaitMs = 5000

/** In these phases, a rollout is aborted after too long a time without progress. */
const phasesWithDeadline: ReadonlyArray<Phase['name']> = [
  'blocked', 'confirming', 'advancing', 'resuming', 'widening', 'confirmed', 'baking',
]

/** Returns the next action of a rollout before its last write. */
export function decide (phase: Phase, look: Look): Action {
  const { stage } = look.tracker
  if (phasesWithDeadline.includes(phase.name) && stage.watch.isOverdue()) return giveUp(phase, look)

  switch (phase.name) {
    case 'failing':
      return retryOrAbort(phase, look)
    case 'held':
      return look.record.rollout!.isHeld === true ? waitForPerson(look) : holdAfterRestore()
    case 'frozen':
      return waitForThaw(phase.reason, look)
    case 'queued':
      return pauseForOther(queuedReason, look)
    case 'clearing':
      return { ...waitForWithdrawal(look), lookAgainMs: lastLookMs }
    case 'blocked':
      return pauseOnce(phase.pause, look)
    case 'confirming':
      return waitForReports(look)
    case 'advancing':
      return waitForLastWave(look) ?? waitForProof(look) ?? { type: 'advance' }
    case 'resuming':
      return { type: 'resume' }
    case 'widening':
      return waitForLastWave(look) ?? { type: 'start-wave', advance: phase.advance }
    case 'confirmed':
      return { type: 'confirm-stage', habits: phase.current.habits }
    case 'baking':
      return passOrBake(phase.current.verdict, look)
  }
}

const queuedReason =
  'after an unclear failure, the rollouts for these tenants run one after the other'

const clearingReason = 'some instances still have the values of a failed rollout, ' +
  'and lose them within ten minutes'

function giveUp (phase: Phase, look: Look): Action {
  const { record, tracker } = look
  const minutes = Math.round(tracker.stage.watch.waitedMs / 60_000)
  const lastEvent = record.events.at(-1)!
  const earlierPause = lastEvent.type === 'paused' ? lastEvent : undefined
  const pause = phase.name === 'blocked' ? phase.pause : earlierPause
  const reason = `no progress for ${minutes} minutes: ${pause?.reason ?? awaitedOf(phase, look)}`
  const errorCode = pause?.errorCode
  return { type: 'abort', reason, ...errorCode && { errorCode } }
}

/** Says what a rollout waits for while it is not paused. */
function awaitedOf ({ name }: Phase, { record, facts, tracker }: Look): string {
  const late = firstLate(facts)
  if (late !== undefined) return reasonOf(late.verdict, record)
  const doubt = facts.judged.at(-1)?.doubt ?? facts.requests.doubt
  if (doubt) return doubt
  const isWaveDue = name === 'widening' || name === 'advancing'
  if (isWaveDue && tracker.waitsForBudget) return 'too many instances restart for other reasons'
  const { health } = tracker
  const current = currentOf(record, facts)
  const awaitsHealth = name === 'confirming' || current?.verdict.result !== 'unknown'
  if (health !== null && awaitsHealth) return `the health check ${health.name} has no result`
  return current === undefined ? 'no result' : reasonOf(current.verdict, record)
}

/** A setback is a failure that can have another cause. It gets a second attempt, but no third. */
function retryOrAbort ({ failure, setback }: Phase & { name: 'failing' }, look: Look): Action {
  // A health check does not say which instances are broken.
  const isUnhealthy = (look.tracker.health?.failure ?? null) !== null
  const pace = isUnhealthy || !look.facts.hasWithdrawals ? { isAtOnce: true } as const : {}
  if (setback === null) return { type: 'abort', ...failure, ...pace }
  const isSecondAttempt = look.record.rollout!.retry !== undefined
  if (isSecondAttempt) {
    const reason = `in the second attempt, ${failure.reason}`
    return { type: 'abort', ...failure, reason, ...pace }
  }
  const { verdict, explanation, ...retry } = setback
  return { type: 'retry', reason: failure.reason, retry, ...pace }
}

/** The previous cluster may have aborted the rollout after the backup. */
function holdAfterRestore (): Action {
  const reason = 'the cluster was restored or recovered. ' +
    'Check the change, then resume or abort the rollout'
  return { type: 'hold', pause: pauseFor('restored', reason) }
}

/** Keeps a held or frozen rollout paused, and aborts it after `holdSeconds`. */
function waitForPerson (look: Look): Action {
  const { holdSeconds } = rolloutLimits
  const heldMs = look.facts.time - look.record.events.at(-1)!.timestamp
  if (heldMs >= holdSeconds * 1000) {
    const reason = `the rollout was not resumed within ${holdSeconds / 86_400} days`
    return { type: 'abort', reason }
  }
  const { bakedMs, waitedMs } = unstoredTimesOf(look)
  const isHeld = look.record.rollout!.isHeld === true
  const mustStore = bakedMs > 0 || (!isHeld && waitedMs > timesStoreMs)
  return { type: mustStore ? 'store-times' : 'wait' }
}

/** Pauses once for each freeze, and then waits for a person to end it. */
function waitForThaw (reason: string, look: Look): Action {
  const { record } = look
  const hasSameReason = record.events.at(-1)!.reason === shortText(reason)
  if (pauseCauseOf(record) === 'frozen' && hasSameReason) return waitForPerson(look)
  return { type: 'pause', pause: pauseFor('frozen', reason) }
}

function waitForWithdrawal (look: Look): Action {
  const waitedMs = look.facts.time - look.record.events.at(-1)!.timestamp
  return waitedMs < silentWaitMs ? { type: 'wait' } : pauseForOther(clearingReason, look)
}

/** Two phases share this cause, so the reason also counts. */
function pauseForOther (reason: string, look: Look): Action {
  const pause = pauseFor('other-rollout', reason)
  const hasSameReason = look.record.events.at(-1)!.reason === reason
  return hasSameReason ? pauseOnce(pause, look) : { type: 'pause', pause }
}

/** Pauses unless the rollout is paused for this cause. An event for each detail would be noise. */
function pauseOnce (pause: Pause, look: Look): Action {
  const { record } = look
  const hasSameCause = pauseCauseOf(record) === pause.pauseCause
  const hasSameError = errorCodeOf(record.events.at(-1)!) === pause.errorCode
  if (!hasSameCause || !hasSameError) return { type: 'pause', pause }
  return { type: unstoredTimesOf(look).waitedMs > timesStoreMs ? 'store-times' : 'wait' }
}

function waitForReports ({ record, facts, tracker: { lateSince, stage } }: Look): Action {
  // With a stored wait, the API shows that the time of the stage stands still.
  const hasStopped = stage.watch.phase === 'baking' && stage.watch.waitedMs > 0
  if (hasStopped && record.rollout!.waitedMs === undefined) return { type: 'store-times' }
  if (isStarting(facts)) return { type: 'wait', lookAgainMs: startingLookMs }
  // Only the health check is missing, and its result causes a look.
  if (lateSince === null) return { type: 'wait' }
  // Most consumers confirm at once, so the first intervals are short.
  const lateMs = facts.now - lateSince
  return { type: 'wait', lookAgainMs: Math.min(idleLookMs, 100 + lateMs / 4) }
}

/** A wave must be healthy for a short time, and serve its requests, before the next step. */
function waitForLastWave (look: Look): Action | null {
  const { wave } = look.tracker
  if (wave === null || isOver(wave)) return waitForRequests(look)
  return { type: 'wait', lookAgainMs: nextLookMsOf(wave) }
}

/**
 * A long wave ends like a stage: with a last report, and after the probation of each successor. Any
 * wave waits for an instance that has just failed.
 */
function waitForProof ({ facts }: Look): Action | null {
  const isUnproven = facts.judged.some(({ verdict, doubt }) => verdict.cause === 'baking' || doubt)
  return isUnproven ? { type: 'wait', lookAgainMs: lastLookMs } : null
}

function waitForRequests ({ facts }: Look): Action | null {
  return facts.requests.doubt === null ? null : { type: 'wait' }
}

/** A stage passes after its time, when all its consumers have reported once more. */
function passOrBake (verdict: Verdict, look: Look): Action {
  const { stage } = look.tracker
  const lookAgainMs = nextLookMsOf(stage)
  if (isOver(stage) && verdict.result === 'good') {
    return waitForRequests(look) ?? { type: 'pass-stage', lookAgainMs }
  }
  const { bakedMs, waitedMs } = unstoredTimesOf(look)
  const hasContinued = waitedMs < 0
  const mustStore = hasContinued || Math.max(bakedMs, waitedMs) > timesStoreMs
  return { type: mustStore ? 'store-times' : 'wait', lookAgainMs }
}

/** Returns true if the time has ended, and the health check was good once more after that. */
function isOver ({ watch: { endedAt }, health }: Bake): boolean {
  if (endedAt === null) return false
  return health === null || health.isGoodSince(endedAt)
}

function nextLookMsOf ({ watch }: Bake): number {
  if (watch.endedAt !== null) return lastLookMs
  // Only the time between two healthy looks counts, so two must fit between frequent restarts.
  const afterRestartMs = Math.max(restartLookMs, watch.steadyMs)
  return Math.min(bakingLookMs, watch.leftMs, afterRestartMs)
}

function unstoredTimesOf ({ record, tracker }: Look): { bakedMs: number, waitedMs: number } {
  const rollout = record.rollout!
  const { watch } = tracker.stage
  return {
    bakedMs: watch.bakedMs - (currentStageOf(rollout)?.bakedMs ?? 0),
    waitedMs: watch.waitedMs - (rollout.waitedMs ?? 0),
  }
}

export interface LastWriteVerdicts {
  /** On all consumers of the write. */
  overall: Verdict
  /**
   * On those whose failure may cause an undo. An undo that changes frozen or protected tenants
   * needs a failure of their own consumers. Differs only if `overall` is bad.
   */
  guarded: Verdict
  /** Null without a health check. */
  health: HealthLog | null
  requests: Pick<RequestFacts, 'failure' | 'doubt'>
}

export type LastWriteAction =
  | { type: 'wait' }
  | { type: 'undo' } & Failure
  /** Leave the write in place, and tell people with the event `unconfirmed`. */
  | { type: 'warn', result: 'bad' | 'unknown', summary: string }
  /** Leave the write in place, without an event. */
  | { type: 'end', result: 'good' | 'unknown', summary: string }

/**
 * Returns the next action after the last write.
 *
 * @param watch it has counted the time of this look, and has got `pass` if `guarded` is good
 */
export function decideLastWrite (
  record: ProposalRecord, verdicts: LastWriteVerdicts, watch: Watch
): LastWriteAction {
  const { overall, guarded, health, requests } = verdicts
  const { result, summary } = guarded
  if (result === 'bad') {
    const failure = failureOf(guarded, record)
    if (guarded.keepsWrite) return notUndone('the earlier values were bad too', failure.reason)
    return { type: 'undo', ...failure }
  }
  if (guarded.cause === 'replaced') {
    return { type: 'end', result: 'unknown', summary: 'a later write has replaced its values' }
  }
  if (health?.failure) return { type: 'undo', reason: health.failure }
  if (requests.failure !== null) return { type: 'undo', ...requests.failure }
  if (requests.doubt !== null && !watch.isOverdue()) return { type: 'wait' }
  const hasEnded = result === 'good' ? watch.phase === 'done' : watch.isOverdue()
  if (!hasEnded) return { type: 'wait' }
  if (overall.result === 'bad') {
    const reason = reasonOf(overall, record)
    return notUndone('this failure is outside the protection or the freeze', reason)
  }
  if (result !== 'good') return { type: 'warn', result, summary }
  if (health === null || health.isGoodSince(watch.endedAt ?? 0)) {
    return { type: 'end', result, summary }
  }
  if (!watch.isOverdue()) return { type: 'wait' }
  const doubt = health.doubt ?? `the health check ${health.name} has no result`
  return { type: 'warn', result: 'unknown', summary: doubt }
}

function notUndone (why: string, reason: string): LastWriteAction {
  return { type: 'warn', result: 'bad', summary: `not undone, because ${why}: ${reason}` }
}
