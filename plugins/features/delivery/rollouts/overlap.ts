/* Relates a rollout to the others that run at the same time. */
import { areRelated } from '../../../../model/names.ts'
import {
  isRolling, type ProposalEvent, type ProposalRecord,
} from '../../../../model/proposal-record.ts'
import { hasStarted, labelOf, type Stage } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import type { Proposals } from '../../../../storage/rows/proposals.ts'
import type { RolloutContext } from './context.ts'

/** A rollout waits at most this long for another one, which can belong to another team. */
const waitMsMax = 3_600_000

/** Returns true if values of the rollout are in use. */
export function isUnderWay ({ rollout }: ProposalRecord): boolean {
  return rollout!.trial !== undefined || rollout!.stages.some(hasStarted)
}

/** Returns true if a rollout must not start yet, because it or another one is to be tried alone. */
export function waitsForOther (
  proposals: Proposals, record: ProposalRecord, time: number
): boolean {
  if (isUnderWay(record)) return false
  const hasWaitedEnough = time > record.events.findLast(startsAttempt)!.timestamp + waitMsMax
  if (hasWaitedEnough) return false
  return [...proposals.active.values()].some((other) => goesFirst(other, record))
}

/**
 * Returns true if a rollout must not start yet, because a withdrawal in one of its programs could
 * hide its values, or share the blame with them.
 */
export async function waitsForWithdrawal (
  { database, viewTrial }: RolloutContext, record: ProposalRecord
): Promise<boolean> {
  if (isUnderWay(record)) return false
  const withdrawing = new Set([...database.proposals.withdrawing.values()]
    .filter(({ tenants }) => areRelated(tenants, record.tenants))
    .flatMap(({ rollout }) => Object.keys(rollout!.withdrawal!.places)))
  if (withdrawing.size === 0) return false
  const { programs, gaps } = await viewTrial(record)
  return gaps.length > 0 || programs.some(({ id }) => withdrawing.has(id))
}

function startsAttempt ({ type }: ProposalEvent): boolean {
  return type === 'started' || type === 'approved' || type === 'retried'
}

function goesFirst (other: ProposalRecord, record: ProposalRecord): boolean {
  if (other.id === record.id || !isRolling(other)) return false
  if (!isAlone(record) && !isAlone(other)) return false
  // Of two rollouts that are to be tried alone, the older one is next.
  const hasPriority = isAlone(other) && (!isAlone(record) || other.id < record.id)
  const isNext = hasPriority && other.rollout!.isHeld !== true
  return (isUnderWay(other) || isNext) && areRelated(other.tenants, record.tenants)
}

function isAlone ({ rollout }: ProposalRecord): boolean {
  return rollout!.retry?.isAlone === true
}

/**
 * Returns true in the first attempt of a stage if a rollout that has not ended has had values in
 * one of its rings.
 */
export function canBlameOther (database: Database, record: ProposalRecord, stage: Stage): boolean {
  if (database.clusterVersion < 4 || record.rollout!.retry !== undefined) return false
  const rings = new Set(stage.rings.map(({ id }) => id))
  const others = [...database.proposals.active.values()].filter(({ id }) => id !== record.id)
  return others.some((other) => hasUsedRings(other, rings))
}

/** The events also show the stages of an earlier attempt. */
function hasUsedRings ({ rollout, events }: ProposalRecord, rings: Set<number>): boolean {
  const stages = rollout?.stages ?? []
  const sharing = stages.filter((stage) => stage.rings.some(({ id }) => rings.has(id)))
  return sharing.some((stage) => (
    events.some(({ type, ring }) => type === 'stage-started' && ring === labelOf(stage))))
}
