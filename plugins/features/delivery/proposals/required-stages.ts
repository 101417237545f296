/* Gives a write the stages of the protections and the default stages that it reaches. */
import { groupBy } from '../../../../lib/group-by.ts'
import { Problem } from '../../../../model/problem.ts'
import type { ProposalContent } from '../../../../model/proposal-record.ts'
import type { Protection } from '../../../../model/protection.ts'
import type { StageRequest } from '../../../../model/rollout-record.ts'
import { percentOf } from '../../../../model/trial.ts'
import type { WriteDraft } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import type { WantedStage } from './stages.ts'

/**
 * Returns the default stages that apply to a proposal, as if they were protections. A protection wins over the defaults
 * of its tenant and its descendants.
 *
 * @throws Problem INVALID_FIELD before cluster version 4, if the changed tenants have different default stages
 */
export async function reachedDefaults (
  database: Database, write: Pick<WriteDraft, 'then'>, { changes }: ProposalContent
): Promise<Protection[]> {
  const { catalog, settings, clusterVersion } = database
  const written = new Set(changes.filter(({ type }) => type === 'put').map(({ tenant }) => tenant))
  const defaults = (settings.defaultStages ?? []).flatMap(({ tenant, stages }): Protection[] => {
    const node = catalog.tenant(tenant)
    if (node === null || Guards.of(settings)?.protections.nearest(catalog, node)?.stages.length) return []
    return [{ tenant: node.name, path: node.path, stages, exempt: [] }]
  })
  if (clusterVersion < 4) {
    const own = defaults.filter(({ tenant }) => written.has(tenant))
    if (groupBy(own, kindOf).size <= 1) return own
    throw new Problem('INVALID_FIELD', { field: '/stages', reason: 'is required, because the changed tenants have different default stages' })
  }
  const { protections } = await database.reachOf(write, Guards.of({ protections: defaults }))
  // Release 0.3.0 applies a proposal without a put at once, because a ring cannot try it.
  if (written.size > 0) return protections
  return protections.filter(({ stages }) => stages.every(({ ring }) => percentOf(ring) !== undefined))
}

/** Tenants with equal stages share them. The other groups follow one after the other. */
export function stagesOf (protections: Protection[], defaults: Protection[]): WantedStage[] {
  const groups = [...groupBy([...protections, ...defaults].sort(byTenant), kindOf).values()]
  return groups.flatMap((group) => group[0]!.stages.map((request): WantedStage => {
    const source = group.some((each) => protections.includes(each)) ? 'protection' : 'default'
    if (groups.length === 1) return { ...request, source }
    const others = group.length === 1 ? '' : ` and ${group.length - 1} more`
    const tenants = group.map(({ path }) => path.at(-1)!)
    return { ...request, ring: `${request.ring} of ${group[0]!.tenant}${others}`, source, group: { ring: request.ring, tenants } }
  }))
}

function kindOf ({ stages }: { stages: StageRequest[] }): string {
  return JSON.stringify(stages.map(({ ring, seconds, check }) => [ring, seconds, check]))
}

function byTenant (a: Protection, b: Protection): number {
  return a.tenant < b.tenant ? -1 : 1
}
