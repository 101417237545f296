/* Asks for the verdict on the writes of a rollout. */
import type { ProposalEvent, ProposalRecord } from '../../../../model/proposal-record.ts'
import { hasStarted, isTrialStage, labelOf, type Stage } from '../../../../model/rollout-record.ts'
import type { Catalog } from '../../../../storage/rows/catalog.ts'
import { scopeOf, type VerdictQuery } from '../consumers/inquiries.ts'

/** Returns the stages whose overrides exist. */
export function ringStagesOf ({ rollout }: ProposalRecord): Stage[] {
  return rollout!.stages.filter((stage) => hasStarted(stage) && !isTrialStage(stage))
}

export function stageQuery (catalog: Catalog, record: ProposalRecord, stage: Stage): VerdictQuery {
  const isStart = ({ type, ring }: ProposalEvent): boolean => (
    type === 'stage-started' && ring === labelOf(stage))
  const rings = stage.rings.map(({ id }) => id)
  const query = queryFor(catalog, rings, record.events.findLast(isStart)!)
  return { ...query, habits: stage.habits, isLeased: true, consumersMin: 1 }
}

/** The verdict is about the changes of an event. */
export function queryFor (catalog: Catalog, tenants: number[], event: ProposalEvent): VerdictQuery {
  const write = { since: event.previous!, until: event.revision, writtenAt: event.timestamp }
  return { ...scopeOf(catalog, tenants), ...write, bakeMs: 0, watchedMs: 0 }
}
