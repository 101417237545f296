/*
 * A change can be the repair of a program whose instances all fail. One of them then gets the
 * trial. No verdict counts it, and the rollout pauses, until it has recovered.
 */
import type { Database } from '../../../../storage/database/database.ts'
import { silenceMs } from './absence.ts'
import { hasReportedCrash, type ReachedProgram, type Unit } from './programs.ts'
import { isProtected } from './stage-scope.ts'
import type { TrialView } from './trial-view.ts'

/**
 * Makes one failing process free for a wave, unless another program gives evidence. One broken
 * service must not hold up a default that others share.
 */
export function offerRepair (database: Database, view: TrialView): void {
  const all = [...view.programs, ...view.stagedPrograms]
  const protectedOnes = all.filter((program) => isProtected(database, program))
  const decisive = view.write.protections.length > 0 ? protectedOnes : all
  if (decisive.some(({ places, free }) => places.length + free.length > 0)) return

  for (const program of decisive) {
    const unit = failingUnitOf(program, view.now)
    if (unit === undefined) continue
    program.free = [unit]
    program.untried = program.untried.filter(({ member }) => member.pick !== unit.pick)
    program.isRepairing = true
    return
  }
}

/** Only reports count, because an undeclared job can look like a crash loop. */
function failingUnitOf ({ untried, units }: ReachedProgram, now: number): Unit | undefined {
  for (const { member: { pick, probe, rejected }, cause } of untried) {
    const isFailing = probe?.state === 'unready' || rejected !== undefined
    if (cause === 'unwell' && pick !== undefined && isFailing) return units.get(pick)
  }
  // The second crash shows that a supervisor starts a successor, which then takes the place.
  const crashed = [...units.values()].filter(({ head }) => (
    hasReportedCrash(head) && head.sentTrial === undefined && now < head.end!.at + silenceMs))
  const firstEnd = crashed.reduce((first, { head }) => Math.min(first, head.end!.at), Infinity)
  return crashed.find(({ head }) => head.startedAt > firstEnd)
}
