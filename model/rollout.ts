/* A rollout is a proposal with stages. See docs/internals/proposals.md. */
import type { Habit, Verdict } from './verdict/types.ts'

export interface StageRequest {
  /** The last segment of the name of a ring. */
  ring: string
  /** The time for which the consumers must stay healthy. */
  seconds: number
  /** The name of a health check. */
  check?: string
}

export const stageStates = ['pending', 'confirming', 'baking', 'passed', 'skipped'] as const

export interface Stage extends StageRequest {
  /** The ring of each changed tenant that has one with this name. */
  rings: Array<{ id: number, name: string }>
  state: typeof stageStates[number]
  /** The time for which a leader has seen the stage healthy, as of the last step. */
  bakedMs: number
  /** From the verdict that confirmed the stage. */
  habits?: Habit[]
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
  /** The end of that watch. */
  outcome?: Pick<Verdict, 'result' | 'summary'>
}

export const pauseCauses = [
  'manual', 'restored', 'incomplete-list', 'no-consumers', 'empty-ring', 'no-confirmation', 'health-unknown', 'write-failed',
] as const

export type PauseCause = typeof pauseCauses[number]

/** A URL that reports whether a ring is healthy. */
export interface HealthCheck {
  name: string
  /** `{ring}` and `{tenant}` stand for the last segment and the full name of the ring. */
  url: string
  type: 'http' | 'prometheus'
  headers: Record<string, string>
  timeoutMs: number
}

/** The stages of those proposals for a tenant that name none. */
export interface DefaultStages {
  /** Name or id. */
  tenant: string
  stages: StageRequest[]
}

export const rolloutLimits = {
  stages: 10,
  rings: 100,
  overrides: 10_000,
  stageSeconds: 7 * 86_400,
  /** A rollout that waits for this time is aborted. A longer stage also waits longer. */
  waitSeconds: 600,
  /** The same for a pause that only a person can end. */
  holdSeconds: 7 * 86_400,
  watchSeconds: 60,
}

export function hasStarted ({ state }: Stage): boolean {
  return state !== 'pending' && state !== 'skipped'
}
