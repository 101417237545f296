import { Slices } from '../../../../lib/pacing/slices.ts'
import type { Probe } from '../../../../model/consumer.ts'
import { sharePart } from '../../../../model/trial.ts'
import type { End } from '../../../../model/verdict/types.ts'
import type { Progress } from './recorder.ts'
import { missedReportsMax, type Report } from './reports.ts'
import type { PackedServed } from './request-history.ts'
import type { Rosters, Sightings } from './rosters.ts'
import { isReporting, refusedReturnMs, wasRefused, withoutAnonymousPast, type Roster, type Sighting } from './sighting.ts'

/** One process, from the sightings of all nodes. */
export interface Presence extends Pick<Sighting, 'key' | 'startedAt' | 'reportedAt' | 'revoked' | 'recovery' | 'trail'> {
  report: Report
  end: End | undefined
  probe?: Probe | undefined
  /** Only from a node that has just responded. */
  served?: PackedServed | undefined
  /** The run of a node with which the process is missing. */
  missingWith?: Roster
  pick?: string | undefined
  /** The id of the trial on its last stream, and the time since which it has had one. */
  sentTrial?: string | undefined
  trialAt?: number | undefined
  /** The end of its last trial, while it has none. */
  trialEndedAt?: number | undefined
  /** No node has an open stream of it. Unless that stream was cut, only missed reports can show its end. */
  lacksStream?: boolean | undefined
  /** It has announced trials, but has not reported yet. `report` has only its names. */
  isOpening?: true | undefined
}

/** A process that is missing with a run of a node. */
interface Absence {
  missingWith: Roster
  awaitedUntil: number
}

/** The time for a process to open another stream. */
export const graceMs = 8000

/** The time for a process to find another node, or its restarted one. The libraries pause for up to 30 seconds. */
export const returnMs = 35_000

/** A workload is expected for this time without its controller. It may still run with the old values. */
export const missingMs = 15 * 60_000

/** The time for a controller to restart, or for another one to take over. */
const controllerReturnMs = 120_000

/** The time for a process to get from its first copy to its first report. */
export const openingMs = 10_000

/** A report that a process has sent just before its end can arrive this much later. */
const lastReportMs = 2000

/** Combines the rosters with the answers of the nodes that have just responded. */
export class ProcessList {
  readonly #rosters: Rosters
  readonly #now: number
  readonly #responding: ReadonlySet<Roster>
  /** For each roster that has not responded, the time since which its processes cannot be connected to it. */
  readonly #closedAt = new Map<Roster, number | undefined>()
  /** The newest report of each process. */
  readonly #progress = new Map<string, Progress>()

  constructor (rosters: Rosters, responding: ReadonlySet<Roster>, isMember: (node: string) => boolean, now: number) {
    this.#rosters = rosters
    this.#responding = responding
    this.#now = now
    for (const roster of rosters.all.filter((each) => !responding.has(each))) {
      this.#closedAt.set(roster, rosters.closedAt(roster) ?? (isMember(roster.node) ? undefined : roster.heardAt))
    }
  }

  /** @param offsetMs converts the times of the sender to those of this node */
  addProgress (list: Progress[], offsetMs: number): void {
    for (const [key, time, ...facts] of list) {
      const at = time + offsetMs
      if (at >= (this.#progress.get(key)?.[1] ?? 0)) this.#progress.set(key, [key, at, ...facts])
    }
  }

  /** Returns true if the node of a roster has restarted or was removed. */
  isClosed (roster: Roster): boolean {
    return this.#closedAt.get(roster) !== undefined
  }

  /** Returns the processes that have ever reported for the selected tenants, and optionally those that are opening. */
  async list (includes: (tenants: number[]) => boolean, withOpening = false): Promise<Presence[]> {
    const slices = new Slices()
    const found: Presence[] = []
    for (const [key, sightings] of this.#select(includes)) {
      if (slices.isOver) await slices.next()
      const presence = this.#presenceOf(key, sightings) ?? (withOpening ? this.#openingOf(key, sightings) : null)
      if (presence !== null) found.push(withTrial(presence, sightings, this.#responding))
    }
    const presences = withoutAnonymousPast(withoutEarlierTokens(found), ({ report }) => report)
    for (const each of presences.filter(hasLostController)) each.end = this.#controllerAbsence(each.end!)
    return presences
  }

  /**
   * Returns the processes that are missing with a node.
   *
   * @param isAnswered returns false for a report that has arrived after the answer of its node. Its process then counts
   * as missing, because a list of the answers would lack it.
   */
  missing (includes: (tenants: number[]) => boolean, isAnswered = (_report: Report): boolean => true): Absence[] {
    if (this.#closedAt.size === 0) return []
    return this.#select(includes).flatMap(([key, sightings]): Absence[] => {
      let left: Roster | undefined
      const present: Report[] = []
      for (const [roster, each] of sightings) {
        if (!isReporting(each)) continue
        if (this.#responding.has(roster)) present.push(each.report!)
        else left = roster
      }
      if (left === undefined || present.some(isAnswered)) return []
      if (present.length > 0) return [{ missingWith: left, awaitedUntil: this.#now + 1000 }]
      const { end, missingWith } = this.#presenceOf(key, sightings) ?? {}
      return end?.how === 'missing' ? [{ missingWith: missingWith!, awaitedUntil: end.awaitedUntil }] : []
    })
  }

  #select (includes: (tenants: number[]) => boolean): Array<[string, Sightings]> {
    const selected: Array<[string, Sightings]> = []
    for (const entry of this.#rosters.processes) {
      if (includes(entry[1].values().next().value!.tenants)) selected.push(entry)
    }
    return selected
  }

  /** Returns the end of a process whose last stream was cut, unless it has reported since. */
  cutOf (key: string, reportedAt: number): End | undefined {
    let last: Sighting | undefined
    let openAt = 0
    for (const [roster, each] of this.#rosters.processes.get(key) ?? []) {
      if (each.stream === 'open') openAt = Math.max(openAt, this.#responding.has(roster) ? Infinity : roster.heardAt)
      else if (each.stream !== undefined && each.streamAt >= (last?.streamAt ?? 0)) last = each
    }
    if (last?.stream !== 'cut' || openAt > last.streamAt || reportedAt > last.streamAt + lastReportMs) return undefined
    const quietSince = this.#rosters.quietSince(last.streamAt, last)
    return { how: 'lost', at: last.streamAt, quietSince, awaitedUntil: quietSince + graceMs }
  }

  #presenceOf (key: string, sightings: Sightings): Presence | null {
    let newest: Sighting | undefined
    let startedAt = Infinity
    let isRunning = false
    let orphaned: Roster | undefined
    for (const [roster, each] of sightings) {
      startedAt = Math.min(startedAt, each.startedAt)
      if (each.report === undefined) continue
      if (each.reportedAt >= (newest?.reportedAt ?? -Infinity)) newest = each
      if (!isReporting(each)) continue
      if (this.#responding.has(roster)) isRunning = true
      else if (roster.heardAt > (orphaned?.heardAt ?? -Infinity)) orphaned = roster
    }
    if (newest === undefined) return null
    const { revoked, recovery } = newest
    const progress = this.#progress.get(key)
    const isFresh = progress !== undefined && (isReporting(newest) || progress[1] > newest.reportedAt)
    const stored: Progress = [key, newest.reportedAt, newest.report!.revision, newest.trail ?? []]
    const [, reportedAt, revision, trail, served] = isFresh ? progress : stored
    const report = Object.assign({}, newest.report!, { revision }, firstRejectionOf(sightings, revision))
    const presence: Presence = { key, startedAt, reportedAt, report, trail, served, recovery, end: undefined }
    presence.probe = probeOf(newest, sightings)
    if (report.stopped && !isFresh) Object.assign(presence, reportedEndOf(report, newest.endedAt!))
    else if (revoked && !isFresh) Object.assign(presence, { revoked, end: endAt('lost', newest.endedAt!) })
    else presence.end = this.cutOf(key, reportedAt)
    if (presence.end !== undefined || isRunning) return presence
    // A node that has seen the process later than the missing one knows better.
    if (orphaned !== undefined && (isReporting(newest) || orphaned.heardAt > newest.reportedAt)) {
      return Object.assign(presence, { end: this.#absenceWith(orphaned), missingWith: orphaned })
    }
    const [refusing] = [...sightings].find(([roster, each]) => each === newest && wasRefused(roster, each)) ?? []
    if (refusing !== undefined) {
      return Object.assign(presence, { end: this.#absenceWith(refusing, newest.endedAt), missingWith: refusing })
    }
    const awaitedUntil = newest.endedAt! + (missedReportsMax - 1) * report.intervalSeconds * 1000
    return Object.assign(presence, { end: { ...endAt('lost', newest.endedAt!), awaitedUntil } })
  }

  #openingOf (key: string, sightings: Sightings): Presence | null {
    const all = [...sightings.values()]
    const report = all.find(({ announced }) => announced !== undefined)?.announced
    if (report === undefined) return null
    const startedAt = Math.min(...all.map((each) => each.startedAt))
    const seenAt = Math.max(startedAt, ...[...sightings].map(([{ heardAt }, each]) => each.stream === 'open' ? heardAt : each.streamAt))
    const end = this.cutOf(key, 0) ?? (this.#now > seenAt + openingMs ? endAt('lost', seenAt) : undefined)
    return { key, startedAt, reportedAt: startedAt, report, end, isOpening: true }
  }

  /** The instances run without their controller, so its silence says nothing about them. */
  #controllerAbsence ({ how: ownHow, at, quietSince, awaitedUntil }: End): End {
    const how = ownHow === 'missing' || this.#now < quietSince + missingMs ? 'missing' : 'lost'
    return { how, at, quietSince, awaitedUntil: Math.max(awaitedUntil, quietSince + controllerReturnMs) }
  }

  /** A process stays missing until it has had the chance to return to its node, or until that node is removed. */
  #absenceWith (roster: Roster, at = roster.heardAt): End {
    const closedAt = this.#closedAt.get(roster)
    const refusal = this.#rosters.refusalOf(roster)
    const quietSince = this.#rosters.quietSince(Math.max(at, closedAt ?? 0, refusal?.until ?? 0), roster)
    const awaitedUntil = quietSince + (refusal?.until === undefined ? returnMs : refusedReturnMs)
    const isMissing = closedAt === undefined || refusal !== undefined || this.#now < awaitedUntil
    return { how: isMissing ? 'missing' : 'lost', at, quietSince, awaitedUntil }
  }
}

function hasLostController ({ report: { workload, spare, stopped }, end, revoked }: Presence): boolean {
  return (workload === true || spare === true) && end !== undefined && !stopped && !revoked
}

function endAt (how: End['how'], at: number): End {
  return { how, at, quietSince: at, awaitedUntil: at }
}

/** A crash rejects nothing, so its reason moves from the report to the end. */
function reportedEndOf (report: Report, at: number): Pick<Presence, 'report' | 'end'> {
  if (!report.failed) return { report, end: { ...endAt('left', at), by: report.endedBy } }
  if (report.endedBy !== 'program' || report.job) return { report, end: endAt('failed', at) }
  const { rejected, firstRejected, ...rest } = report
  const { revision, reason, trial } = rejected!
  return { report: { ...rest, revision, ...trial !== undefined && { trial } }, end: { ...endAt('lost', at), reason } }
}

function withTrial (presence: Presence, sightings: Sightings, responding: ReadonlySet<Roster>): Presence {
  const last = lastStreamOf(sightings, responding)
  presence.pick = last?.pick
  presence.sentTrial = last?.trial
  presence.lacksStream = ![...sightings.values()].some(({ stream }) => stream === 'open')
  if (last?.trial === undefined) return Object.assign(presence, { trialAt: undefined, trialEndedAt: last?.trialAt })
  // A node that the process has left keeps the trial of that time.
  const same = [...sightings.values()].filter(({ trial }) => sharePart(trial, last.trial))
  return Object.assign(presence, { trialAt: Math.min(...same.map(({ trialAt }) => trialAt!)) })
}

/** Returns the sighting of the stream that brings the trials. A refused or abandoned move is newer than this stream. */
function lastStreamOf (sightings: Sightings, responding: ReadonlySet<Roster>): Sighting | undefined {
  // The end of an earlier stream can be noticed after the start of the next one.
  const orderOf = ([{ heardAt }, { stream, streamAt }]: [Roster, Sighting]): number => (
    stream === 'open' ? Math.max(streamAt + graceMs, heardAt) : stream === undefined ? 0 : streamAt)
  const all = [...sightings].filter(([, { pick }]) => pick !== undefined)
  const open = all.filter(([roster, { stream }]) => stream === 'open' && responding.has(roster))
  if (open.length > 0) return open.sort((a, b) => b[1].streamAt - a[1].streamAt)[0]![1]
  return all.sort((a, b) => orderOf(b) - orderOf(a))[0]?.[1]
}

/** A process that moves to another node keeps the start of its rejection. */
function firstRejectionOf (sightings: Sightings, revision: number): Pick<Report, 'firstRejected'> | null {
  if (sightings.size === 1) return null
  const firsts = [...sightings.values()]
    .flatMap(({ report }) => report?.revision === revision ? report.firstRejected ?? [] : [])
  return firsts.length === 0 ? null : { firstRejected: Math.min(...firsts) }
}

/** A process that moves to another node while it is unready keeps the start of this time. */
function probeOf ({ report }: Sighting, sightings: Sightings): Probe | undefined {
  if (report!.readiness === undefined) return undefined
  const all = [...sightings.values()]
  const lastOf = (times: Array<number | undefined>): number => Math.max(...times.map((time) => time ?? -Infinity))
  const others = all.filter((each) => each.report !== undefined && each.report.readiness?.state !== 'unready')
  const recoveredAt = lastOf(all.map((each) => each.recoveredAt))
  const wellAt = Math.max(recoveredAt, lastOf(others.map((each) => each.reportedAt)))
  const starts = all.flatMap(({ unreadyAt }) => unreadyAt ?? [])
  const lasting = starts.filter((start) => start >= wellAt)
  const isUnready = report!.readiness.state === 'unready' && lasting.length > 0
  const unreadyAt = isUnready ? Math.min(...lasting) : lastOf(starts)
  const readyAt = lastOf(all.map((each) => each.readyAt))
  const probe: Probe = { ...report!.readiness, unreadyAt, recoveredAt, readyAt }
  if (report!.workload === true) probe.relapsedAt = lastOf(all.map((each) => each.relapsedAt))
  return probe
}

/** A new identity does not make a new process. */
function withoutEarlierTokens (all: Presence[]): Presence[] {
  const identities = new Set(all.map(({ report }) => report.identity))
  if (identities.size === 1 || !all.some(({ end }) => end?.how === 'lost')) return all
  const runOf = ({ report: { streamKey, tenants, name, instance, spare } }: Presence): string => (
    JSON.stringify([streamKey?.split(' ', 2)[1], tenants.at(-1), name, spare ?? instance]))
  const newest = new Map<string, Presence>()
  return all.sort((a, b) => b.reportedAt - a.reportedAt).filter((presence) => {
    const run = runOf(presence)
    const later = newest.get(run)
    if (later === undefined) newest.set(run, presence)
    if (later === undefined || presence.end?.how !== 'lost') return true
    later.startedAt = Math.min(later.startedAt, presence.startedAt)
    return false
  })
}
