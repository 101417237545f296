/*
 * Sorts the processes that a rollout reaches into those that have its trial, can get it, and
 * cannot. A unit is one process with its forks.
 */
import { groupBy } from '../../../../lib/group-by.ts'
import { partsOf, trialLimits, type Trial, type UntriedCause } from '../../../../model/trial.ts'
import { isCrash } from '../../../../model/verdict/estimates.ts'
import { examineProgram, groupByProgram, type Program } from '../../../../model/verdict/programs.ts'
import { failureMs } from '../../../../model/verdict/states.ts'
import type { Baseline, Process } from '../../../../model/verdict/types.ts'
import type { Member } from '../consumers/members.ts'

/** A process counts as restarting for at most this time. It exceeds the default ready timeout. */
export const restartMsMax = 180_000

/** A process with its forks. They get a trial together. */
export interface Unit {
  /** The id by which a trial names these processes. */
  pick: string
  members: Member[]
  /** The oldest running member, or else the one that has ended last. */
  head: Member
}

/** A position in a program that has the trial. One unit after the other fills it. */
export interface TrialPlace {
  /** The units that have filled it, oldest first. Never empty. The last one has the trial. */
  picks: string[]
  /** The unit of the last pick. Undefined if no node knows its process. */
  unit: Unit | undefined
}

/** The processes of one program that count together. See `groupByProgram`. */
export interface ReachedProgram {
  /** Not unique: a program whose processes have several owners can have several groups. */
  id: string
  /** Any of the processes, for the names. */
  sample: Member
  /** Includes those that have ended. */
  members: Member[]
  /** By pick. Includes the units that have ended. */
  units: Map<string, Unit>
  /** Empty until a wave has picked a process of this program. */
  places: TrialPlace[]
  /** Running and well, without a place. The best canary comes first. */
  free: Unit[]
  /** Those that could be free if they had reported. */
  opening: Unit[]
  /** Running without a place, and unable to get one. They get only the last write. */
  untried: Array<{ member: Member, cause: UntriedCause }>
  /** The running workloads for which a spare tries the values. They are not in `untried`. */
  represented: Member[]
  /** The units that have lost their place to show whether they recover. See `Trial`. */
  returned: Unit[]
  /** It was failing before the trial, and its canary has not recovered. See `offerRepair`. */
  isRepairing: boolean
  /** Each of its instances was failing, as far as the ends of its processes show. */
  wasCrashing: boolean
  /** A quarter of the processes without the trial have crashed or been unready since its start. */
  isDisturbed: boolean
  /** No process runs, and the trial cannot be the cause of the goodbyes. */
  isScaledToZero: boolean
  /** Has `lifeMs` and `saysGoodbye` only if the processes usually end by themselves. */
  baseline: Omit<Baseline, 'program'>
}

export interface Reached {
  now: number
  members: Member[]
  /** The members for which the differences are too large. */
  oversized: ReadonlySet<Member>
}

/**
 * @param trial undefined before the first wave
 * @param startedAt the start of the trial on the clock of the members
 */
export function reachedProgramsOf (
  reached: Reached, trial: Trial | undefined, startedAt: number
): ReachedProgram[] {
  const grouped = groupByProgram(reached.members, startedAt)
  const programs = grouped.map((members) => programOf(members, reached, startedAt))
  if (trial === undefined) return programs

  for (const [id, groups] of groupBy(programs, (program) => program.id)) {
    if (Object.hasOwn(trial.places, id)) assignPlaces(groups, trial.places[id]!)
  }
  const returned = Object.keys(trial.returned ?? {})
  for (const program of programs) {
    program.returned = returned.flatMap((pick) => program.units.get(pick) ?? [])
    program.isRepairing = program.id === trial.repairing && program.places.length > 0
    removePicked(program)
  }
  return programs
}

export function isRunning (unit: Unit | undefined): boolean {
  return unit !== undefined && unit.head.end === undefined
}

/** Returns true if a process has confirmed the trial of a rollout, and its probe passes. */
export function isReadyWith ({ trial, probe }: Member, part: string): boolean {
  return partsOf(trial).includes(part) && (probe?.state ?? 'ready') === 'ready'
}

/** Returns true if a process has reported its crash, whether it blames the values or not. */
export function hasReportedCrash ({ end }: Member): boolean {
  return end?.how === 'failed' || end?.reason !== undefined
}

export function countsRequests ({ members }: ReachedProgram): boolean {
  return members.some(({ served }) => served !== undefined)
}

export function countSpares (units: Array<Unit | undefined>): number {
  return units.filter((unit) => unit?.head.isSpare).length
}

/** Gives each stored place of one program to the group that has its process. */
function assignPlaces (groups: ReachedProgram[], storedPlaces: string[]): void {
  for (const stored of storedPlaces) {
    const picks = stored.split(' ')
    const currentPick = picks.at(-1)!
    // The place of an unknown process still needs a group, which can then move or give it up.
    const group = groups.find(({ units }) => units.has(currentPick)) ?? groups[0]!
    group.places.push({ picks, unit: group.units.get(currentPick) })
  }
}

/** A process with a place, or a returned one, is not in any other list of its program. */
function removePicked (program: ReachedProgram): void {
  const picked = new Set<string | undefined>(program.places.map(({ picks }) => picks.at(-1)))
  for (const { pick } of program.returned) picked.add(pick)
  program.free = program.free.filter(({ pick }) => !picked.has(pick))
  program.opening = program.opening.filter(({ pick }) => !picked.has(pick))
  program.untried = program.untried.filter(({ member }) => !picked.has(member.pick))
}

/** Returns a program without places. */
function programOf (
  members: Member[], { now, oversized }: Reached, startedAt: number
): ReachedProgram {
  const control = members.filter(isInControlGroup)
  const running = control.filter(({ end }) => end === undefined)
  const examined = examineAt(control, now, now)

  const spares = members.filter(({ isSpare }) => isSpare)
  const hasSpare = spares.some(({ end }) => end === undefined || end.how === 'missing')
  const isRepresented = ({ isWorkload }: Member): boolean => hasSpare && isWorkload === true
  const untried = untriedOf(running.filter((each) => !isRepresented(each)), examined, oversized)
  // One untried member excludes its whole unit, because forks get a trial together.
  const excluded = new Set(untried.map(({ member }) => member.pick))
  const units = unitsOf(members)
  const fit = [...units.values()].filter((unit) => isRunning(unit) && !excluded.has(unit.pick))

  const baseline = baselineOf(members, examined, startedAt, now)
  const others = control.filter(({ sentTrial }) => sentTrial === undefined)
  const statuses = examined?.statuses ?? []
  return {
    id: members[0]!.program,
    sample: members[0]!,
    members,
    units,
    places: [],
    free: fit.filter(({ head }) => !head.isOpening).sort(byPreference),
    opening: fit.filter(({ head }) => head.isOpening),
    untried,
    represented: running.filter(isRepresented),
    returned: [],
    isRepairing: false,
    wasCrashing: statuses.length > 0 && statuses.every(({ wasUnwell }) => wasUnwell),
    isDisturbed: hasFailures(others, startedAt, baseline),
    isScaledToZero: running.length === 0 && haveLeftTogether(members, startedAt),
    baseline,
  }
}

/** The control group shows the usual life of a program. An end with a trial says nothing of it. */
function isInControlGroup ({ end, sentTrial, isOpening }: Member): boolean {
  const hasEndedWithTrial = end !== undefined && sentTrial !== undefined
  return !isOpening && !hasEndedWithTrial
}

function untriedOf (
  running: Member[], examined: Program | null, oversized: ReadonlySet<Member>
): ReachedProgram['untried'] {
  const unwell = new Set<Process>()
  for (const { process, wasUnwell } of examined?.statuses ?? []) {
    if (wasUnwell) unwell.add(process)
  }

  function causeOf (member: Member): UntriedCause | undefined {
    if (member.isJob) return 'job'
    if (member.isWorkload && member.wasUnwell) return 'unwell'
    // Only a library that supports trials sends a pick.
    if (member.pick === undefined) return 'library'
    if (oversized.has(member)) return 'too-large'
    if (member.wasUnwell || unwell.has(member)) return 'unwell'
    return undefined
  }

  const untried: ReachedProgram['untried'] = []
  for (const member of running) {
    const cause = causeOf(member)
    if (cause !== undefined) untried.push({ member, cause })
  }
  return untried
}

/**
 * Returns how the processes ended before the trial, or else how the control group ends now.
 *
 * Each source can lack the evidence. The control group loses the processes of the picked places at
 * the start of the trial, and the rosters forget the earlier ends.
 */
function baselineOf (
  members: Member[], examinedNow: Program | null, startedAt: number, now: number
): ReachedProgram['baseline'] {
  const earlier = members.filter((member) => wasInControlGroupAt(member, startedAt))
  // A program that was between two runs has a baseline only as of its last start.
  const lastStart = earlier.reduce((last, member) => Math.max(last, member.startedAt), -Infinity)
  const atStart = examineAt(earlier, startedAt, now)?.baseline ??
    examineAt(earlier, lastStart, now)?.baseline
  const baseline = atStart?.lifeMs === undefined ? examinedNow?.baseline : atStart
  if (baseline?.lifeMs === undefined) return { unwell: 0 }
  return { unwell: 0, lifeMs: baseline.lifeMs, saysGoodbye: baseline.saysGoodbye ?? false }
}

function wasInControlGroupAt (member: Member, time: number): boolean {
  const { startedAt, end, sentTrial, isOpening } = member
  const hadEndedWithTrial = end !== undefined && end.at <= time && sentTrial !== undefined
  return !isOpening && startedAt <= time && !hadEndedWithTrial
}

/** Returns true if there is a crash or an unready process for every four that have stayed well. */
function hasFailures (
  members: Member[], since: number, { lifeMs }: ReachedProgram['baseline']
): boolean {
  function hasFailed (member: Member): boolean {
    const { end, probe, trialEndedAt = -Infinity } = member
    // The probes of two processes notice an outage at different times.
    // A failure during an earlier trial has its own cause.
    const countsFrom = Math.max(since - failureMs, trialEndedAt)
    if (end === undefined) return probe !== undefined && probe.unreadyAt > countsFrom
    const isUnusualLoss = end.how === 'lost' && (lifeMs === undefined || isCrash(member))
    return end.at > since && (end.how === 'failed' || isUnusualLoss)
  }

  const failures = members.filter(hasFailed).length
  const well = members.filter((member) => member.end === undefined && !hasFailed(member)).length
  return failures > 0 && 4 * failures >= well
}

/** Returns true if processes have left without the trial, or together after unequal times in it. */
function haveLeftTogether (members: Member[], since: number): boolean {
  const left = members.filter(({ end }) => end?.how === 'left' && end.at > since)
  if (left.some(({ trialAt }) => trialAt === undefined)) return true
  const lastAt = left.reduce((last, { end }) => Math.max(last, end!.at), since)
  const last = left.filter(({ end }) => end!.at > lastAt - failureMs)
  const triedMs = last.map(({ end, trialAt }) => end!.at - trialAt!).sort((a, b) => a - b)
  return triedMs.length > 1 && triedMs.at(-1)! - triedMs[0]! > failureMs
}

/** Examines a program as for a write at `writtenAt`. Returns null if no process had ended then. */
function examineAt (processes: Member[], writtenAt: number, now: number): Program | null {
  const hadEnded = ({ end }: Member): boolean => (
    end !== undefined && Math.min(end.at, now) <= writtenAt)
  if (!processes.some(hadEnded)) return null
  const facts = { now, writtenAt, isRepeat: false, processes, gaps: [] }
  return examineProgram(processes, facts, { bakeMs: 0, watchedMs: 0 })
}

function unitsOf (members: Member[]): Map<string, Unit> {
  const units = new Map<string, Unit>()
  for (const member of members) {
    const { pick } = member
    if (pick === undefined) continue
    const unit = units.get(pick)
    if (unit === undefined) {
      units.set(pick, { pick, members: [member], head: member })
      continue
    }
    unit.members.push(member)
    if (headRankOf(member) < headRankOf(unit.head)) unit.head = member
  }
  return units
}

/** The member with the lowest rank is the head. The offset puts the running ones first. */
function headRankOf ({ startedAt, end }: Member): number {
  if (end === undefined) return startedAt - Number.MAX_SAFE_INTEGER
  return -end.at
}

/** Sorts the best canary first. */
function byPreference (a: Unit, b: Unit): number {
  if (a.head.isSpare !== b.head.isSpare) return a.head.isSpare === true ? -1 : 1
  const rankDifference = canaryRankOf(a.head) - canaryRankOf(b.head)
  if (rankDifference !== 0) return rankDifference
  // A scale-down removes new processes first, so an old one is more likely to stay.
  if (a.head.startedAt !== b.head.startedAt) return a.head.startedAt - b.head.startedAt
  return a.pick < b.pick ? -1 : 1
}

function canaryRankOf ({ sentTrial, probe }: Member): number {
  // A process that has never been ready can have a problem of its own.
  if (sentTrial === undefined) return probe?.state === 'starting' ? 2 : 1
  // Rollouts share their canaries, so that the other processes stay well.
  if (partsOf(sentTrial).length < trialLimits.rollouts) return 0
  // A process with the most trials gets a further one only when another ends.
  return 3
}
