import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import { processKey } from '../../../plugins/features/delivery/consumers/sighting.ts'
import type { State } from '../weather/cluster.ts'
import { Link } from '../weather/link.ts'
import type { Program } from './site.ts'

export const harms = ['unready', 'cut off', 'dropped', 'leaves', 'dies', 'crashes'] as const

/** `cut off` and `dropped` also take the link to the cluster. Only after `crashes` does a successor start. */
export type Harm = typeof harms[number]

const readyTimeoutMs = 120_000
const leaseMs = 10_000

/** One process with a probe, which follows docs/internals/trial-protocol.md, and notes what has really happened. */
export class Host {
  readonly link: Link
  hasChange = false
  hasEnded = false
  /** Replaces the harm of its program. */
  harm: Program['harm']
  /** Its probe fails with any values. */
  isBroken = false
  readonly #program: Program
  readonly #report: Report
  #state: State | undefined
  /** The trial that it has left by itself. */
  #left: string | undefined
  #appliedAt = 0
  #connectedAt = 0
  #hasPassed = false
  #isCutByChange = false

  constructor (program: Program) {
    const { site: { cluster, random, rollouts }, name, tenant, isJob, identity } = program
    const instance = `${name}-${program.all.length}`
    const tenants = rollouts.pathOf(tenant)
    const streamKey = processKey(tenants.at(-1)!, identity ?? null, instance)
    this.#program = program
    this.#report = { name, instance, tenants, streamKey, inherit: true, revision: 0, intervalSeconds: 5 }
    if (identity !== undefined) this.#report.identity = identity
    Object.assign(this.#report, isJob ? { job: true } : { readiness: { state: 'starting' } })
    this.link = new Link(cluster, random, {
      report: this.#report, isActive: () => !this.hasEnded, take: (state) => this.#take(state),
    })
    this.link.after(random.below(1000), () => this.#tick())
  }

  /** The id of the trial that it has been given. */
  get trial (): string | undefined {
    return this.#state?.trial
  }

  /** The time since it has got its present values. */
  get ageMs (): number {
    return this.#program.site.now - this.#appliedAt
  }

  get isReady (): boolean {
    return !this.hasEnded && this.#hasPassed && this.#report.readiness?.state === 'ready'
  }

  stop (): void {
    this.#end({ stopped: true, endedBy: 'request' })
  }

  kill (): void {
    this.#end(null)
  }

  #end (last: Partial<Report> | null): void {
    if (this.hasEnded) return
    if (last !== null) this.link.send(last)
    this.hasEnded = true
    this.link.close()
  }

  #take (state: State): boolean {
    const isFirst = this.#state === undefined
    this.#state = state
    if (state.trial !== this.#left) {
      this.#left = undefined
      delete this.#report.rejected
    }
    const hasChange = state.hasChange && this.#left === undefined
    if (hasChange && !this.hasChange) this.#program.noteExposure(this, isFirst)
    if (isFirst || hasChange !== this.hasChange) this.#apply(hasChange)
    return true
  }

  #apply (hasChange: boolean): void {
    this.hasChange = hasChange
    this.#appliedAt = this.#program.site.now
    this.#hasPassed = false
    if (this.#report.readiness) this.#report.readiness = { state: 'starting' }
  }

  #tick (): void {
    this.link.after(1000, () => this.#tick())
    if (this.#state === undefined) return
    const { site: { now }, startMs, repairable } = this.#program
    const ageMs = now - this.#appliedAt
    const { kind, afterMs = Infinity } = this.harm ?? this.#program.harm ?? {}
    const harmOfChange = ageMs >= afterMs ? kind : undefined
    const harm = this.hasChange ? harmOfChange : repairable
    this.#suffer(harm)
    if (this.hasEnded) return
    this.#probe(ageMs >= startMs && harm === undefined && !this.isBroken, ageMs)
    this.#checkLease()
    const requests = this.#program.serve?.(this)
    if (requests === undefined) delete this.#report.requests
    else this.#report.requests = requests
  }

  #suffer (harm: Harm | undefined): void {
    const isCut = harm === 'cut off' || harm === 'dropped'
    if (isCut) this.link.cut(harm === 'dropped')
    else if (this.#isCutByChange) this.link.restore()
    this.#isCutByChange = isCut
    if (harm === 'leaves') this.#end({ stopped: true })
    if (harm === 'dies') this.kill()
    if (harm !== 'crashes') return
    const { revision, trial } = this.#state!
    const rejected = { revision, reason: 'exit code 1', ...trial !== undefined && { trial } }
    this.#end({ stopped: true, failed: true, endedBy: 'program', rejected })
    this.#program.site.cluster.clock.after(10_000, () => { this.#program.add().harm = this.harm })
  }

  #probe (passes: boolean, ageMs: number): void {
    const report = this.#report
    const before = this.#news()
    const { revision, trial } = this.#state!
    const failed = this.#hasPassed || ageMs > readyTimeoutMs ? 'unready' : 'starting'
    if (report.readiness) report.readiness = { state: passes ? 'ready' : failed }
    if (passes) {
      this.#hasPassed = true
      Object.assign(report, { revision, trial: this.hasChange ? trial : undefined })
      if (this.hasChange && trial !== undefined) this.#program.triedSeconds++
      if (this.#left !== undefined) report.rejected = { revision, reason: 'cut off', trial: this.#left, cutOff: true }
    }
    if (this.#news() !== before) this.link.send()
  }

  /** A change of this text needs a report. */
  #news (): string {
    const { readiness, revision, trial, rejected } = this.#report
    return `${readiness?.state} ${revision} ${trial} ${rejected?.revision}`
  }

  #checkLease (): void {
    const { now } = this.#program.site
    const { trial } = this.#state!
    if (this.link.isConnected) this.#connectedAt = now
    const isIsolated = this.#report.readiness?.state === 'unready' && now > this.#connectedAt + leaseMs
    if (!isIsolated || !this.hasChange || trial === undefined) return
    this.#left = trial
    this.#apply(false)
  }
}
