/* Finds the failures of a trial that can have another cause than its values. */
import type { Setback } from '../../../../model/rollout/facts.ts'
import { partsOf } from '../../../../model/trial.ts'
import type { Findings, Verdict } from '../../../../model/verdict/types.ts'
import type { Member } from '../consumers/members.ts'
import { silenceMs } from './absence.ts'
import { unreadyOutliersOf } from './outliers.ts'
import { isReadyWith, type ReachedProgram } from './programs.ts'
import { hasLeft, hasWorkedIn, isAbandoned, mayBeVictim, showsHarm } from './succession.ts'
import type { TrialView } from './trial-view.ts'

const atOnce = { bakeMs: 0, watchedMs: 0 }

const otherRollout = { explanation: 'another rollout can be the cause', isAlone: true } as const

/**
 * Returns null unless a failure can have another cause than the values, or a program has lost its
 * canaries.
 */
export function setbackOf (view: TrialView, verdict: Verdict): Setback | null {
  if (verdict.result !== 'bad') return setbackOfOutlier(view) ?? setbackOfEmptied(view, verdict, [])
  const suspects = view.judged.filter((program) => view.judge(atOnce, [program]).result === 'bad')
  const awaits = awaitsOf(view, suspects)
  if (suspects.every((program) => sharesBlame(program, view.part!))) {
    return { verdict, ...otherRollout, awaits }
  }

  // A process has reported the problem itself, so the ends of others are no excuse.
  if (verdict.cause === 'rejected' || verdict.cause === 'failed') {
    const refusing = suspects.flatMap((program) => refusingOf(program, view.part!))
    const blamesOutage = view.hadOutage && refusing.every(({ rejected }) => rejected!.cutOff)
    return blamesOutage ? { verdict, explanation: 'an outage can be the cause', awaits } : null
  }

  if (suspects.every(({ isDisturbed }) => isDisturbed)) {
    return { verdict, explanation: 'instances without the values have failed too', awaits }
  }

  // A crash loop is no accident, and neither is an instance that stays unready.
  if (verdict.cause === 'restarts' || verdict.cause === 'unready') return null
  return setbackOfEmptied(view, verdict, suspects)
}

/**
 * An outlier that crashes, or has several trials, cannot show its recovery alone. If it also fails
 * with the earlier values, the second attempt does not pick it.
 */
function setbackOfOutlier (view: TrialView): Setback | null {
  for (const program of view.judged) {
    const unready = unreadyOutliersOf(program, view.part!, view.now)
    const shared = unready.find(({ unit }) => partsOf(unit!.head.sentTrial).length > 1)
    if (shared !== undefined) {
      const verdict = view.judge(atOnce, [{ ...program, places: [shared] }])
      return { verdict, ...otherRollout, awaits: awaitsOf(view, [program]) }
    }
    if (program.isDisturbed) continue
    for (const place of program.places.filter(({ picks }) => picks.length > 2)) {
      const verdict = view.judge(atOnce, [{ ...program, places: [place] }])
      if (verdict.cause !== 'restarts') continue
      return { verdict, explanation: 'the others run well', awaits: awaitsOf(view, [program]) }
    }
  }
  return null
}

/** @param suspects the programs behind a bad verdict */
function setbackOfEmptied (
  view: TrialView, verdict: Verdict, suspects: ReachedProgram[]
): Setback | null {
  const { judged, gaps, now, part, trial } = view
  // A process that seems gone may be on a node about which nothing is known.
  if (gaps.length > 0) return null
  const emptied = judged.filter(({ places }) => places.every((place) => isAbandoned(place, now)))
  const canBeAccident = (program: ReachedProgram): boolean => (
    emptied.includes(program) && !showsHarm(program, now) && !trial!.moved.includes(program.id))
  if (emptied.length === 0 || !suspects.every(canBeAccident)) return null

  // A stage continues without the programs that have ended normally, while it has another one.
  const awaited = emptied
    .filter((program) => suspects.includes(program) || !hasEndedNormally(program, part!))
  if (awaited.length === 0 && emptied.length < judged.length) return null
  return {
    verdict: { ...verdict, suspects: endedCanaryOf(awaited[0] ?? emptied[0]!) },
    explanation: 'no other instance can take its place',
    awaits: awaitsOf(view, awaited),
  }
}

function pickedMembersOf ({ places, units }: ReachedProgram): Member[] {
  return places.flatMap(({ picks }) => picks).flatMap((pick) => units.get(pick)?.members ?? [])
}

function refusingOf (program: ReachedProgram, part: string): Member[] {
  return pickedMembersOf(program).filter(({ refused }) => refused.includes(part))
}

/** Returns true if each failure of a program came with the trial of another rollout. */
function sharesBlame (program: ReachedProgram, part: string): boolean {
  const refusing = refusingOf(program, part)
  if (refusing.length > 0) return refusing.every(({ refused }) => refused.length > 1)
  const failed = pickedMembersOf(program)
    .filter(({ end, probe }) => end ?? probe?.state === 'unready')
  return failed.some(({ sentTrial }) => partsOf(sentTrial).some((other) => other !== part))
}

function hasWorked (program: ReachedProgram, part: string): boolean {
  return program.places.some((place) => hasWorkedIn(program, place, part))
}

/** Returns true if the canaries have said goodbye for a cause other than the values. */
function hasEndedNormally (program: ReachedProgram, part: string): boolean {
  const { places, free, baseline, isScaledToZero } = program
  if (places.some(({ unit }) => unit?.head.end!.how !== 'left')) return false
  // The next wave would take the last healthy process.
  if (free.length === 1 && !free[0]!.head.isSpare && !hasWorked(program, part)) return false
  if (isScaledToZero || baseline.saysGoodbye === true) return true
  return places.every(({ unit }) => {
    const { end, trial, isSpare, probe, startedAt } = unit!.head
    if (isSpare === true && end!.by === 'request') return true
    // If others stay, only a request explains why a canary has left.
    if (trial === undefined || (end!.by !== 'request' && free.length > 0)) return false
    const mayBeJob = probe === undefined && end!.at - startedAt < silenceMs
    return end!.by === 'request' || mayBeJob || hasWorked(program, part)
  })
}

/** Names the first canary of a program that has lost all of them. */
function endedCanaryOf ({ places, sample }: ReachedProgram): Findings {
  const head = places[0]!.unit?.head
  const { tenant, name } = head ?? sample
  const instance = head?.instance ?? ''
  return { count: 1, instances: [{ tenant, name, instance, problem: 'has ended with the values' }] }
}

/** Returns, by program, the number of well processes that a retry waits for. */
function awaitsOf (view: TrialView, programs: ReachedProgram[]): Record<string, number> {
  // Another program can cause the retry before the loss of a canary has decided anything.
  const weakened = view.judged.filter(({ places, free }) => free.length === 1 &&
    places.some(({ unit }) => unit !== undefined && mayBeVictim(unit.head, view.part!)))
  const awaited = [...programs, ...weakened]
  return Object.fromEntries(awaited.map((each) => [each.id, awaitedCountOf(each, view)]))
}

function awaitedCountOf (program: ReachedProgram, { now, part }: TrialView): number {
  const { places, units } = program
  const picks = new Set(places.flatMap((place) => place.picks))
  const unpicked = [...units.values()].filter(({ pick }) => !picks.has(pick))
  // The others may be reconnecting or restarting at this moment.
  const others = unpicked.filter((unit) => !isAbandoned({ unit }, now))
  // A retry must not take the last healthy process of a program that has had more.
  const isScaleDown = places.every(hasLeft) &&
    places.some(({ unit }) => isReadyWith(unit!.head, part!))
  return isScaleDown ? 1 : Math.min(2, places.length + others.length)
}
