/* Words for a rollout that was aborted. They contain names that readers have chosen, so escape them. */
import { countText, numberText } from '../lib/amounts.ts'
import { withoutRandomPart, type Canary, type CanaryFailure, type Exposure } from '../model/exposure.ts'

/** A whole rollout, or the part that reaches a tenant. */
interface Ended {
  state: string
  failedTenant?: string | undefined
}

export const failureTexts: Record<CanaryFailure, string> = {
  rejected: 'rejected the change',
  crashed: 'crashed with the change',
  unready: 'was not ready with the change',
  lost: 'stopped reporting with the change',
}

/** Returns true if the cluster has aborted a rollout because an instance has failed with it. */
export function isCaught ({ state, failedTenant }: Ended): boolean {
  return state === 'aborted' && failedTenant !== undefined
}

/** Returns the canary whose failure has caused the abort. */
export function culpritOf (rollout: Ended, canaries: readonly Canary[] = []): Canary | undefined {
  return canaries.find(({ tenant, failure }) => tenant === rollout.failedTenant && failure !== undefined)
}

/** Returns a sentence such as `web-3 in acme/web rejected the change.` */
export function causeText (culprit: Canary): string {
  return `${instanceLabel(culprit)} in ${culprit.tenant} ${failureTexts[culprit.failure!]}.`
}

/** Returns a sentence such as `1 of 6 instances had the change, for 2 seconds.` */
export function exposureText ({ tried, total, seconds, canaries }: Exposure): string {
  const areExtra = canaries.length === tried && canaries.every(({ spare }) => spare)
  const subject = areExtra || total === undefined
    ? countText(tried, areExtra ? 'extra instance' : 'instance')
    : `${numberText(tried)} of ${countText(total, 'instance')}`
  return `${subject} had the change, for ${tried > 1 ? 'up to ' : ''}${lengthText(seconds)}.`
}

function lengthText (seconds: number): string {
  if (seconds < 120) return countText(seconds, 'second')
  const minutes = Math.ceil(seconds / 60)
  return minutes < 120 ? countText(minutes, 'minute') : countText(Math.ceil(minutes / 60), 'hour')
}

export function instanceLabel ({ name, instance }: Pick<Canary, 'name' | 'instance'>): string {
  return withoutRandomPart(instance) || name
}
