import { groupBy } from '../../lib/group-by.ts'
import { isWithin } from '../../model/names.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import { isTrialStage, type HealthCheck, type HealthTarget, type Stage } from '../../model/rollout.ts'
import type { Instance } from '../../model/verdict/types.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'
import { scopeOf } from '../consumers/inquiries.ts'
import type { TrialView } from '../trials/trial-view.ts'
import { namesInstances } from './health-urls.ts'
import type { NextStepContext } from './next-step.ts'

/** Returns the consumers about which the health check of a stage asks: one target for each ring or tenant. */
export async function healthTargetsFor (
  { database, listConsumers }: NextStepContext, record: ProposalRecord, stage: Stage, view: TrialView | null,
  check: HealthCheck
): Promise<HealthTarget[]> {
  const targetOf = (tenant: string, instances: Instance[]): HealthTarget => {
    const programs = new Map<string, string[]>()
    for (const [name, own] of groupBy(instances, (each) => each.name)) {
      programs.set(name, own.map(({ instance }) => instance))
    }
    return { ring: stage.group?.ring ?? stage.ring, tenant, programs }
  }
  const isOwn = ({ tenantId }: { tenantId: number }): boolean => view!.isOf(stage, record.rollout!.stages, tenantId)
  const picked = groupBy(view?.picked.filter(isOwn) ?? [], ({ tenant }) => tenant)
  if (isTrialStage(stage)) return [...picked].map(([tenant, instances]) => targetOf(tenant, instances))
  // The monitoring knows nothing about a ring without consumers.
  const rings = stage.rings.filter(({ isIdle }) => !isIdle)
  if (!namesInstances(check)) return rings.map(({ name }) => targetOf(name, []))
  const scope = scopeOf(database.catalog, rings.map(({ id }) => id))
  const { consumers } = await listConsumers(ownerOfProposal(record), scope)
  const running = consumers.filter(({ state }) => state !== 'silent' && state !== 'failed')
  return rings.map(({ name }) => targetOf(name, running.filter(({ tenant }) => isWithin(tenant, name))))
}
