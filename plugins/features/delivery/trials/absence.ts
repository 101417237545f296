/* Decides whether a rollout waits for a program of which no process runs. */
import { failureMs } from '../../../../model/verdict/states.ts'
import type { Member } from '../consumers/members.ts'
import { missingMs, openingMs } from '../consumers/process-list.ts'
import { hasReportedCrash, type ReachedProgram } from './programs.ts'

/** A program that has been silent for this time may be gone for good. */
export const silenceMs = 180_000

/** On the clock of the members. */
export interface Times {
  now: number
  /** The start of the rollout. */
  startedAt: number
}

/**
 * Returns true if the workload or the spare has no controller. The time counts up to the start of
 * the rollout, so a wait never ends with a stored value that the pods get later, unwatched.
 */
export function lacksController ({ members }: ReachedProgram, { startedAt }: Times): boolean {
  const isAwaited = ({ end, revoked }: Member): boolean => {
    if (end!.how === 'missing') return true
    return end!.how === 'lost' && !revoked && end!.quietSince + missingMs > startedAt
  }
  const roles = [members.filter((each) => each.isWorkload), members.filter((each) => each.isSpare)]
  return roles.some((own) => own.every(({ end }) => end !== undefined) && own.some(isAwaited))
}

/** Returns true if a process that could try the change is likely to come, or to come back. */
export function expectsProcess (
  program: ReachedProgram, isProtected: boolean, { now, startedAt }: Times
): boolean {
  if (program.wasCrashing) return false
  if (program.opening.some(({ head }) => now < head.startedAt + openingMs)) return true

  const heads = [...program.units.values()].map(({ head }) => head)
  const lastStart = heads.reduce((last, head) => Math.max(last, head.startedAt), -Infinity)
  return heads.some((head) => {
    const { end } = head
    if (end === undefined || head.isOpening || head.isSpare || head.revoked) return false
    if (end.how === 'missing' || now < end.awaitedUntil) return true
    // A later process has replaced it, and decides instead.
    if (lastStart > end.at) return false
    const lifeMs = end.at - head.startedAt
    // A supervisor restarts a service soon. A short run was probably a job.
    const isKnownEnd = end.how === 'left' || hasReportedCrash(head)
    if (isKnownEnd) return lifeMs >= failureMs && now < end.at + failureMs
    // A protected service probably still serves from its copy, so its time stops at the start.
    const isService = isProtected && lifeMs >= silenceMs
    return (isService ? startedAt : now) < end.quietSince + silenceMs
  })
}
