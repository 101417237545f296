/* Says how far the values of an aborted rollout have come. See docs/decisions/0199. */
import type { InstanceName } from './verdict/types.ts'

/** The strongest evidence against the values comes first. */
export const canaryFailures = ['rejected', 'crashed', 'unready', 'lost'] as const

export type CanaryFailure = typeof canaryFailures[number]

/** An instance that had the values at the time of the abort. */
export interface Canary extends InstanceName {
  spare?: true
  failure?: CanaryFailure
  /** The words of the instance about its failure. They can quote a value. */
  reason?: string
}

export interface Exposure {
  /** The number of instances that have had the values. */
  tried: number
  /** The number of instances that the write would have reached. Absent if it is not known. */
  total?: number
  /** From the start of the trial until it has ended for the last instance. */
  seconds: number
  /** The first `canariesMax` of `tried`. Those with a failure come first, as in `canaryFailures`. */
  canaries: Canary[]
}

export const canariesMax = 12

/** A default name such as `web-7d9f:1:48151623` has a new last part after a restart. */
export function withoutRandomPart (instance: string): string {
  return instance.replace(/^(.+:.+):[\da-f]{8}$/, '$1')
}
