/* The changes of the record that the actions of a rollout make. */
import type { ProgramRequests } from '../requests.ts'
import type { NewEvent, ProposalRecord, Transition } from '../proposal-record.ts'
import {
  currentStageOf, labelOf, withCurrentStage, withoutTrial, type Retry, type Rollout, type Stage,
} from '../rollout-record.ts'
import type { Trial } from '../trial.ts'
import type { Watch } from '../verdict/watch.ts'
import { pauseCauseOf } from './causes.ts'
import type { Action } from './decide.ts'
import type { Advance } from './facts.ts'

/** These actions change only the record. */
export type RecordAction = Exclude<Action, { type: 'wait' | 'abort' | 'start-wave' | 'advance' }>

/** @param watch of the current stage */
export function transitionOf (
  action: RecordAction, record: ProposalRecord, watch: Watch
): Transition {
  const stored = record.rollout!
  const baked = withCurrentStage(stored, { bakedMs: watch.bakedMs })
  const { waitedMs } = watch
  switch (action.type) {
    case 'store-times':
      return { state: record.state, rollout: withWait(baked, waitedMs) }
    case 'pause':
      return withEvent(action.pause, withWait(baked, waitedMs))
    case 'hold':
      return withEvent(action.pause, withWait({ ...withoutTrial(stored), isHeld: true }, waitedMs))
    case 'resume':
      return withEvent({ type: 'resumed' }, withWait(stored, waitedMs))
    case 'retry': {
      const withdrawal = action.isAtOnce ? undefined : stored.trial
      const next = { ...secondAttemptOf(stored, action.retry), ...withdrawal && { withdrawal } }
      return withEvent({ type: 'retried', reason: action.reason }, withWait(next, 0))
    }
    case 'confirm-stage': {
      const { habits } = action
      const next = withCurrentStage(stored, { state: 'baking', ...habits.length > 0 && { habits } })
      return withEvent(stageEvent('stage-confirmed', stored), withWait(next, 0))
    }
    case 'pass-stage': {
      const next = withCurrentStage(baked, { state: 'passed' })
      return withEvent(stageEvent('stage-passed', stored), withWait(next, 0))
    }
  }
}

/** A stage or a wave also ends a pause. */
export function transitionOfAdvance (advance: Advance, { state }: ProposalRecord): Transition {
  const transition: Transition = { state: 'running', rollout: withWait(advance.rollout, 0) }
  if (advance.event !== undefined) return { ...transition, event: advance.event }
  return state === 'paused' ? { ...transition, event: { type: 'resumed' } } : transition
}

/** @param trial after new processes have taken its empty places */
export function transitionOfPlaces (
  trial: Trial, record: ProposalRecord, watch: Watch
): Transition {
  const baked = withCurrentStage(record.rollout!, { bakedMs: watch.bakedMs })
  return { state: record.state, rollout: { ...baked, trial } }
}

/**
 * @param trial after a step of an alarm
 * @param requests the figures, which a final alarm stores
 */
export function transitionOfAlarm (
  trial: Trial, requests: ProgramRequests[] | undefined, record: ProposalRecord, watch: Watch
): Transition {
  const transition = transitionOfPlaces(trial, record, watch)
  const rollout = transition.rollout!
  const states = Object.values(trial.alarms!).map(({ state }) => state)
  if (states.includes('final')) {
    return { ...transition, rollout: { ...rollout, ...requests && { requests } } }
  }
  const endsPause = pauseCauseOf(record) === 'recovering' && !states.includes('returning')
  return endsPause ? withEvent({ type: 'resumed' }, rollout) : transition
}

function withEvent (event: NewEvent, rollout: Rollout): Transition {
  const isPaused = event.type === 'paused' || rollout.isHeld === true
  return { state: isPaused ? 'paused' : 'running', event, rollout }
}

function stageEvent (type: NewEvent['type'], rollout: Rollout): NewEvent {
  return { type, ring: labelOf(currentStageOf(rollout)!) }
}

function withWait ({ waitedMs: stored, ...rollout }: Rollout, waitedMs: number): Rollout {
  return waitedMs === 0 ? rollout : { ...rollout, waitedMs }
}

/** The state machine deletes the overrides of the rings. */
function secondAttemptOf ({ requests, ...rollout }: Rollout, retry: Retry): Rollout {
  const reset = ({ habits, ...stage }: Stage): Stage => ({ ...stage, state: 'pending', bakedMs: 0 })
  return { ...withoutTrial(rollout), stages: rollout.stages.map(reset), retry }
}
