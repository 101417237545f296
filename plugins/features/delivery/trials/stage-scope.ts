/* Selects the programs that the waves of a stage reach. */
import type { Stage } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import type { Crew } from './crews.ts'
import type { TrialView } from './trial-view.ts'

/** Returns the crews for whose tenants no protection demands stages. */
export function cheapCrewsOf ({ catalog, settings }: Database, { crews }: TrialView): Set<Crew> {
  const guards = Guards.of(settings)
  return new Set(crews.filter(({ sample }) => {
    const tenant = catalog.tenantById(sample.tenantId)
    const protection = tenant && guards?.protections.nearest(catalog, tenant)
    return (protection?.stages.length ?? 0) === 0
  }))
}

/** The cheap crews also take part in the stage of a protected group, so that they can go first. */
export function crewsOfStage (
  view: TrialView, stage: Stage, stages: readonly Stage[], cheap: ReadonlySet<Crew>
): Set<Crew> {
  const own = view.crews.filter(({ sample }) => view.isOf(stage, stages, sample.tenantId))
  const hasProtected = own.some((crew) => !cheap.has(crew))
  return new Set(hasProtected ? [...own, ...cheap] : own)
}
