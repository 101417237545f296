/* The stored part of a rollout, which is a proposal with stages. Its rules are in model/rollout. */
import type { Exposure } from './exposure.ts'
import type { Results } from './program-result.ts'
import type { ProgramRequests, Signal } from './requests.ts'
import type { Trial } from './trial.ts'
import type { Baseline, Verdict } from './verdict/types.ts'

export interface StageRequest {
  /** The label: a percentage such as `5%`, or the last segment of the name of a ring. */
  ring: string
  /** The time for which the consumers must stay healthy. */
  seconds: number
  /** The name of a health check. */
  check?: string
}

export const stageStates = ['pending', 'confirming', 'baking', 'passed', 'skipped'] as const

export interface Stage extends StageRequest {
  /** Set if the cluster picks the processes. The stage then has no rings. */
  percent?: number
  /** Since cluster version 4: set unless the author has named the stage. */
  source?: 'protection' | 'default'
  /** Set if the reached tenants have different stages. The label is then like `5% of acme/production`. */
  group?: {
    /** As in the protection. */
    ring: string
    /** The ids of the tenants that have this stage. */
    tenants: number[]
  }
  /** The ring of each tenant that gets a change, and has one with this name. */
  rings: Array<{
    id: number
    name: string
    /** The ring had no consumer at the start of the stage. */
    isIdle?: true
  }>
  state: typeof stageStates[number]
  /** The time for which a leader has seen the stage healthy, as of the last step. */
  bakedMs: number
  /** From the verdict that confirmed the stage. */
  habits?: Baseline[]
}

export interface Rollout {
  stages: Stage[]
  /** Number of changes that happen only in the last write. */
  unstaged: number
  /** The overrides are the keys of this lease. */
  lease: string
  /** The number of these keys after the last stage has started. The state machine sets it. */
  overrides: number
  /** The cluster in which the rollout may continue. A restored cluster has another id. */
  clusterId: string
  /** The rollout is paused until a person resumes it. Other pauses end with their cause. */
  isHeld?: true
  /** The time for which leaders have seen the rollout wait since its last progress, as of the last step. */
  waitedMs?: number
  /** Since cluster version 4: the time for which the consumers must run with the last write. */
  watchSeconds?: number
  /** Since cluster version 4: the processes that have the values outside of the rings. */
  trial?: Trial
  /**
   * Since cluster version 5: the rest of the trial after an abort or before a second attempt. The
   * leader removes its places in waves. A rollout never has both fields.
   */
  withdrawal?: Trial
  /** Since cluster version 5, after an abort. */
  exposure?: Exposure
  /** Set after the values were withdrawn for a second attempt. */
  retry?: Retry
  /** Since cluster version 6, from the last write on. */
  results?: Results
  /** Since cluster version 6: the intended effects on requests, which raise no alarm. */
  expect?: Signal[]
  /** Since cluster version 6: the figures of the last write, or of an abort or an undo that they have caused. */
  requests?: ProgramRequests[]
  /** The end of the watch of the last write. */
  outcome?: Pick<Verdict, 'result' | 'summary'>
}

export interface Retry {
  /** The attempt does not run together with another rollout for the same tenants. */
  isAlone?: true
  /** By program: the number of well processes that it must have again before the attempt. */
  awaits?: Record<string, number>
}

export const pauseCauses = [
  'manual', 'restored', 'incomplete-list', 'no-consumers', 'empty-ring', 'no-confirmation', 'health-unknown', 'write-failed',
  'other-rollout', 'recovering', 'frozen', 'untried',
] as const

export type PauseCause = typeof pauseCauses[number]

/** A URL that reports whether a ring is healthy. */
export interface HealthCheck {
  name: string
  /** Can contain `{ring}`, `{tenant}`, `{name}`, `{instances}` and `{hosts}`, which a `HealthTarget` fills in. */
  url: string
  /** Since cluster version 4: allows plain HTTP to a host that is not a loopback address. */
  allowHttp?: boolean
  type: 'http' | 'prometheus'
  headers: Record<string, string>
  timeoutMs: number
}

/** The consumers about which one call of a health check asks. */
export interface HealthTarget {
  /** The percentage of the stage, or the last segment of the name of its ring. */
  ring: string
  /** The full name of the ring, or of the tenant of the picked processes. */
  tenant: string
  /** The instances that have the values, by the name of their program. Readers have chosen all these names. */
  programs: Map<string, string[]>
}

/** The stages of those proposals that reach a tenant and name none. */
export interface DefaultStages {
  /** Name or id. */
  tenant: string
  stages: StageRequest[]
}

export const rolloutLimits = {
  stages: 10,
  /** The same for a write that reaches tenants with different stages. */
  groupedStages: 40,
  rings: 1000,
  overrides: 10_000,
  /** Each ring gets a copy of the values and tags. */
  overrideBytes: 32 * 1024 * 1024,
  stageSeconds: 7 * 86_400,
  /** A rollout is aborted after this time in a pause that only a person can end. */
  holdSeconds: 7 * 86_400,
  watchSeconds: 60,
}

export function hasStarted ({ state }: Stage): boolean {
  return state !== 'pending' && state !== 'skipped'
}

/** Returns undefined before, between and after the stages. */
export function currentStageOf ({ stages }: Rollout): Stage | undefined {
  return stages.find(({ state }) => state === 'confirming' || state === 'baking')
}

/** Returns a rollout with other fields in its current stage, if it has one. */
export function withCurrentStage (rollout: Rollout, fields: Partial<Stage>): Rollout {
  const current = currentStageOf(rollout)
  const stages = rollout.stages.map((stage) => stage === current ? { ...stage, ...fields } : stage)
  return { ...rollout, stages }
}

/**
 * Returns the label of a stage, which is unique in its rollout: `canary`, `5%`, or `5% of acme`.
 * Records and the API call it `ring`, although it need not name a ring.
 */
export function labelOf ({ ring }: Pick<StageRequest, 'ring'>): string {
  return ring
}

/** Returns the label without the tenants of a group: a percentage, or the name of a ring. */
export function ownLabelOf ({ group, ring }: Pick<Stage, 'group' | 'ring'>): string {
  return group?.ring ?? ring
}

export function isTrialStage ({ percent }: Stage): boolean {
  return percent !== undefined
}

/**
 * Returns true if a stage is for the readers of a tenant. The nearest tenant with stages wins.
 *
 * @param path the ids from the top level down to the tenant
 */
export function isStageOf (
  { group }: Pick<Stage, 'group'>, all: ReadonlyArray<Pick<Stage, 'group'>>, path: readonly number[]
): boolean {
  if (group === undefined) return true
  const nearest = path.findLast((id) => all.some((stage) => stage.group!.tenants.includes(id)))
  return nearest !== undefined && group.tenants.includes(nearest)
}

/** Returns the stages whose health checks continue after them: the last passed one of each group that has a check. */
export function lastCheckedStagesOf ({ stages }: Rollout): Stage[] {
  const checked = stages.filter(({ state, check }) => state === 'passed' && check !== undefined)
  return [...new Map(checked.map((stage) => [stage.group?.tenants.join(), stage])).values()]
}

/** Returns a stage that picks processes instead of its rings: one of each program, and one more for each hundred. */
export function withoutRings (stage: Stage): Stage {
  return { ...stage, rings: [], percent: 1 }
}

/** Returns the time for which the consumers must run with the last write. */
export function watchSecondsOf (stages: readonly StageRequest[]): number {
  return Math.min(rolloutLimits.watchSeconds, Math.max(...stages.map(({ seconds }) => seconds)))
}

/** Returns the trial whose places have the values. */
export function servedTrialOf (rollout: Rollout | undefined): Trial | undefined {
  return rollout?.trial ?? rollout?.withdrawal
}

/** Returns a rollout whose processes all get the committed values at once. */
export function withoutPlaces ({ trial, withdrawal, ...rollout }: Rollout): Rollout {
  return rollout
}

/** Returns a rollout whose stages with percentages start again. */
export function withoutTrial (stored: Rollout): Rollout {
  const rollout = withoutPlaces(stored)
  const stages = rollout.stages.map((stage): Stage => isTrialStage(stage) ? { ...stage, state: 'pending', bakedMs: 0 } : stage)
  return { ...rollout, stages }
}
