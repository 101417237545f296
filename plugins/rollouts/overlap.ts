/* Relates a rollout to the others that run at the same time. */
import { isRolling, type ProposalRecord } from '../../model/proposal-record.ts'
import { hasStarted, type Stage } from '../../model/rollout.ts'
import type { Database } from '../../storage/database/database.ts'
import type { Proposals } from '../../storage/rows/proposals.ts'
import { areRelated } from '../writes/related.ts'

/** A rollout waits at most this long for another one, which can belong to another team. */
const waitMsMax = 3_600_000

/** Returns true if values of the rollout are in use. */
export function isUnderWay ({ rollout }: ProposalRecord): boolean {
  return rollout!.trial !== undefined || rollout!.stages.some(hasStarted)
}

/** Returns true if a rollout must not start yet, because it or another one is to be tried alone. */
export function waitsForOther ({ active }: Proposals, record: ProposalRecord, time: number): boolean {
  const isAlone = ({ rollout }: ProposalRecord): boolean => rollout!.retry?.isAlone === true
  const since = record.events.findLast(({ type }) => ['started', 'approved', 'retried'].includes(type))!.timestamp
  if (isUnderWay(record) || time > since + waitMsMax) return false
  return [...active.values()].some((other) => {
    if (other.id === record.id || !isRolling(other) || !(isAlone(record) || isAlone(other))) return false
    const isNext = isAlone(other) && other.rollout!.isHeld !== true && (!isAlone(record) || other.id < record.id)
    return (isUnderWay(other) || isNext) && areRelated(other.tenants, record.tenants)
  })
}

/** Returns true in the first attempt of a stage if a rollout that has not ended has had values in one of its rings. */
export function canBlameOther (
  { proposals: { active }, clusterVersion }: Database, record: ProposalRecord, { rings }: Stage
): boolean {
  if (clusterVersion < 4 || record.rollout!.retry !== undefined) return false
  const ids = new Set(rings.map(({ id }) => id))
  return [...active.values()].some(({ id, rollout, events }) => id !== record.id && rollout?.stages.some((stage) => (
    stage.rings.some((ring) => ids.has(ring.id)) && events.some(({ type, ring }) => type === 'stage-started' && ring === stage.ring))))
}
