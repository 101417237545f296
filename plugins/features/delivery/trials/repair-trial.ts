/*
 * A change can be the repair of a program whose instances all fail. One of them then gets the
 * trial. No verdict counts it, and the rollout pauses, until it has recovered.
 */
import type { Database } from '../../../../storage/database/database.ts'
import { silenceMs } from './absence.ts'
import {
  hasReportedCrash, isReadyWith, isRunning, type ReachedProgram, type Unit,
} from './programs.ts'
import { isProtected } from './stage-scope.ts'
import type { TrialView } from './trial-view.ts'

/**
 * Makes one failing process free for a wave, unless another program gives evidence. One broken
 * service must not hold up a default that others share.
 */
export function offerRepair (database: Database, view: TrialView): void {
  const all = [...view.programs, ...view.stagedPrograms]
  const protectedOnes = all.filter((program) => isProtected(database, program))
  const decisive = protectedOnes.length > 0 ? protectedOnes : all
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

/** Passes the place to a running process, or ends the repair. Returns true after a change. */
export function continueRepair (program: ReachedProgram, part: string): boolean {
  const { unit } = program.places[0]!
  const hasRecovered = isRunning(unit) && isReadyWith(unit!.head, part)
  if (hasRecovered || unit?.head.refused.includes(part)) {
    program.isRepairing = false
    return true
  }
  if (isRunning(unit)) return false
  // A process that has become healthy with the committed values keeps them.
  const unwell = program.untried.flatMap(({ member }) => program.units.get(member.pick!) ?? [])
  const starting = program.free.filter(({ head }) => head.startedAt > (unit?.head.end!.at ?? 0))
  const [next] = [...program.opening, ...starting, ...unwell]
  if (next === undefined) return false
  program.places = [{ picks: [next.pick], unit: next }]
  return true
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
