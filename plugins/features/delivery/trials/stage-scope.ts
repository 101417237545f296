/* Selects the programs that the waves of a stage reach. */
import type { Stage } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import type { ReachedProgram } from './programs.ts'
import type { TrialView } from './trial-view.ts'

/** Returns the programs for whose tenants no protection demands stages. */
export function cheapProgramsOf (
  { catalog, settings }: Database, { programs }: TrialView
): Set<ReachedProgram> {
  const guards = Guards.of(settings)
  return new Set(programs.filter(({ sample }) => {
    const tenant = catalog.tenantById(sample.tenantId)
    const protection = tenant && guards?.protections.nearest(catalog, tenant)
    return (protection?.stages.length ?? 0) === 0
  }))
}

/** Cheap programs also take part in the stage of a protected group, so that they can go first. */
export function programsOfStage (
  view: TrialView, stage: Stage, stages: readonly Stage[], cheap: ReadonlySet<ReachedProgram>
): Set<ReachedProgram> {
  const own = view.programs.filter(({ sample }) => view.isOf(stage, stages, sample.tenantId))
  const hasProtected = own.some((program) => !cheap.has(program))
  return new Set(hasProtected ? [...own, ...cheap] : own)
}
