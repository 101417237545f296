/* Fills the places whose processes have ended. */
import { trialLimits } from '../../model/trial.ts'
import { placesOf, surgeMs } from '../../model/verdict/places.ts'
import { absentMs, isCrash } from '../../model/verdict/program.ts'
import type { Process } from '../../model/verdict/types.ts'
import type { Member } from '../consumers/members.ts'
import { isRunning, type Crew, type TrialPlace, type Unit } from './crews.ts'

/** A proxy can pass on the end of a connection this much later than the start of the next one. */
const noticeMs = 2000

/** Returns true if the process of a place is gone, and no new one is about to take it. */
export function isAbandoned ({ unit }: Pick<TrialPlace, 'unit'>, now: number): boolean {
  const end = unit?.head.end
  if (end === undefined) return unit === undefined
  return end.how !== 'missing' && now >= Math.max(end.awaitedUntil, end.quietSince + absentMs)
}

/**
 * Gives each empty place to a process that was started to replace its last one. Returns true after a change.
 *
 * @param startedAt the start of the trial
 */
export function inherit (crew: Crew, startedAt: number): boolean {
  const vacant = crew.places.filter(({ unit }) => unit?.head.end !== undefined && unit.head.end.how !== 'missing')
  if (vacant.length === 0) return false
  // A process that was running when the program got its first canary replaces none.
  const times = crew.places.flatMap(({ picks }) => picks.flatMap((pick) => crew.units.get(pick)?.head.trialAt ?? []))
  const triedAt = Math.max(startedAt, times.toSorted((a, b) => a - b)[0] ?? 0)
  const newcomers = new Set([...crew.opening, ...crew.free].filter(({ head }) => head.startedAt > triedAt))
  const count = newcomers.size
  if (count === 0) return false
  const successors = successorsIn(crew, startedAt)
  const isSuccessor = (ended: Member, { head }: Unit): boolean => (
    successors.get(ended) === head && head.startedAt >= ended.end!.at - surgeMs)
  // In a large program, the order of starts says little. An older process or the last healthy one must stay as it is.
  const canStandIn = (ended: Member, unit: Unit): boolean => (
    unit.head.startedAt >= ended.end!.at - noticeMs && crew.free.some((other) => other !== unit))
  for (const fits of [isSuccessor, canStandIn]) {
    for (const place of vacant.filter(({ unit }) => !isRunning(unit))) {
      const heir = [...newcomers].find((unit) => fits(place.unit!.head, unit))
      if (heir === undefined) continue
      newcomers.delete(heir)
      occupy(crew, place, heir)
    }
  }
  return newcomers.size < count
}

/**
 * Moves the trial to another process if one loss would otherwise decide the verdict. Returns true if it has.
 *
 * @param moves the earlier moves of the program in this stage. A goodbye is weaker evidence than a loss.
 */
export function move (crew: Crew, moves: number, now: number): boolean {
  const abandoned = crew.places.filter((place) => isAbandoned(place, now))
  const lost = abandoned.filter(({ unit }) => unit?.head.end!.how !== 'left')
  const place = lost[0] ?? (abandoned.length === crew.places.length ? abandoned[0] : undefined)
  if (place === undefined || moves >= (lost.length > 0 ? 1 : 2) || showsHarm(crew, now)) return false
  // The last healthy process must keep the committed values.
  if (crew.free.length < 2) return false
  occupy(crew, place, crew.free[0]!)
  return true
}

/** Two losses are evidence against the values, and so is the crash of a process that has just got them at its start. */
export function showsHarm ({ places }: Crew, now: number): boolean {
  const lost = places.filter((place) => isAbandoned(place, now) && place.unit?.head.end!.how !== 'left')
  return lost.length > 1 || lost.some(({ picks, unit }) => picks.length > 1 && unit !== undefined && isCrash(unit.head))
}

/** Returns the last process in the place of each one, as the verdict sees it. It can have started before that end. */
function successorsIn ({ units }: Crew, startedAt: number): Map<Process, Process> {
  const { places } = placesOf([...units.values()].map(({ head }) => head), startedAt)
  return new Map(places.flatMap((place) => place.map((process) => [process, place.at(-1)!] as const)))
}

function occupy (crew: Crew, place: TrialPlace, unit: Unit): void {
  place.picks = [...place.picks, unit.pick].slice(-trialLimits.picksPerPlace)
  place.unit = unit
  const list = unit.head.isOpening ? crew.opening : crew.free
  list.splice(list.indexOf(unit), 1)
}
