/*
 * The verdict tolerates faults in a quarter of a program, because machines fail. An outlier is an
 * instance within this tolerance that has failed soon after it got the trial. The earlier values
 * show whether the change is the cause.
 */
import { quarterOf } from '../../../../model/rollout/waves.ts'
import { partsOf } from '../../../../model/trial.ts'
import { isCrash } from '../../../../model/verdict/estimates.ts'
import { failureMs } from '../../../../model/verdict/states.ts'
import type { Member } from '../consumers/members.ts'
import { countsRequests, restartMsMax, type ReachedProgram, type TrialPlace } from './programs.ts'

/** In a large program, some instance always fails later than this for a reason of its own. */
const soonMs = 300_000

/** The verdict tolerates no fault among fewer instances. */
const toleratingSizeMin = 3

/** Requests can also show a fault that only the last wave has, such as an overload. */
export function canHaveOutlier (program: ReachedProgram): boolean {
  const probed = program.members.filter(({ end, probe }) => end === undefined && probe)
  return probed.length >= toleratingSizeMin || countsRequests(program)
}

/** Returns the places whose processes stay unready, while the other ones are ready. */
export function unreadyOutliersOf (
  { places, isDisturbed }: ReachedProgram, part: string, now: number
): TrialPlace[] {
  const unready = places.filter(({ unit }) => unit !== undefined && isUnready(unit.head))
  const areFew = places.length >= toleratingSizeMin && unready.length <= quarterOf(places.length)
  if (!areFew || isDisturbed) return []
  return unready.filter(({ unit }) => {
    const { head } = unit!
    const { unreadyAt } = head.probe!
    // It has never been ready with the values, and its timeout for the start has passed.
    if (!partsOf(head.trial).includes(part)) return unreadyAt > (head.trialAt ?? Infinity)
    return isSoon(head, unreadyAt) && now >= unreadyAt + failureMs
  })
}

/** Returns a process that may turn out to be an outlier. No further wave starts meanwhile. */
export function findDoubtful (program: ReachedProgram, now: number): Member | undefined {
  const { places, returned, units, baseline } = program
  function failedAtOf (member: Member): number {
    const { end, probe } = member
    if (end === undefined) return isUnready(member) ? probe!.unreadyAt : -Infinity
    const isUnusualLoss = end.how === 'lost' && (baseline.lifeMs === undefined || isCrash(member))
    return isUnusualLoss || probe?.state === 'unready' ? end.at : -Infinity
  }

  if (returned.length > 0) return returned[0]!.head
  if (places.length < toleratingSizeMin) return undefined
  const heads = places.flatMap(({ picks }) => picks).flatMap((pick) => units.get(pick)?.head ?? [])
  return heads.find((head) => isSoon(head, failedAtOf(head)) && now < failedAtOf(head) + failureMs)
}

/** Returns true if a returned process is ready without the trial. */
export function hasRecovered ({ end, probe, trial }: Member, part: string): boolean {
  return end === undefined && probe?.state === 'ready' && !partsOf(trial).includes(part)
}

/** Returns true if a returned process has had its time, so its problem is another one. */
export function staysUnwell (member: Member, returnedForMs: number): boolean {
  const isAway = member.end !== undefined
  return returnedForMs >= (isAway || isUnready(member) ? failureMs : restartMsMax)
}

function isUnready ({ end, probe }: Member): boolean {
  return end === undefined && probe?.state === 'unready'
}

function isSoon ({ trialAt = Infinity }: Member, failedAt: number): boolean {
  return failedAt >= trialAt && failedAt < trialAt + soonMs
}
