/* A program for which a controller reports. The instances keep their state while the controller is away. */
import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import type { Random } from '../../support/random.ts'
import type { Cluster, Feed, State } from './cluster.ts'
import { Link } from './link.ts'

type Role = 'workload' | 'spare'
type Status = Pick<Report, 'readiness' | 'rejected'>

export interface WorkloadStyle {
  name: string
  hasSpare: boolean
  /** The time that the spare needs to start, and the workload to replace its instances. */
  startMs: number
  updateMs: number
  /** The instances fail with the change. */
  isHarmed: boolean
  /** The default is the tenant of the feed. */
  source?: Feed['source']
  /** Returns the number of failures among the ten requests of a second. Absent without counters. */
  failuresOf?: ((role: Role, hasChange: boolean) => number) | undefined
}

const ready: Status = { readiness: { state: 'ready' } }
const starting: Status = { readiness: { state: 'starting', reason: 'an update' } }
const unready: Status = { readiness: { state: 'unready', reason: 'exit code 1' } }
const blocked: Status = { readiness: { state: 'starting', reason: 'no quota', blocked: true } }

export class Workload {
  readonly style: WorkloadStyle
  /** The spare cannot run. */
  isBlocked = false
  /** The instances fail with any values. */
  isBroken = false
  /** The trials that the spare has had. */
  readonly trials = new Set<string>()
  /** The instances have got the change at some time. */
  wasChanged = false
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #links = new Map<Role, Link>()
  #update = { hasChange: false, endsAt: 0 }
  #spare: { trial?: string | undefined, readyAt: number } = { readyAt: 0 }

  constructor (cluster: Cluster, random: Random, style: WorkloadStyle) {
    this.style = style
    this.#cluster = cluster
    this.#random = random
    this.connect()
  }

  /** Starts the consumers of the controller, with the same ids as before. */
  connect (spareDelayMs = 0): void {
    this.#open('workload')
    if (this.style.hasSpare) this.#cluster.clock.after(spareDelayMs, () => this.#open('spare'))
  }

  /** Ends the consumers without a word. */
  kill (): void {
    for (const link of this.#links.values()) link.close()
    this.#links.clear()
  }

  leave (roles: Role[] = ['workload', 'spare']): void {
    for (const role of roles) {
      this.#links.get(role)?.send({ stopped: true, endedBy: 'request' })
      this.#links.get(role)?.close()
      this.#links.delete(role)
    }
  }

  #open (role: Role): void {
    const { name } = this.style
    const report: Report = {
      ...this.style.source ?? this.#cluster.feed.source,
      ...starting,
      [role]: true,
      name,
      instance: `${name}-${role}`,
      streamKey: `1 ${name}-${role} `,
      revision: 0,
      intervalSeconds: 5,
    }
    let state: State | undefined
    const link: Link = new Link(this.#cluster, this.#random, {
      report,
      isActive: () => this.#links.get(role) === link,
      take: (next) => {
        const isFirst = state === undefined
        state = next
        return isFirst
      },
    })
    const look = (): void => {
      link.after(1000, look)
      if (state === undefined) return
      const before = JSON.stringify(report)
      const { readiness, rejected } = role === 'spare' ? this.#statusOfSpare(state) : this.#statusOfInstances(state)
      Object.assign(report, { readiness, rejected })
      if (readiness === ready.readiness) Object.assign(report, { revision: state.revision, trial: state.trial })
      if (JSON.stringify(report) !== before) link.send()
      this.#count(report, role, state)
    }
    this.#links.set(role, link)
    link.after(1000, look)
  }

  #count (report: Report, role: Role, { trial, hasChange }: State): void {
    const { total, failed } = report.requests ?? { total: 0, failed: 0 }
    const failures = role === 'spare' && trial === undefined ? undefined : this.style.failuresOf?.(role, hasChange)
    if (failures === undefined) delete report.requests
    else report.requests = { total: total + 10, failed: failed + failures, refused: 0, slow: 0 }
  }

  #statusOfInstances ({ hasChange }: State): Status {
    const now = this.#cluster.clock.now()
    if (hasChange !== this.#update.hasChange) this.#update = { hasChange, endsAt: now + this.style.updateMs }
    this.wasChanged ||= hasChange
    if (now < this.#update.endsAt) return starting
    return this.isBroken || (hasChange && this.style.isHarmed) ? unready : ready
  }

  #statusOfSpare ({ revision, trial }: State): Status {
    const now = this.#cluster.clock.now()
    if (trial !== this.#spare.trial) this.#spare = { trial, readyAt: now + this.style.startMs }
    if (trial === undefined) return ready
    this.trials.add(trial)
    if (this.isBlocked) return blocked
    if (now < this.#spare.readyAt) return starting
    return this.style.isHarmed ? { ...starting, rejected: { revision, reason: 'exit code 1', trial } } : ready
  }
}
