/*
 * A place is a position in a program that one process after the other fills, like the replica of a deployment. The time
 * with the values belongs to the place, so a new process does not start from zero.
 */
import type { Process } from './types.ts'

/** The processes of a place, oldest first. Never empty. */
export type Place = Process[]

export interface Places {
  places: Place[]
  /** The processes that have ended after their successor had started, as in a rolling update. */
  handedOver: Set<Process>
}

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
  /** Running processes that have started after the write, in addition to those that were there. */
  const spares: Process[] = []

  function start (process: Process): void {
    const place = vacancies.take(process.instance) ?? []
    const wasInUse = (place.at(-1)?.end!.awaitedUntil ?? -Infinity) > writtenAt
    if (process.startedAt > writtenAt && !wasInUse) spares.push(process)
    if (place.length === 0) places.push(place)
    place.push(process)
    placeOf.set(process, place)
  }

  function end (process: Process, at: number): void {
    const place = placeOf.get(process)!
    placeOf.delete(process)
    while (spares.length > 0 && !placeOf.has(spares.at(-1)!)) spares.pop()
    // Otherwise, one additional process would hide the crash loops of all others.
    const canHandOver = process.startedAt <= writtenAt || process.end!.how === 'left'
    if (!canHandOver || (spares.at(-1)?.startedAt ?? -Infinity) <= process.startedAt || at <= writtenAt) {
      return vacancies.add(place)
    }
    const successor = placeOf.get(spares.pop()!)!.pop()!
    place.push(successor)
    placeOf.set(successor, place)
    handedOver.add(process)
  }

  for (const { process, isStart, at } of events) {
    if (isStart) start(process)
    else end(process, at)
  }
  return { places: places.filter((place) => place.length > 0), handedOver }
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
