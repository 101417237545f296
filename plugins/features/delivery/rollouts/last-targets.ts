import { groupBy } from '../../../../lib/group-by.ts'
import { conditionOf, isLive, type Consumer } from '../../../../model/consumer.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProgramResult } from '../../../../model/program-result.ts'
import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import {
  isStageOf, isTrialStage, type HealthCheck, type HealthTarget, type Stage,
} from '../../../../model/rollout-record.ts'
import { ownerOfProposal } from '../../../../storage/rows/proposals.ts'
import type { VerdictQuery } from '../consumers/inquiries.ts'
import { healthTargetOf } from './audiences/audience.ts'
import type { RolloutContext } from './context.ts'
import { namesInstances } from './health-urls.ts'

/**
 * Returns the instances about which the check of a stage asks after the last write. They belong to
 * the rings and programs of that stage, because the monitoring need not know other ones.
 *
 * @param query selects the consumers of the write
 */
export async function lastTargetsOf (
  context: RolloutContext, record: ProposalRecord, query: VerdictQuery, stage: Stage,
  check: HealthCheck
): Promise<HealthTarget[]> {
  const { database: { catalog }, listConsumers } = context
  const { stages, results } = record.rollout!
  const { tenant, since, until } = query
  const includes = (id: number): boolean => (
    query.includes!(id) && isStageOf(stage, stages, catalog.tenantById(id)?.path ?? []))
  // The last write changes nothing for the consumers of a ring.
  const range = isTrialStage(stage) && { since, until }
  const list = await listConsumers(ownerOfProposal(record), { tenant, includes, ...range })

  const withoutTrial = new Set(results?.programs.filter(hadNoTrial).map(keyOf))
  function isAsked (consumer: Consumer): boolean {
    if (!isLive(consumer) || consumer.job || withoutTrial.has(keyOf(consumer))) return false
    if (!namesInstances(check)) return true
    // The pods of a workload have other names, and the verdict judges unwell instances.
    return !consumer.workload && conditionOf(consumer) === 'current'
  }
  function tenantOf ({ tenant }: Consumer): string | undefined {
    if (isTrialStage(stage)) return tenant
    return stage.rings.find(({ name }) => isWithin(tenant, name))?.name
  }

  const byTenant = groupBy(list.consumers.filter(isAsked), tenantOf)
  return [...byTenant].flatMap(([name, instances]) => (
    name === undefined ? [] : healthTargetOf(stage, name, instances)))
}

/** A job can have the name of a service, and a program without a key still takes the trial. */
function hadNoTrial ({ cause }: ProgramResult): boolean {
  return cause !== undefined && !['job', 'sealed', 'ended-early'].includes(cause)
}

function keyOf ({ tenant, name }: Pick<ProgramResult, 'tenant' | 'name'>): string {
  return JSON.stringify([tenant, name])
}
