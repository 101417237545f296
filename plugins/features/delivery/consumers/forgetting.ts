/* Selects the processes that the rosters no longer keep. */
import { isReporting, programOf, wasRefused, type Roster, type Sighting } from './sighting.ts'

/** A crash loop shows after three ends in a place, and the fourth one shows what was usual before. */
const endsPerProcess = 4
const endsMin = 200

/** The last process of a program that can come back stays this much longer, so that a rollout names a daily job. */
const lastProcessMs = 24 * 3_600_000

interface Entry {
  key: string
  owner: string
  program: string
  places: number
  /** Infinity while it runs. */
  endedAt: number
  /** It was running when its node stopped, so it can still return. */
  isMissing: boolean
  /** It is a job, or has not said goodbye. */
  canReturn: boolean
}

/**
 * Each program keeps its newest ends. In a full table, the owner with the most places loses its oldest processes.
 *
 * @param ends the end of each roster, or Infinity
 * @returns also the size of the remaining processes
 */
export function findForgettable (
  processes: ReadonlyMap<string, ReadonlyMap<Roster, Sighting>>, ends: Map<Roster, number>, oldest: number,
  placesMax: number
): { keys: string[], places: number } {
  const keys: string[] = []
  const kept: Entry[] = []
  const ended: Entry[] = []
  const rooms = new Map<string, number>()
  for (const [key, sightings] of processes) {
    const entry = entryOf(key, sightings, ends)
    if (entry.endedAt < Infinity && !entry.isMissing) ended.push(entry)
    else {
      kept.push(entry)
      rooms.set(entry.program, (rooms.get(entry.program) ?? endsMin) + endsPerProcess)
    }
  }
  kept.sort((a, b) => Number(a.endedAt < Infinity) - Number(b.endedAt < Infinity))
  for (const entry of ended.sort((a, b) => b.endedAt - a.endedAt)) {
    const room = rooms.get(entry.program) ?? endsMin
    const extraMs = entry.canReturn && !rooms.has(entry.program) ? lastProcessMs : 0
    rooms.set(entry.program, room - 1)
    if (room > 0 && entry.endedAt + extraMs >= oldest) kept.push(entry)
    else keys.push(entry.key)
  }
  const share = shareOf(kept, placesMax)
  const used = new Map<string, number>()
  let total = 0
  for (const { key, owner, places } of kept) {
    used.set(owner, (used.get(owner) ?? 0) + places)
    if (used.get(owner)! > share) keys.push(key)
    else total += places
  }
  return { keys, places: total }
}

function entryOf (key: string, sightings: ReadonlyMap<Roster, Sighting>, ends: Map<Roster, number>): Entry {
  const all = [...sightings.values()]
  const { owner, report } = all.find((each) => each.report !== undefined) ?? all[0]!
  const canReturn = report !== undefined && (report.job === true || !all.some((each) => each.report?.stopped))
  const program = `${report && programOf(report)} ${report?.job} ${owner}`
  const entry = { key, owner, program, places: 0, endedAt: 0, isMissing: false, canReturn }
  for (const [roster, each] of sightings) {
    const isPresent = isReporting(each) || each.stream === 'open' || wasRefused(roster, each)
    entry.places += each.places
    const endedAt = isPresent ? ends.get(roster)! : Math.max(each.endedAt ?? 0, each.streamAt)
    if (endedAt >= entry.endedAt) Object.assign(entry, { endedAt, isMissing: isPresent })
  }
  return entry
}

/** Returns the largest size for each owner with which all fit. */
function shareOf (entries: Entry[], placesMax: number): number {
  const sizes = new Map<string, number>()
  for (const { owner, places } of entries) sizes.set(owner, (sizes.get(owner) ?? 0) + places)
  let [room, owners] = [placesMax, sizes.size]
  for (const size of [...sizes.values()].sort((a, b) => a - b)) {
    if (size > room / owners) return room / owners
    room -= size
    owners--
  }
  return Infinity
}
