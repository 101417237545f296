/* Programs with a readiness probe, under `run` or with a library. */
import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import { processKey } from '../../../plugins/features/delivery/consumers/sighting.ts'
import type { Random } from '../../support/random.ts'
import type { Cluster, State } from './cluster.ts'
import { Link } from './link.ts'

export const probeHarms = ['never ready', 'unready later', 'unready at times'] as const
export const crashHarms = ['crashes at its start', 'crashes later'] as const

export type ServiceHarm = typeof probeHarms[number] | typeof crashHarms[number]

export interface ServiceStyle {
  name: string
  size: number
  /** `run` restarts the program for a change, and reports its ends. A library applies a change in place. */
  isUnderRun: boolean
  /** The usual time from the start of the program to its readiness. */
  startMs: number
  /** The first pause of the supervisor, which doubles it after each crash. */
  restartMs: number
  /** Without its database, the program crashes. Otherwise, it is only unready. */
  needsDatabase: boolean
}

const readyTimeoutMs = 120_000
const weekMs = 7 * 86_400_000

/** The instances of one program, under a supervisor. */
export class Service {
  readonly cluster: Cluster
  readonly random: Random
  readonly style: ServiceStyle
  readonly instances = new Set<Instance>()
  harm: { kind: ServiceHarm, afterMs: number } | undefined
  isDatabaseUp = true
  /** The most instances that were down together because of the change, or of a restart for it. */
  downMax = 0
  started = 0
  /** It was scaled to zero while an instance had no connection for its goodbye. */
  hasLeftSilently = false
  /** The crashes with the change whose successors do not serve yet. */
  #emptied = 0
  #isScaledToZero = false

  constructor (cluster: Cluster, random: Random, style: ServiceStyle) {
    this.cluster = cluster
    this.random = random
    this.style = style
    for (let count = 0; count < style.size; count++) this.add(random.below(20_000))
  }

  /** @param crashes of the earlier processes in the same place */
  add (afterMs: number, crashes = 0): void {
    this.cluster.clock.after(afterMs, () => {
      if (!this.#isScaledToZero) this.instances.add(new Instance(this, crashes))
    })
  }

  restart (crashes: number, isHarmed: boolean): void {
    const pauseMs = Math.min(300_000, this.style.restartMs * 2 ** crashes)
    this.add(pauseMs, crashes + 1)
    if (!isHarmed) return
    this.#emptied++
    this.cluster.clock.after(pauseMs, () => { this.#emptied-- })
    this.countDown()
  }

  scaleToZero (): void {
    this.#isScaledToZero = true
    this.hasLeftSilently = [...this.instances].some(({ isUpToDate }) => !isUpToDate)
    for (const instance of this.instances) instance.stop()
  }

  countDown (): void {
    const down = [...this.instances].filter(({ isDownForChange }) => isDownForChange).length
    this.downMax = Math.max(this.downMax, down + this.#emptied)
  }
}

/** Follows docs/internals/readiness.md. Each instance also crashes about once a week. */
export class Instance {
  hasChange = false
  readonly #service: Service
  readonly #report: Report
  readonly #link: Link
  #crashes: number
  #hasEnded = false
  /** The newest state that the program should have. */
  #state: State | undefined
  /** The trial that it has rejected. */
  #refused: string | undefined
  /** The times at which the program got its values, and from which it can be ready. */
  #appliedAt = 0
  #readyAt = Infinity
  #isSwitching = false
  #hasPassed = false
  #failures = 0
  #probes = 0

  constructor (service: Service, crashes: number) {
    const { cluster, random, style: { name } } = service
    const instance = `${name}-${service.started++}`
    this.#service = service
    this.#crashes = crashes
    this.#report = {
      name,
      instance,
      streamKey: processKey(1, null, instance),
      ...cluster.feed.source,
      revision: 0,
      intervalSeconds: 5,
      readiness: { state: 'starting' },
    }
    this.#link = new Link(cluster, random, {
      report: this.#report, take: (state) => this.#take(state), isActive: () => !this.#hasEnded,
    })
    this.#link.after(-Math.log(1 - random.number()) * weekMs, () => this.crash())
  }

  get isReady (): boolean {
    return this.#hasPassed && this.#report.readiness!.state === 'ready'
  }

  get isUpToDate (): boolean {
    return this.#link.hasState
  }

  get isDownForChange (): boolean {
    return (this.#isSwitching && this.#now < this.#readyAt) || this.#harm !== undefined
  }

  stop (): void {
    this.#end({ stopped: true, ...this.#service.style.isUnderRun && { endedBy: 'request' } })
  }

  /** Only the program crashes, so `run` can report it. */
  crash (isHarmed = false): void {
    const { revision = 0, trial } = this.#state ?? {}
    const rejected = { revision, reason: 'exit code 1', ...this.hasChange && trial !== undefined && { trial } }
    this.#end(this.#service.style.isUnderRun ? { stopped: true, failed: true, endedBy: 'program', rejected } : null)
    this.#service.restart(this.#crashes, isHarmed)
  }

  kill (): void {
    this.#end(null)
    this.#service.restart(this.#crashes, false)
  }

  get #now (): number {
    return this.#service.cluster.clock.now()
  }

  /** The effect of the change at this moment. */
  get #harm (): ServiceHarm | undefined {
    const { harm } = this.#service
    if (harm === undefined || !this.hasChange) return undefined
    if (harm.kind === 'never ready' || harm.kind === 'crashes at its start') return harm.kind
    const sinceMs = this.#now - Math.max(this.#appliedAt, this.#readyAt) - harm.afterMs
    const isResting = harm.kind === 'unready at times' && sinceMs % 20_000 > 10_000
    return sinceMs < 0 || isResting ? undefined : harm.kind
  }

  #end (last: Partial<Report> | null): void {
    if (last !== null) this.#link.send(last)
    this.#hasEnded = true
    this.#link.close()
    this.#service.instances.delete(this)
  }

  #take (state: State): boolean {
    const isFirst = this.#state === undefined
    this.#state = state
    if (state.trial !== this.#refused) delete this.#report.rejected
    const hasChange = state.hasChange && (state.trial === undefined || state.trial !== this.#refused)
    if (isFirst || hasChange !== this.hasChange) this.#apply(hasChange, isFirst)
    else if (this.#hasPassed) this.#confirm()
    return true
  }

  #apply (hasChange: boolean, isFirst: boolean): void {
    const { random, style: { isUnderRun, startMs } } = this.#service
    this.hasChange = hasChange
    this.#appliedAt = this.#now
    this.#hasPassed = false
    if (isFirst || isUnderRun) {
      this.#isSwitching = !isFirst && (this.#isSwitching || this.#now >= this.#readyAt)
      this.#readyAt = this.#now + startMs * (0.7 + 0.6 * random.number())
      this.#report.readiness = { state: 'starting' }
    }
    this.#service.countDown()
    this.#probeAfter(10)
  }

  #probeAfter (ms: number): void {
    const number = ++this.#probes
    this.#link.after(ms, () => { if (number === this.#probes) this.#probe() })
  }

  #probe (): void {
    const { isDatabaseUp, style: { needsDatabase } } = this.#service
    const harm = this.#harm
    const hasStarted = this.#now >= this.#readyAt
    if (harm !== undefined) this.#service.countDown()
    if (hasStarted && harm === 'crashes at its start') return this.#failAtStart()
    if (hasStarted && harm === 'crashes later') return this.crash(true)
    if (hasStarted && !isDatabaseUp && needsDatabase) return this.crash()

    const passes = hasStarted && isDatabaseUp && harm === undefined
    const state = this.#stateAfter(passes)
    const isNews = state !== this.#report.readiness!.state || (passes && !this.#hasPassed)
    this.#report.readiness = passes ? { state } : { state, reason: 'status 500' }
    if (passes) this.#confirm()
    if (isNews) this.#link.send()
    this.#probeAfter(passes ? 2000 : 1000)
  }

  #stateAfter (passes: boolean): NonNullable<Report['readiness']>['state'] {
    const { state } = this.#report.readiness!
    this.#failures = passes ? 0 : this.#failures + 1
    if (passes) return 'ready'
    if (state === 'unready') return state
    if (!this.#hasPassed) return this.#now - this.#appliedAt < readyTimeoutMs ? 'starting' : 'unready'
    return this.#failures < 3 ? 'ready' : 'unready'
  }

  #confirm (): void {
    const { revision, trial } = this.#state!
    this.#hasPassed = true
    if (this.#now - this.#readyAt > 600_000) this.#crashes = 0
    this.#report.revision = revision
    if (trial !== undefined && this.hasChange) this.#report.trial = trial
    else delete this.#report.trial
  }

  /** `run` rejects the trial, and returns to the committed values. */
  #failAtStart (): void {
    const { revision, trial } = this.#state!
    if (!this.#service.style.isUnderRun || trial === undefined) return this.crash(true)
    this.#refused = trial
    this.#report.rejected = { revision, reason: 'exit code 1', trial }
    this.#apply(false, false)
    this.#link.send()
  }
}
