import { groupBy } from '../../../../../lib/group-by.ts'
import type { ProposalContent } from '../../../../../model/proposal-record.ts'
import {
  ownLabelOf, type HealthCheck, type HealthTarget, type Stage,
} from '../../../../../model/rollout-record.ts'
import type { Advance, Judged, Setback } from '../../../../../model/rollout/facts.ts'
import type { Pause } from '../../../../../model/rollout/reasons.ts'
import type { InstanceName } from '../../../../../model/verdict/types.ts'
import type { Timing } from '../../../../../model/verdict/watch.ts'
import type { Overrides } from '../../proposals/stages.ts'

/** The consumers that get the values of a rollout before its last write, as of one look. */
export interface Audience {
  /**
   * Plans the start of a stage. Returns null if the stage has no consumer.
   *
   * @throws Problem ROLLOUT_CONFLICT
   */
  start: (stage: Stage, content: ProposalContent) => Promise<StageStart | Pause | null>
  /** Returns null if the current stage has all its consumers. */
  widen: (stage: Stage) => Advance | null
  /** Judges all consumers that have the values, also those of earlier stages. */
  judge: (timingOf: (stage: Stage | undefined) => Timing) => Judged[] | Promise<Judged[]>
  /** Returns null unless the values must be withdrawn although they may be good. */
  setbackOf: (judged: Judged) => Setback | null
  /** Returns the consumers about which a health check asks: one target for each tenant. */
  healthTargets: (stage: Stage, check: HealthCheck) => Promise<HealthTarget[]>
}

export interface StageStart extends Advance {
  /** The stage, with what is known at its start. */
  stage: Stage
  /** Describes the values that the stage does not test. */
  gap?: string | undefined
  /** Only for rings: the operations of the step. */
  overrides?: Overrides
}

export function healthTargetOf (
  stage: Stage, tenant: string, instances: InstanceName[]
): HealthTarget {
  const programs = new Map<string, string[]>()
  for (const [name, own] of groupBy(instances, (each) => each.name)) {
    programs.set(name, own.map(({ instance }) => instance))
  }
  return { ring: ownLabelOf(stage), tenant, programs }
}
