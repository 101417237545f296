/* Decides whether a rollout waits for a program of which no process runs. */
import { failureMs } from '../../../../model/verdict/states.ts'
import { hasEnded } from '../../../../model/verdict/types.ts'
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
  const starts = heads.map((head) => head.startedAt).sort((a, b) => a - b)
  const ended = heads.filter(hasEnded).filter((head) => (
    !head.isOpening && !head.isSpare && !head.revoked))
  if (ended.some(({ end }) => end.how === 'missing' || now < end.awaitedUntil)) return true

  // Later processes have replaced the other ones.
  const last = ended.filter(({ end }) => end.at >= starts.at(-1)!)
  return last.some((head) => {
    const { end, probe } = head
    // A supervisor restarts a service soon. A short run was probably a job.
    const isKnownEnd = end.how === 'left' || hasReportedCrash(head)
    if (isKnownEnd) return end.at - head.startedAt >= failureMs && now < end.at + failureMs
    // A protected service probably still serves from its copy, so its time stops at the start.
    const isService = end.at - starts[0]! >= failureMs && (probe !== undefined || last.length > 1)
    if (isProtected && isService) return startedAt < end.quietSince + silenceMs
    // Readers that keep coming and vanishing must not renew the long wait.
    return now < end.quietSince + (head.startedAt <= startedAt ? silenceMs : failureMs)
  })
}
