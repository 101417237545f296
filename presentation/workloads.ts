/* A controller reports for a whole workload, and for its spare: an extra instance that exists only during a trial. */
import { conditionOf, type Condition, type Consumer } from '../model/consumer.ts'
import { rolloutsIn } from '../model/trial.ts'

export type Reporter = Pick<Consumer, 'workload' | 'spare' | 'job'>

/** Says what a report stands for. Undefined for an ordinary process. */
export function kindOf ({ workload, spare, job }: Reporter): 'whole workload' | 'extra instance' | 'job' | undefined {
  if (workload) return 'whole workload'
  if (spare) return 'extra instance'
  return job ? 'job' : undefined
}

/** Like the condition, but distinguishes a consumer that cannot start. */
export function labelOf (consumer: Consumer): Condition | 'blocked' {
  const condition = conditionOf(consumer)
  return condition === 'starting' && consumer.readiness!.blocked ? 'blocked' : condition
}

/** Returns the ids of the rollouts that a consumer tries. A spare also exists for those that it rejects. */
export function triedRolloutsOf ({ trials = [], spare, rejected }: Consumer): number[] {
  return spare ? [...new Set([...trials, ...rolloutsIn(rejected?.trial)])] : trials
}
