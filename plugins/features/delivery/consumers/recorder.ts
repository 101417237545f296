import { sharePart } from '../../../../model/trial.ts'
import { Tally } from '../../../../storage/rows/tally.ts'
import { missedReportsMax, placesOf, withFirstRejected, type Report } from './reports.ts'
import { RequestHistory, type PackedServed } from './request-history.ts'
import type { Rosters } from './rosters.ts'
import { isReporting, processKeyOf, recentRefusalOf, type Roster, type Sighting } from './sighting.ts'

/** The key of a running process, the time of its last report, its revision, some earlier ones, and its requests. */
export type Progress = [key: string, reportedAt: number, revision: number, trail: number[], served?: PackedServed]

const trailMax = 4

/** A longer time between two sweeps shows that the node stood still, so that no report could arrive. */
const stallMs = 5000

/** Writes the roster of one run of a node. */
export class Recorder {
  readonly roster: Roster
  readonly #rosters: Rosters
  readonly #now: () => number
  /** For each process that reports, a function that returns true while its credentials can read the tenant. */
  readonly #reporting = new Map<Sighting, () => boolean>()
  readonly #reportingByOwner = new Tally()
  /** New counters are no news, so they are not part of the roster. */
  readonly #requests = new WeakMap<Sighting, RequestHistory>()
  /** The number of open streams of each process. The limit for streams bounds this map. */
  readonly #streams = new Map<string, number>()
  #awakeSince = 0
  /** No process is silent before this time. */
  #quietUntil = Infinity

  constructor (rosters: Rosters, roster: Pick<Roster, 'id' | 'node' | 'bornAt' | 'lacksPast'>, now: () => number) {
    this.#rosters = rosters
    this.#now = now
    rosters.onForget.push((sighting) => this.#setReporting(sighting, null))
    this.roster = rosters.add({ ...roster, heardAt: now(), version: 0, beat: 0 })
  }

  /** Returns false for a new process of an owner that already has this many running ones. */
  hasRoom (report: Report, owner: string, max: number): boolean {
    return this.#reportingByOwner.useOf(owner).held < max ||
      this.#rosters.sighting(this.roster, processKeyOf(report)) !== undefined
  }

  /** @param isAuthorized returns true while the credentials of the report can read the tenant */
  report (report: Report, owner: string, isAuthorized: () => boolean, at = this.#now()): void {
    const sighting = this.#sightingOf(processKeyOf(report), report.tenants, owner, at)
    if (at < sighting.reportedAt) return
    if (sighting.report?.stopped && !report.stopped && report.streamKey === undefined) this.#startNextRun(sighting, at)
    const { report: previous, trail = [] } = sighting
    const isNews = !isReporting(sighting) || report.stopped === true || !isSameApartFromRevision(report, previous!) ||
      (sighting.stream === 'cut' && sighting.reportedAt <= sighting.streamAt)
    if (previous?.firstRejected !== undefined && report.rejected === undefined) {
      sighting.recovery = [previous.firstRejected, report.revision]
    }
    if (previous !== undefined && previous.revision !== report.revision) {
      sighting.trail = [...trail.slice(1 - trailMax), previous.revision]
    }
    noteReadiness(sighting, report.workload === true ? this.#newestOf(sighting) : sighting, report, at)
    this.#countRequests(sighting, report, at)
    sighting.report = withFirstRejected(report, previous)
    sighting.reportedAt = at
    sighting.endedAt = report.stopped ? at : undefined
    sighting.revoked = undefined
    sighting.announced &&= undefined
    this.#quietUntil = Math.min(this.#quietUntil, at + missedReportsMax * report.intervalSeconds * 1000)
    this.#setReporting(sighting, report.stopped ? null : isAuthorized)
    if (!isNews) return
    sighting.places = placesOf(report)
    this.#publish(sighting)
  }

  /**
   * Notes that a process accepts trials. Returns true if it is new.
   *
   * @param announced has the names of the process, and its `streamKey`
   */
  announce (announced: Report, owner: string, pick: string): boolean {
    const key = announced.streamKey!
    const isNew = ![...this.#rosters.processes.get(key)?.values() ?? []].some(({ report }) => report !== undefined)
    const sighting = this.#sightingOf(key, announced.tenants, owner, this.#now())
    sighting.streamAt ||= this.#now()
    if (sighting.pick !== pick) this.#publish(Object.assign(sighting, { pick }, isNew && { announced }))
    return isNew
  }

  /** Returns undefined unless a node has seen the process announce trials. */
  pickOf (report: Report): string | undefined {
    const sightings = [...this.#rosters.processes.get(processKeyOf(report))?.values() ?? []]
    return sightings.find(({ pick }) => pick !== undefined)?.pick
  }

  /** Notes the trial that a stream of a process has, if any. */
  setTrial (key: string, trial: string | undefined): void {
    const sighting = this.#rosters.sighting(this.roster, key)
    if (sighting === undefined || sighting.trial === trial) return
    if (!sharePart(trial, sighting.trial)) sighting.trialAt = this.#now()
    sighting.trial = trial
    this.#publish(sighting)
  }

  /** @returns the function to call at the end. `isCut` is false if a healthy consumer can need long to return. */
  openStream (key: string, tenants: number[], owner: string): (isCut: boolean) => void {
    const count = (change: number, isCut = false): void => {
      const open = (this.#streams.get(key) ?? 0) + change
      if (open === 0) this.#streams.delete(key)
      else this.#streams.set(key, open)
      this.setStream(key, tenants, owner, open > 0 ? 'open' : isCut ? 'cut' : 'closed', this.#now())
    }
    count(1)
    return (isCut) => count(-1, isCut)
  }

  hasStream (key: string): boolean {
    return this.#streams.has(key)
  }

  setStream (key: string, tenants: number[], owner: string, stream: NonNullable<Sighting['stream']>, at: number): void {
    const sighting = this.#sightingOf(key, tenants, owner, at)
    if (sighting.stream === stream) return
    if (stream === 'open') this.#rosters.noteReturn(key, at)
    sighting.stream = stream
    sighting.streamAt = at
    this.#publish(sighting)
  }

  /** Notes whether the node refuses readers. They cannot report meanwhile, unless they reach another node. */
  setRefusing (isRefusing: boolean): void {
    const last = recentRefusalOf(this.roster)
    const wasRefusing = last !== undefined && last.until === undefined
    if (isRefusing === wasRefusing) return
    this.roster.refusal = { since: last?.since ?? this.#now(), until: isRefusing ? undefined : this.#now() }
    this.#rosters.version++
  }

  /**
   * Ends the processes that have missed too many reports. Call this about once a second.
   *
   * @param tenant id of the tenant whose reports are up to date, with its descendants. 0 selects all tenants.
   */
  sweep (tenant = 0): void {
    const now = this.#now()
    if (now - this.roster.heardAt > stallMs) this.#awakeSince = now
    this.roster.heardAt = now
    this.roster.beat++
    if (now <= this.#quietUntil) return
    this.#quietUntil = Infinity
    for (const sighting of this.#reporting.keys()) {
      const intervalMs = sighting.report!.intervalSeconds * 1000
      const heardAt = Math.max(sighting.reportedAt, this.#awakeSince)
      const silentAt = heardAt + missedReportsMax * intervalMs
      const isSelected = tenant === 0 || sighting.tenants.includes(tenant)
      if (now > silentAt && isSelected) this.#end(sighting, heardAt + intervalMs)
      else this.#quietUntil = Math.min(this.#quietUntil, silentAt)
    }
  }

  /**
   * Lists the processes that report, and ends those that have lost their access.
   *
   * @param tenant id of a tenant, which includes its descendants. 0 selects all tenants.
   */
  progress (tenant: number): Progress[] {
    const found: Progress[] = []
    for (const [sighting, isAuthorized] of this.#reporting) {
      const { key, tenants, reportedAt, report, trail } = sighting
      if (tenant !== 0 && !tenants.includes(tenant)) continue
      const progress: Progress = [key, Math.round(reportedAt), report!.revision, trail ?? []]
      const history = this.#requests.get(sighting)
      if (history !== undefined) progress.push(history.pack())
      if (isAuthorized()) found.push(progress)
      else this.#end(Object.assign(sighting, { revoked: true }), reportedAt)
    }
    return found
  }

  #countRequests (sighting: Sighting, { requests, trial }: Report, at: number): void {
    if (requests !== undefined && !this.#requests.has(sighting)) this.#requests.set(sighting, new RequestHistory())
    const hasTrial = (trial ?? sighting.trial) !== undefined
    if (this.#requests.get(sighting)?.add(requests, at, hasTrial) === false) this.#requests.delete(sighting)
  }

  /** A consumer without an id has returned after its goodbye. The earlier run gets a key of its own. */
  #startNextRun (sighting: Sighting, at: number): void {
    this.#publish({ ...sighting, key: `${sighting.key} ${this.roster.id} ${sighting.version}` })
    Object.assign(sighting, { startedAt: at, report: undefined, recovery: undefined, trail: [] })
  }

  /** Returns the sighting of any node that has the last report of a process. */
  #newestOf (own: Sighting): Sighting {
    const all = [...this.#rosters.processes.get(own.key)?.values() ?? []]
    return all.reduce((newest, each) => each.report && each.reportedAt > newest.reportedAt ? each : newest, own)
  }

  #setReporting (sighting: Sighting, isAuthorized: (() => boolean) | null): void {
    const before = this.#reporting.size
    if (isAuthorized === null) this.#reporting.delete(sighting)
    else this.#reporting.set(sighting, isAuthorized)
    if (this.#reporting.size !== before) this.#reportingByOwner.add(sighting.owner, this.#reporting.size - before)
  }

  #end (sighting: Sighting, at: number): void {
    sighting.endedAt = at
    this.#setReporting(sighting, null)
    this.#publish(sighting)
  }

  #sightingOf (key: string, tenants: number[], owner: string, at: number): Sighting {
    return this.#rosters.sighting(this.roster, key) ??
      { key, owner, tenants, version: 0, places: 1, startedAt: at, reportedAt: 0, streamAt: 0, endedAt: undefined }
  }

  #publish (sighting: Sighting): void {
    sighting.version = ++this.roster.version
    this.#rosters.put(this.roster, sighting)
  }
}

/**
 * Call this before the sighting gets the report.
 *
 * @param last the sighting whose times it continues. A workload can change its state and its node at once.
 */
function noteReadiness (sighting: Sighting, last: Sighting, { readiness, workload }: Report, at: number): void {
  if (last !== sighting) {
    const { unreadyAt, recoveredAt, readyAt, relapsedAt } = last
    Object.assign(sighting, { unreadyAt, recoveredAt, readyAt, relapsedAt })
  }
  const before = last.report?.readiness?.state
  const state = readiness?.state
  if (state === before) return
  const { unreadyAt = -Infinity, readyAt = -Infinity } = sighting
  if (state === 'unready' && unreadyAt <= readyAt) sighting.unreadyAt = at
  else if (state === 'unready' && workload === true) sighting.relapsedAt = at
  if (before === 'unready') sighting.recoveredAt = at
  // A first report can come from a process that was ready at another node.
  if (state === 'ready' && before !== undefined) sighting.readyAt = at
}

function isSameApartFromRevision (a: Report, b: Report): boolean {
  if (a.rejected !== undefined || b.rejected !== undefined) {
    if (a.revision !== b.revision || a.rejected?.revision !== b.rejected?.revision) return false
  }
  if (a.job !== b.job || a.workload !== b.workload || a.spare !== b.spare) return false
  if (a.readiness?.state !== b.readiness?.state || a.readiness?.blocked !== b.readiness?.blocked) return false
  if (a.readiness?.reason !== b.readiness?.reason || a.rejected?.reason !== b.rejected?.reason) return false
  if (a.keepsSealed?.join('/') !== b.keepsSealed?.join('/')) return false
  return a.trial === b.trial && a.rejected?.trial === b.rejected?.trial && a.name === b.name &&
    a.instance === b.instance && a.inherit === b.inherit && a.collections?.join('/') === b.collections?.join('/')
}
