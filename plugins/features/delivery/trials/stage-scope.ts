/* Selects the programs that the waves of a stage reach. */
import type { Stage } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import type { ReachedProgram } from './programs.ts'
import type { TrialView } from './trial-view.ts'

/** Returns true if a protection demands stages for the tenant of a program. */
export function isProtected ({ catalog, settings }: Database, { sample }: ReachedProgram): boolean {
  const tenant = catalog.tenantById(sample.tenantId)
  const protection = tenant && Guards.of(settings)?.protections.nearest(catalog, tenant)
  return (protection?.stages.length ?? 0) > 0
}

export function cheapProgramsOf (database: Database, { programs }: TrialView): Set<ReachedProgram> {
  return new Set(programs.filter((program) => !isProtected(database, program)))
}

/** Cheap programs also take part in the stage of a protected group, so that they can go first. */
export function programsOfStage (
  view: TrialView, stage: Stage, stages: readonly Stage[], cheap: ReadonlySet<ReachedProgram>
): Set<ReachedProgram> {
  const own = view.programs.filter(({ sample }) => view.isOf(stage, stages, sample.tenantId))
  const hasProtected = own.some((program) => !cheap.has(program))
  return new Set(hasProtected ? [...own, ...cheap] : own)
}
