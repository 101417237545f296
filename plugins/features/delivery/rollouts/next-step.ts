/* Plans the action `advance`: how a rollout continues before, between and after its stages. */
import { areRelated } from '../../../../model/names.ts'
import type { Results } from '../../../../model/program-result.ts'
import type {
  NewEvent, ProposalContent, ProposalRecord,
} from '../../../../model/proposal-record.ts'
import {
  hasStarted, isTrialStage, labelOf, withoutRings, type Stage,
} from '../../../../model/rollout-record.ts'
import type { Advance } from '../../../../model/rollout/facts.ts'
import { pauseFor, type Pause } from '../../../../model/rollout/reasons.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { asOfNow } from '../../../../storage/rows/guards.ts'
import type { Overrides } from '../proposals/stages.ts'
import type { StageStart } from './audiences/audience.ts'
import type { Audiences } from './audiences/audiences.ts'

export type NextStep =
  | { type: 'pause', pause: Pause }
  /** A stage or a wave. Only a stage with rings has overrides. */
  | { type: 'start', advance: Advance, overrides?: Overrides | undefined }
  | LastWrite

export interface LastWrite {
  type: 'last-write'
  /** Says why some processes have not had the trial. */
  reason?: string | undefined
  results?: Results
}

export interface NextStepInput {
  database: Database
  record: ProposalRecord
  content: ProposalContent
  /** They have no trial before cluster version 4. */
  audiences: Audiences
  /** See `Tracker`. */
  hasReachedAll: boolean
}

/** @throws Problem ROLLOUT_CONFLICT */
export async function planNextStep (input: NextStepInput): Promise<NextStep> {
  const { trial } = input.audiences
  const rollout = input.record.rollout!
  const { stages } = rollout
  const obstacle = trial?.findObstacle()
  if (obstacle) return { type: 'pause', pause: obstacle }

  for (const [at, stage] of stages.entries()) {
    if (stage.state !== 'pending' && !trial?.mustRepeat(stage)) continue
    const start = await planStart(input, stage)
    if (start === null) continue
    if ('pauseCause' in start) return { type: 'pause', pause: start }
    return { type: 'start', advance: advanceOf(start, at), overrides: start.overrides }
  }

  if (stages.every(isUnusedRingStage)) {
    const reason = 'no ring has an instance that would get the values, so nothing can be tested'
    return { type: 'pause', pause: pauseFor('no-consumers', reason) }
  }
  if (trial === null) return { type: 'last-write' }
  const staged = { ...rollout, stages: skipPending(stages) }
  const next = trial.widenRest(input.hasReachedAll ? 'newcomers' : 'rest')
  if (next.type === 'wave') {
    const widened = { ...staged, trial: next.trial }
    return { type: 'start', advance: { rollout: widened, wave: next.wave } }
  }

  const outlook = trial.outlookOf(staged)
  const pause = outlook.findPause(true)
  if (pause !== null) return { type: 'pause', pause }
  const reason = next.type === 'limit' ? next.reason : undefined
  return { type: 'last-write', reason, results: outlook.finalResults(true) }
}

/** Returns null if the stage has no consumer, and is skipped. */
async function planStart (input: NextStepInput, stage: Stage): Promise<StageStart | Pause | null> {
  const { audiences, content } = input
  const start = await audiences.of(stage)!.start(stage, content)
  // Otherwise, an empty ring would be a way around a protection.
  const needsTrial = start === null && !isTrialStage(stage) && isDemanded(input, stage)
  return needsTrial ? await audiences.trial!.start(withoutRings(stage)) : start
}

/** Returns true if a protection has the ring of a stage, even if the author has named the stage. */
function isDemanded ({ database, record }: NextStepInput, stage: Stage): boolean {
  if (stage.source !== undefined) return stage.source === 'protection'
  const { catalog, settings: { protections = [] } } = database
  const demanding = protections
    .filter(({ stages }) => stages.some((each) => labelOf(each) === labelOf(stage)))
    .map((protection) => asOfNow(catalog, protection).tenant)
  return areRelated(demanding, record.tenants)
}

/** @param at the position of the stage. The pending stages before it have no consumer. */
function advanceOf ({ rollout, wave, stage, gap }: StageStart, at: number): Advance {
  const event: NewEvent = { type: 'stage-started', ring: labelOf(stage) }
  if (gap !== undefined) event.reason = gap
  // The later stages of the same tenants also follow a stage that is repeated.
  const reopened = (later: Stage): Stage => {
    const follows = isTrialStage(later) && later.group?.tenants[0] === stage.group?.tenants[0]
    return follows ? { ...later, state: 'pending', bakedMs: 0 } : later
  }
  const stages: Stage[] = [
    ...skipPending(rollout.stages.slice(0, at)),
    { ...stage, state: 'confirming', bakedMs: 0 },
    ...rollout.stages.slice(at + 1).map(reopened),
  ]
  return { rollout: { ...rollout, stages }, event, ...wave && { wave } }
}

/** The rings of a protection do not count, because a trial takes their place. */
function isUnusedRingStage (stage: Stage): boolean {
  return !hasStarted(stage) && !isTrialStage(stage) && stage.source !== 'protection'
}

function skipPending (stages: Stage[]): Stage[] {
  return stages.map((stage) => stage.state === 'pending' ? { ...stage, state: 'skipped' } : stage)
}
