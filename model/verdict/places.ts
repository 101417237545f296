/*
 * A place is a position in a program that one process after the other fills, like the replica of a deployment. The time
 * with the values belongs to the place, so a new process does not start from zero.
 */
import type { Process } from './types.ts'

/** The processes of a place, oldest first. Never empty. */
export type Place = Process[]

export interface Places {
  places: Place[]
  /** The processes from before the write that have ended after their successor had started. */
  handedOver: Set<Process>
}

/** A process that starts this shortly before the write can be the successor of one that is this much older. */
export const surgeMs = 60_000
const seniorityMs = 300_000

/** Replays the starts and ends of the processes of one program. */
export function placesOf (processes: Process[], writtenAt: number): Places {
  const events = processes.flatMap((process) => {
    const start = { at: process.startedAt, process, isStart: true }
    if (process.end === undefined) return [start]
    return [start, { at: Math.max(process.end.at, start.at), process, isStart: false }]
  }).sort((a, b) => a.at - b.at)
  const places: Place[] = []
  const handedOver = new Set<Process>()
  const placeOf = new Map<Process, Place>()
  const vacancies = new Vacancies()
  /** Running processes that have started around the write or later, in addition to those that were there. */
  const spares: Process[] = []
  /** Running processes that have taken the place of one that was lost after the write. */
  const refills: Process[] = []

  function start (process: Process): void {
    const place = vacancies.take(process.instance) ?? []
    const wasInUse = (place.at(-1)?.end!.awaitedUntil ?? -Infinity) > Math.min(writtenAt, process.startedAt)
    if (process.startedAt > writtenAt - surgeMs && !wasInUse) spares.push(process)
    else if (isLostAfter(place.at(-1), writtenAt) && place.at(-1)!.instance !== process.instance) refills.push(process)
    if (place.length === 0) places.push(place)
    place.push(process)
    placeOf.set(process, place)
  }

  function end (process: Process, at: number): void {
    const place = placeOf.get(process)!
    placeOf.delete(process)
    const from = at > writtenAt ? takeSuccessor(process, at) : undefined
    if (from === undefined) return vacancies.add(place)
    const successor = from.pop()!
    if (isLostAfter(from.at(-1), writtenAt)) vacancies.add(from)
    place.push(successor)
    placeOf.set(successor, place)
    // Otherwise, one additional process would hide the crash loops of all others.
    if (process.startedAt <= writtenAt) handedOver.add(process)
  }

  /** Returns the place of a running process that was started to replace this one. */
  function takeSuccessor ({ startedAt, end }: Process, at: number): Place | undefined {
    for (const list of [spares, refills]) while (list.length > 0 && !placeOf.has(list.at(-1)!)) list.pop()
    const spareAt = spares.at(-1)?.startedAt ?? -Infinity
    if (spareAt > startedAt + (spareAt > writtenAt ? 0 : seniorityMs)) return placeOf.get(spares.pop()!)
    // Otherwise, a rolling update would turn a lost place into a scale-down.
    const isUpdate = end!.how === 'left' && (refills.at(-1)?.startedAt ?? -Infinity) > Math.max(startedAt, at - surgeMs)
    return isUpdate ? placeOf.get(refills.pop()!) : undefined
  }

  for (const { process, isStart, at } of events) {
    if (isStart) start(process)
    else end(process, at)
  }
  return { places: places.filter((place) => place.length > 0), handedOver }
}

function isLostAfter (process: Process | undefined, time: number): boolean {
  return process?.end!.how === 'lost' && process.end!.at > time
}

/** A new process gets the place of its instance name, or else the one that was vacated last. */
class Vacancies {
  readonly #open = new Set<Place>()
  readonly #byInstance = new Map<string, Place>()
  readonly #stack: Place[] = []

  add (place: Place): void {
    this.#open.add(place)
    this.#byInstance.set(place.at(-1)!.instance, place)
    this.#stack.push(place)
  }

  take (instance: string): Place | undefined {
    let place = this.#byInstance.get(instance)
    while (place === undefined || !this.#open.delete(place)) {
      place = this.#stack.pop()
      if (place === undefined) break
    }
    return place
  }
}
