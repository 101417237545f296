import { findForgettable } from './forgetting.ts'
import {
  isReporting, recentRefusalOf, refusedReturnMs, shifted, shiftedRefusal, type Refusal, type Roster, type Sighting,
} from './sighting.ts'

/** The changes of a roster after a version. Nodes exchange these, and store them in a file. */
export interface Delta extends Roster {
  sightings: Sighting[]
}

export interface Deltas {
  /** The clock of the sender. */
  now: number
  deltas: Delta[]
  hasMore: boolean
}

/** The version that a node has of each roster, by its id. */
export type Versions = Record<string, number>

/** The sightings of one process. */
export type Sightings = ReadonlyMap<Roster, Sighting>

/** At most 4 MiB. */
const pagePlaces = 2000

/** Streams that are cut within this time probably have one cause. */
const togetherMs = 5000

/** A process that returns sooner had no trouble, so it excuses no other one. */
const troubleMs = 1000

/** Each process that returns gives those that left with it this much more time, up to the time of its return. */
const turnMs = 100

/** A process, and a run of a node, are known for this time after their end. */
const keepMs = 3_600_000

/** The rosters of all nodes, including those of their earlier runs. They tell a node which processes to expect. */
export class Rosters {
  /** Counts the changes. */
  version = 0
  readonly onForget: Array<(sighting: Sighting) => void> = []
  readonly #rosters = new Map<string, Roster>()
  readonly #processes = new Map<string, Map<Roster, Sighting>>()
  /** The processes that have returned, by the id of a roster, or by a top-level tenant and the period of a cut. */
  readonly #returns = new Map<string, { count: number, lastAt: number }>()
  readonly #placesMax: () => number
  readonly #isMember: (node: string) => boolean
  readonly #now: () => number
  /** At least the size of all sightings. */
  #places = 0

  /** @param isMember selects the nodes whose last roster stays */
  constructor (placesMax: () => number, now: () => number, isMember: (node: string) => boolean = () => true) {
    this.#isMember = isMember
    this.#placesMax = placesMax
    this.#now = now
  }

  get all (): Roster[] {
    return [...this.#rosters.values()]
  }

  get processes (): ReadonlyMap<string, Sightings> {
    return this.#processes
  }

  get versions (): Versions {
    return Object.fromEntries(this.all.map(({ id, version }) => [id, version]))
  }

  get (id: string): Roster | undefined {
    return this.#rosters.get(id)
  }

  add (roster: Roster): Roster {
    this.#rosters.set(roster.id, roster)
    this.version++
    return roster
  }

  sighting (roster: Roster, key: string): Sighting | undefined {
    return this.#processes.get(key)?.get(roster)
  }

  put (roster: Roster, sighting: Sighting): void {
    const sightings = this.#processes.get(sighting.key) ?? new Map<Roster, Sighting>()
    const previous = sightings.get(roster)
    if (previous === undefined) {
      for (const [other, each] of sightings) if (isReporting(each)) this.#countReturn(other.id, sighting.startedAt)
    }
    this.#processes.set(sighting.key, sightings.set(roster, sighting))
    this.version++
    this.#places += previous === undefined ? sighting.places : sighting.places - 1
    if (this.#places > 1.25 * this.#placesMax()) this.prune()
  }

  /** Call this before a sighting gets an open stream. */
  noteReturn (key: string, at: number): void {
    const streams = [...this.#processes.get(key)?.values() ?? []].filter(({ stream }) => stream !== undefined)
    const last = streams.sort((a, b) => a.streamAt - b.streamAt).at(-1)
    if (last?.stream === 'cut' && at > last.streamAt + troubleMs) this.#countReturn(groupOf(last, 0), at)
  }

  /**
   * Returns the time since which a process has had no excuse for its absence.
   *
   * @param lost the run of a node that it has lost, or the sighting of its cut stream
   */
  quietSince (since: number, lost: Roster | Sighting): number {
    const groups = ('id' in lost ? [lost.id] : [-1, 0, 1].map((shift) => groupOf(lost, shift)))
      .flatMap((group) => this.#returns.get(group) ?? [])
    const count = groups.reduce((sum, group) => sum + group.count, 0)
    return Math.max(since, Math.min(since + count * turnMs, Math.max(0, ...groups.map(({ lastAt }) => lastAt))))
  }

  /** Returns the start of the next run of the node of a roster, if there is one. */
  closedAt (roster: Roster): number | undefined {
    let next: number | undefined
    for (const { node, bornAt } of this.#rosters.values()) {
      if (node === roster.node && bornAt > roster.bornAt) next = Math.min(next ?? Infinity, bornAt)
    }
    return next
  }

  /** Returns the refusal that keeps the processes of a roster from returning to its node, also after a restart. */
  refusalOf (roster: Roster): Refusal | undefined {
    const runs = this.all.filter(({ node }) => node === roster.node)
    const refusal = recentRefusalOf(runs.reduce((newest, each) => each.bornAt > newest.bornAt ? each : newest, roster))
    if (refusal === undefined || !this.#isMember(roster.node)) return undefined
    const restartedAt = this.closedAt(roster) ?? Infinity
    return refusal.since < restartedAt + refusedReturnMs ? refusal : undefined
  }

  /** Returns the changes that a node with these versions lacks, or the first of them. */
  deltas (known: Versions): Deltas {
    const isNew = ({ id }: Roster, version: number): boolean => version > (known[id] ?? 0)
    // Otherwise, nodes would return to each other the rosters that they have just forgotten.
    const shared = this.all.filter((roster) => this.#endOf(roster) > this.#now() - keepMs / 2)
    const pending = new Map<Roster, Sighting[]>()
    for (const roster of shared) if (isNew(roster, roster.version)) pending.set(roster, [])
    for (const sightings of pending.size === 0 ? [] : this.#processes.values()) {
      for (const [roster, each] of sightings) if (isNew(roster, each.version)) pending.get(roster)?.push(each)
    }
    let room = pagePlaces
    const deltas = shared.map((roster): Delta => {
      const all = pending.get(roster)?.sort((a, b) => a.version - b.version) ?? []
      const sightings = all.filter(({ places }) => (room -= places) + places > 0)
      if (sightings.length === all.length) return { ...roster, sightings }
      return { ...roster, version: sightings.at(-1)?.version ?? known[roster.id] ?? 0, sightings }
    })
    return { now: this.#now(), deltas, hasMore: room < 0 }
  }

  /** @param offsetMs converts the times of the sender to those of this node */
  merge (deltas: Delta[], offsetMs: number): void {
    for (const { sightings, ...header } of deltas) {
      const bornAt = header.bornAt === 0 ? 0 : header.bornAt + offsetMs
      const roster = this.get(header.id) ?? this.add({ ...header, bornAt, heardAt: -Infinity, version: 0 })
      for (const each of sightings.filter(({ version }) => version > roster.version)) {
        const sighting = shifted(each, offsetMs)
        if (sighting.stream === 'open') this.noteReturn(sighting.key, sighting.streamAt)
        this.put(roster, sighting)
      }
      // Each exchange adds its delay to the time, so only news may move it.
      const isNews = header.version > roster.version || header.beat > roster.beat || roster.heardAt === -Infinity
      if (isNews) roster.heardAt = Math.max(roster.heardAt, header.heardAt + offsetMs)
      if (isNews) roster.refusal = header.refusal && shiftedRefusal(header.refusal, offsetMs)
      roster.beat = Math.max(roster.beat, header.beat)
      roster.version = Math.max(roster.version, header.version)
    }
  }

  /** Forgets what is old, and what exceeds the limits. Each node does this for itself. */
  prune (): void {
    const oldest = this.#now() - keepMs
    const ends = new Map(this.all.map((roster) => [roster, this.#endOf(roster)]))
    for (const [{ id }, endedAt] of ends) if (endedAt < oldest) this.#rosters.delete(id)
    for (const [group, { lastAt }] of this.#returns) if (lastAt < oldest) this.#returns.delete(group)
    for (const [key, sightings] of this.#processes) {
      this.#dropSightingsOfOldRuns(sightings)
      if (sightings.size === 0) this.#processes.delete(key)
    }
    const { keys, places } = findForgettable(this.#processes, ends, oldest, this.#placesMax())
    for (const key of keys) {
      for (const sighting of this.#processes.get(key)!.values()) for (const forget of this.onForget) forget(sighting)
      this.#processes.delete(key)
    }
    this.#places = places
  }

  #dropSightingsOfOldRuns (sightings: Map<Roster, Sighting>): void {
    for (const [roster, { reportedAt }] of sightings) {
      if (this.#rosters.has(roster.id)) continue
      sightings.delete(roster)
      // Otherwise, a process that has left a dead node would be missing with that node again.
      for (const other of sightings.keys()) if (other.heardAt < reportedAt) sightings.delete(other)
    }
  }

  /** Infinity for the last roster of a member, and while the member refuses the processes of an earlier one. */
  #endOf (roster: Roster): number {
    if (this.refusalOf(roster) !== undefined) return Infinity
    return this.closedAt(roster) ?? (this.#isMember(roster.node) ? Infinity : roster.heardAt)
  }

  #countReturn (group: string, at: number): void {
    const { count, lastAt } = this.#returns.get(group) ?? { count: 0, lastAt: at }
    this.#returns.set(group, { count: count + 1, lastAt: Math.max(lastAt, at) })
  }
}

function groupOf ({ tenants, streamAt }: Sighting, shift: number): string {
  return `${tenants[0]} ${Math.floor(streamAt / togetherMs) + shift}`
}
