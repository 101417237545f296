/* Fills the places whose processes have ended. */
import { trialLimits } from '../../../../model/trial.ts'
import { isCrash, surgeMs } from '../../../../model/verdict/estimates.ts'
import { historiesOf } from '../../../../model/verdict/histories.ts'
import { failureMs } from '../../../../model/verdict/states.ts'
import type { Process } from '../../../../model/verdict/types.ts'
import type { Member } from '../consumers/members.ts'
import {
  isReadyWith, isRunning, restartMsMax, type ReachedProgram, type TrialPlace, type Unit,
} from './programs.ts'

/** A proxy can pass on the end of a connection this much later than the start of the next one. */
const noticeMs = 2000

/** The time for a canary that was ready to notice its isolation, leave its trial, and report. */
const isolationMs = 75_000

/** The moves of one program in one stage. A goodbye is weaker evidence of harm than a loss. */
const movesMax = { afterLoss: 1, afterGoodbye: 2 }

/** Returns true if the process of a place is gone, and no new one is about to take it. */
export function isAbandoned ({ unit }: Pick<TrialPlace, 'unit'>, now: number): boolean {
  if (unit === undefined) return true
  const { end } = unit.head
  // A missing process was on a node that is down, and may still run.
  if (end === undefined || end.how === 'missing') return false
  return now >= Math.max(end.awaitedUntil, end.quietSince + failureMs)
}

/** Returns true if the trial can have caused the end of a process. */
export function mayBeVictim (member: Member, part: string): boolean {
  const { end } = member
  if (end === undefined || end.how === 'missing' || member.isSpare) return false
  return end.how !== 'left' || !hasWorked(member, part)
}

/** Returns true if any process of a place has run well with the trial. */
export function hasWorkedIn (
  { units }: ReachedProgram, { picks }: TrialPlace, part: string
): boolean {
  return picks.some((pick) => units.has(pick) && hasWorked(units.get(pick)!.head, part))
}

/** The handler of a fatal error says goodbye too, so an early end needs a request. */
function hasWorked (member: Member, part: string): boolean {
  const { end, trialAt = -Infinity } = member
  if (!isReadyWith(member, part)) return false
  return end === undefined || end.by === 'request' || end.at - trialAt >= failureMs
}

/**
 * Prolongs the wait for each canary that may be a victim, and has a probe. If the values have cut
 * it off, it leaves the trial by itself, and rejects it. No other process should get it before.
 */
export function awaitVictims (program: ReachedProgram, part: string, now: number): void {
  if (showsHarm(program, now)) return
  for (const { unit } of program.places) {
    const head = unit?.head
    if (head?.probe === undefined || !mayBeVictim(head, part)) continue
    const end = head.end!
    const waitMs = isReadyWith(head, part) ? isolationMs : restartMsMax
    head.end = { ...end, awaitedUntil: Math.max(end.awaitedUntil, end.quietSince + waitMs) }
  }
}

/**
 * Gives each vacant place to a process that was started to replace its last one. Returns true after
 * a change.
 *
 * @param startedAt the start of the trial
 */
export function fillWithSuccessors (
  program: ReachedProgram, part: string, startedAt: number, now: number
): boolean {
  const vacant = program.places.filter(isVacant)
  if (vacant.length === 0) return false
  const newcomers = newcomersOf(program, startedAt)
  if (newcomers.size === 0) return false
  const successors = successorsIn(program, startedAt)

  function isSuccessor (ended: Member, { head }: Unit): boolean {
    return successors.get(ended) === head && head.startedAt >= ended.end!.at - surgeMs
  }

  /** In a large program, the order of starts says little, so another new process is as good. */
  function canStandIn (ended: Member, unit: Unit): boolean {
    // An older process or the last healthy one must stay as it is.
    const isNew = unit.head.startedAt >= ended.end!.at - noticeMs
    return isNew && program.free.some((other) => other !== unit)
  }

  let isChanged = false
  // All successors get their places first, so that none of them stands in for another.
  for (const fits of [isSuccessor, canStandIn]) {
    for (const place of vacant) {
      if (isRunning(place.unit)) continue
      const ended = place.unit!.head
      const newcomer = [...newcomers].find((unit) => (
        fits(ended, unit) && !spreadsHarm(program, unit, part, now)))
      if (newcomer === undefined) continue
      newcomers.delete(newcomer)
      occupy(program, place, newcomer)
      isChanged = true
    }
  }
  return isChanged
}

/**
 * Moves the trial to another process if one loss would otherwise decide the verdict. Returns true
 * if it has.
 *
 * @param moves the earlier moves of the program in this stage
 */
export function moveTrial (program: ReachedProgram, moves: number, now: number): boolean {
  const place = placeToMove(program, moves, now)
  if (place === undefined || showsHarm(program, now)) return false
  // The last healthy process must keep the committed values.
  if (program.free.length < 2) return false
  occupy(program, place, program.free[0]!)
  return true
}

/** Returns true if the lost places of a program are evidence against the values. */
export function showsHarm (program: ReachedProgram, now: number): boolean {
  const lost = program.places.filter((place) => isLost(place, now))
  return lost.length > 1 || lost.some(hasCrashed)
}

/** Returns true if the process of a place has said goodbye, but its program has not exited. */
export function hasLeft ({ unit }: TrialPlace): boolean {
  return unit?.head.end?.how === 'left' && unit.head.end.by !== 'program'
}

/** Returns true if the process of a place is known to have ended. */
function isVacant ({ unit }: TrialPlace): boolean {
  const end = unit?.head.end
  return end !== undefined && end.how !== 'missing'
}

/** Returns true if a process must not follow the sole canary of its program yet. */
function spreadsHarm (
  { places, free }: ReachedProgram, next: Unit, part: string, now: number
): boolean {
  if (places.length > 1 || next.head.isSpare) return false
  const ended = places[0]!.unit!.head
  const { how, by, reason, at } = ended.end!
  if (!isReadyWith(ended, part)) {
    const isLast = free.every((other) => other === next)
    const hasServed = next.head.startedAt < Math.max(at - noticeMs, now - failureMs)
    if (isLast && hasServed) return true
    // `run` says goodbye at the signal, and its program can need a while to stop.
    if (!isLast && by === 'request' && now < at + failureMs) return true
  }
  // A silent canary may hang or be cut off with the values, while a deploy adds other hosts.
  const isSilent = how === 'lost' && reason === undefined && !isAbandoned(places[0]!, now)
  const mayStillRun = isSilent && (ended.probe !== undefined || ended.lacksStream === false)
  return mayStillRun && hostOf(next.head) !== hostOf(ended)
}

/** A default name such as `web-7d9f:1:48151623` starts with the host. */
function hostOf ({ instance }: Member): string {
  return instance.split(':', 1)[0]!
}

function isLost (place: TrialPlace, now: number): boolean {
  return isAbandoned(place, now) && !hasLeft(place)
}

/** One loss can be an accident, unless it is a reported crash, or the early one of a successor. */
function hasCrashed ({ picks, unit }: TrialPlace): boolean {
  if (unit === undefined) return false
  return unit.head.end!.reason !== undefined || (picks.length > 1 && isCrash(unit.head))
}

function placeToMove (
  { places }: ReachedProgram, moves: number, now: number
): TrialPlace | undefined {
  const lost = places.find((place) => isLost(place, now))
  if (lost !== undefined) return moves < movesMax.afterLoss ? lost : undefined
  // A goodbye needs a move only if the program has no canary left.
  const haveAllLeft = places.every((place) => isAbandoned(place, now))
  return haveAllLeft && moves < movesMax.afterGoodbye ? places[0] : undefined
}

/** Returns the units without a place that can have been started to replace a picked one. */
function newcomersOf (program: ReachedProgram, startedAt: number): Set<Unit> {
  // A process that was running when the program got its first canary replaces none.
  const triedAt = Math.max(startedAt, firstTrialAt(program) ?? 0)
  const candidates = [...program.opening, ...program.free]
  return new Set(candidates.filter(({ head }) => head.startedAt > triedAt))
}

/** Returns the time at which the first picked process got a trial, if any has. */
function firstTrialAt ({ places, units }: ReachedProgram): number | undefined {
  let first: number | undefined
  for (const pick of places.flatMap(({ picks }) => picks)) {
    const trialAt = units.get(pick)?.head.trialAt
    if (trialAt !== undefined) first = Math.min(first ?? trialAt, trialAt)
  }
  return first
}

/**
 * Maps each process to the last one of its instance, as the verdict sees it. A successor can have
 * started before the end of the process that it replaces.
 */
function successorsIn ({ units }: ReachedProgram, startedAt: number): Map<Process, Process> {
  const heads = [...units.values()].map(({ head }) => head)
  const successors = new Map<Process, Process>()
  for (const history of historiesOf(heads, startedAt).histories) {
    for (const process of history) successors.set(process, history.at(-1)!)
  }
  return successors
}

function occupy (program: ReachedProgram, place: TrialPlace, unit: Unit): void {
  place.picks = [...place.picks, unit.pick].slice(-trialLimits.picksPerPlace)
  place.unit = unit
  const list = unit.head.isOpening ? program.opening : program.free
  list.splice(list.indexOf(unit), 1)
}

/** Passes the place of a repair to a running process, or ends it. True after a change. */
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
