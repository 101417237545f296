import {
  canariesMax, canaryFailures, withoutRandomPart, type Canary, type Exposure,
} from '../../../../model/exposure.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProposalEvent, ProposalRecord } from '../../../../model/proposal-record.ts'
import { shortText } from '../../../../model/rollout/reasons.ts'
import { partsOf, picksOf, type Trial } from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import type { ReachedProgram } from '../trials/programs.ts'
import type { TrialView } from '../trials/trial-view.ts'
import { ringStagesOf } from './queries.ts'

type Failure = Pick<Canary, 'failure' | 'reason'>

/**
 * Describes the instances that have the values of a rollout at its abort. Returns undefined if
 * instances outside its trial can have had them.
 *
 * @param time of the cluster
 */
export function exposureOf (
  record: ProposalRecord, view: TrialView, time: number
): Exposure | undefined {
  const { trial, programs, isIncomplete, part } = view
  // The overrides of a ring reach instances without a trial.
  if (trial === undefined || ringStagesOf(record).length > 0) return undefined
  // Other instances can have had the values in an earlier trial.
  if (record.events.some(endsTrial)) return undefined

  const placed = picksOf(trial)
  // These have had the values until an alarm.
  const suspects = new Set(Object.values(trial.alarms ?? {})
    .flatMap(({ picks }) => picks.filter((pick) => !placed.has(pick))))
  const canaries = programs.flatMap((program) => canariesOf(program, part!, suspects))
  // The record also has the places whose process no node knows.
  const tried = Math.max(canaries.length, placed.size + suspects.size)
  const others = programs.flatMap(othersOf).filter(({ pick }) => !suspects.has(pick!))
  const isTotalKnown = !isIncomplete && !others.some(({ isWorkload }) => isWorkload)

  // The readers of a rollout have rights for the names at its start.
  const shown = canaries.filter((each) => record.tenants.some((top) => isWithin(each.tenant, top)))
  shown.sort((a, b) => rankOf(a) - rankOf(b))
  return {
    tried,
    ...isTotalKnown && { total: tried + others.length },
    seconds: secondsSinceStart(trial, time),
    canaries: shown.slice(0, canariesMax),
  }
}

export function secondsSinceStart ({ startedAt }: Trial, time: number): number {
  return Math.max(1, Math.ceil((time - startedAt) / 1000))
}

function endsTrial ({ type, pauseCause }: ProposalEvent): boolean {
  return type === 'retried' || pauseCause === 'restored'
}

function rankOf ({ failure }: Canary): number {
  return failure === undefined ? canaryFailures.length : canaryFailures.indexOf(failure)
}

/** The processes of one place count as one instance if they have the same name. */
function canariesOf (
  { places, units, returned }: ReachedProgram, part: string, suspects: ReadonlySet<string>
): Canary[] {
  const canaries = returned.map(({ head: { tenant, name, instance } }): Canary => (
    { tenant, name, instance, failure: 'unready' }))
  const former = [...units.keys()].filter((pick) => suspects.has(pick))
  for (const picks of [...places.map((place) => place.picks), ...former.map((pick) => [pick])]) {
    const byName = new Map<string, Canary>()
    for (const { head } of picks.flatMap((pick) => units.get(pick) ?? [])) {
      const { tenant, name, instance, isSpare } = head
      const canary: Canary = { tenant, name, instance, ...isSpare === true && { spare: true } }
      const key = withoutRandomPart(instance)
      byName.set(key, { ...canary, ...byName.get(key), ...failureOf(head, part) })
    }
    canaries.push(...byName.values())
  }
  return canaries
}

/** Returns the running instances that have never had the values. */
function othersOf ({ places, free, untried, represented }: ReachedProgram): Member[] {
  const picks = new Set<string | undefined>(places.flatMap((place) => place.picks))
  const unpicked = [...free.map(({ head }) => head), ...untried.map(({ member }) => member)]
  return [...unpicked.filter(({ pick }) => !picks.has(pick)), ...represented]
}

function failureOf (member: Member, part: string): Failure {
  const { refused, rejected, end, probe, sentTrial } = member
  const said = (reason: string | undefined): Failure => reason ? { reason: shortText(reason) } : {}
  if (refused.includes(part)) {
    return { failure: end?.how === 'failed' ? 'crashed' : 'rejected', ...said(rejected?.reason) }
  }
  if (!partsOf(sentTrial).includes(part)) return {}
  if (end?.reason !== undefined) return { failure: 'crashed', ...said(end.reason) }
  if (end !== undefined) return end.how === 'lost' ? { failure: 'lost' } : {}
  return probe?.state === 'unready' ? { failure: 'unready', ...said(probe.reason) } : {}
}
