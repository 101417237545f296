/* The facts that the leader collects in one look at a rollout. */
import type { NewEvent } from '../proposal-record.ts'
import type { Freeze } from '../protection.ts'
import type { Retry, Rollout, Stage } from '../rollout-record.ts'
import type { Baseline, Verdict } from '../verdict/types.ts'
import type { Failure, Pause } from './reasons.ts'
import type { Wave } from './waves.ts'

export interface LookFacts {
  /** The start of the look, on the monotonic clock of the leader. */
  lookedAt: number
  /** The moment after the last answer, on the same clock. */
  now: number
  /** The time of the cluster, in milliseconds since 1970. */
  time: number
  /** One for each started stage with rings, in their order, and then one for the trial. */
  judged: Judged[]
  /** Set if the values must be withdrawn although they may be good. */
  setback: Setback | null
  /** Set if the current stage needs more processes. */
  nextWave: Advance | null
  requests: RequestFacts
  /** The reason why the author may no longer make the write. */
  authorRefusal: string | null
  /** The rollout was started in another cluster. */
  isRestored: boolean
  /** A freeze that would refuse the last write. Not valid in the phase `held`. */
  freeze: Freeze | undefined
  /** The rollout must not start yet, because it or another one is to be tried alone. */
  waitsForOther: boolean
  /** The rollout must not start yet, because processes still have the values of a failed one. */
  waitsForWithdrawal: boolean
  /** The cluster version allows a withdrawal in waves. */
  hasWithdrawals: boolean
}

/** The verdict on some consumers that have the values. */
export interface Judged {
  verdict: Verdict
  /** Undefined for the trial while no stage with a percentage runs. */
  stage: Stage | undefined
  /** The stage has no consumer left, and the leader cannot pick one. */
  isEmpty: boolean
  /** The stage must store these for its later verdicts. */
  habits: Baseline[]
  /** Set while the canary of a program that was failing has not recovered. */
  repair?: Pause | null
  /** Set if an instance that the verdict tolerates has recovered with the earlier values. */
  outlier?: Failure | null
  /** Describes an instance that may turn out to be such an outlier. */
  doubt?: string | null
}

/** The result of the request counters of the instances with the values. */
export interface RequestFacts {
  /** Set after a final alarm. */
  failure: Failure | null
  /** The instances of that alarm also had the values of another rollout. */
  isShared: boolean
  /** Set while a program has lost the values after an alarm. */
  pause: Pause | null
  /** Describes a program that needs more requests. No stage ends and no wave starts meanwhile. */
  doubt: string | null
  /** The rollout waits for the end of an alarm, which has its own time limits. */
  hasOwnDeadline: boolean
}

/** The reason for a second attempt. */
export interface Setback extends Retry {
  verdict: Pick<Verdict, 'suspects' | 'summary'>
  /** Says why the verdict is not final. */
  explanation: string
}

/** A step that gives the values to more consumers. */
export interface Advance {
  /** The rollout after the step. */
  rollout: Rollout
  /** Set if the step starts a stage. */
  event?: NewEvent
  /** Set if the step picks processes. */
  wave?: PlannedWave
}

export interface PlannedWave extends Omit<Wave, 'counts'> {
  /** After the stages, it gives the trial to all processes that still lack it. */
  reachesAll: boolean
}
