/* Sorts the processes that a rollout reaches into those that have its trial, can get it, and cannot. */
import { groupBy } from '../../lib/group-by.ts'
import { partsOf, trialLimits, type Trial, type UntriedCause } from '../../model/trial.ts'
import { partiesOf } from '../../model/verdict/parties.ts'
import { examine, type Program } from '../../model/verdict/program.ts'
import type { Habit, Process } from '../../model/verdict/types.ts'
import type { Member } from '../consumers/members.ts'

/** A process with its forks. They get a trial together. */
export interface Unit {
  pick: string
  members: Member[]
  /** The oldest running member, or else the one that has ended last. */
  head: Member
}

export interface TrialPlace {
  /** The last one has the trial. */
  picks: string[]
  /** Undefined if no node knows the process of the last pick. */
  unit: Unit | undefined
}

/** The processes of one program that count together. See `partiesOf`. */
export interface Crew {
  program: string
  /** Any of the processes, for the names. */
  sample: Member
  units: Map<string, Unit>
  places: TrialPlace[]
  /** Running and well, without a place. The best canary comes first. */
  free: Unit[]
  /** Those that could be free if they had reported. */
  opening: Unit[]
  untried: Array<{ member: Member, cause: UntriedCause }>
  /** Processes are reconnecting, and none is running. */
  isAwaited: boolean
  /** A quarter of the processes without the trial have crashed since its start. */
  isDisturbed: boolean
  habit: Omit<Habit, 'program'>
}

export interface Reached {
  now: number
  members: Member[]
  /** The members for which the differences are too large. */
  oversized: ReadonlySet<Member>
}

/** @param startedAt the start of the trial on the clock of the members */
export function crewsOf (reached: Reached, trial: Trial | undefined, startedAt: number): Crew[] {
  const crews = partiesOf(reached.members, startedAt).map((members) => crewOf(members, reached, startedAt))
  for (const [program, own] of groupBy(crews, (crew) => crew.program)) {
    for (const text of trial !== undefined && Object.hasOwn(trial.places, program) ? trial.places[program]! : []) {
      const picks = text.split(' ')
      const crew = own.find(({ units }) => units.has(picks.at(-1)!)) ?? own[0]!
      crew.places.push({ picks, unit: crew.units.get(picks.at(-1)!) })
    }
  }
  for (const crew of crews) {
    const picked = new Set(crew.places.map(({ picks }) => picks.at(-1)!))
    const isUnpicked = ({ pick }: { pick?: string | undefined }): boolean => !picked.has(pick!)
    crew.free = crew.free.filter(isUnpicked)
    crew.opening = crew.opening.filter(isUnpicked)
    crew.untried = crew.untried.filter(({ member }) => isUnpicked(member))
  }
  return crews
}

export function isRunning (unit: Unit | undefined): boolean {
  return unit !== undefined && unit.head.end === undefined
}

function crewOf (members: Member[], { now, oversized }: Reached, startedAt: number): Crew {
  // An end with a trial says nothing about the usual life of a program.
  const control = members.filter(({ end, sentTrial, isOpening }) => (
    !isOpening && (end === undefined || sentTrial === undefined)))
  const running = control.filter(({ end }) => end === undefined)
  const examined = examineAt(control, now, now)
  const unwell = new Set(examined?.standings.flatMap(({ wasUnwell, process }) => wasUnwell ? process : []))
  const causeOf = (member: Member): UntriedCause | undefined => {
    if (member.pick === undefined) return 'library'
    if (oversized.has(member)) return 'too-large'
    return examined?.isJob ? 'job' : member.wasUnwell || unwell.has(member) ? 'unwell' : undefined
  }
  const untried = running.flatMap((member) => causeOf(member) === undefined ? [] : { member, cause: causeOf(member)! })
  const excluded = new Set(untried.map(({ member }) => member.pick))
  const units = unitsOf(members)
  const fit = [...units.values()].filter((unit) => isRunning(unit) && !excluded.has(unit.pick))
  const others = control.filter(({ sentTrial }) => sentTrial === undefined)
  const crashes = others.filter(({ end }) => (end?.how === 'lost' || end?.how === 'failed') && end.at > startedAt).length
  const survivors = others.filter(({ end }) => end === undefined).length
  // Since the start, the control lacks the processes of the picked places. The rosters forget the earlier ends.
  const earlier = members.filter(({ end, sentTrial, isOpening, startedAt: since }) => (
    !isOpening && since <= startedAt && (sentTrial === undefined || (end?.at ?? Infinity) > startedAt)))
  const usual = examineAt(earlier, startedAt, now)?.habit
  const { lifeMs, saysGoodbye = false } = (usual?.lifeMs === undefined ? examined?.habit : usual) ?? {}
  const isReconnecting = ({ end, pick }: Process & Partial<Member>): boolean => (
    pick !== undefined && end !== undefined && (end.how === 'missing' || now < end.awaitedUntil))
  return {
    program: members[0]!.program,
    sample: members[0]!,
    units,
    places: [],
    free: fit.filter(({ head }) => !head.isOpening).sort(byPreference),
    opening: fit.filter(({ head }) => head.isOpening),
    untried,
    isAwaited: running.length === 0 && examined?.isJob === false &&
      examined.standings.some(({ process, wasUnwell }) => !wasUnwell && isReconnecting(process)),
    isDisturbed: lifeMs === undefined && crashes > 0 && 4 * crashes >= survivors,
    habit: { unwell: 0, ...lifeMs !== undefined && { lifeMs, saysGoodbye } },
  }
}

/** Returns null if no process had ended at that time. */
function examineAt (processes: Member[], writtenAt: number, now: number): Program | null {
  if (!processes.some(({ end }) => end !== undefined && Math.min(end.at, now) <= writtenAt)) return null
  return examine(processes, { now, writtenAt, isRepeat: false, processes, gaps: [] }, { bakeMs: 0, watchedMs: 0 })
}

function unitsOf (members: Member[]): Map<string, Unit> {
  const byPick = groupBy(members.filter(({ pick }) => pick !== undefined), ({ pick }) => pick!)
  const orderOf = ({ end, startedAt }: Member): number => (
    end === undefined ? startedAt - Number.MAX_SAFE_INTEGER : -end.at)
  return new Map([...byPick].map(([pick, own]) => (
    [pick, { pick, members: own, head: own.reduce((head, each) => orderOf(each) < orderOf(head) ? each : head) }])))
}

/** Rollouts share their canaries, so that the other processes stay well. A scale-down removes new processes first. */
function byPreference ({ head: a, pick }: Unit, { head: b, pick: other }: Unit): number {
  // A process with the most trials gets a further one only when another ends.
  const rankOf = ({ sentTrial }: Member): number => (
    sentTrial === undefined ? 1 : partsOf(sentTrial).length < trialLimits.rollouts ? 0 : 2)
  return rankOf(a) - rankOf(b) || a.startedAt - b.startedAt || (pick < other ? -1 : 1)
}
