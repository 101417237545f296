/* A shared default, staging and protected production, with the real driver of rollouts and a virtual clock. */
import type { RequestCounts, Signal } from '../../../model/requests.ts'
import type { StageRequest } from '../../../model/rollout-record.ts'
import { Random } from '../../support/random.ts'
import { Cluster } from '../weather/cluster.ts'
import { resultOf, type RolloutResult } from '../weather/percentages.ts'
import { Rollouts, type RolloutOptions } from '../weather/rollouts.ts'
import { Host, type Harm } from './host.ts'

export const production = 'acme/production'
export const staging = 'acme/staging'

interface SiteOptions extends RolloutOptions {
  seed?: number
  requireTrial?: boolean
  stages?: StageRequest[]
}

export class Program {
  readonly site: Site
  readonly name: string
  tenant = production
  identity: string | undefined
  isJob = false
  startMs = 2000
  harm: { kind: Harm, afterMs: number } | undefined
  /** The effect of the earlier values. */
  repairable: Harm | undefined
  /** Serves the requests of one second, and returns the counters of the process. */
  serve: ((host: Host) => RequestCounts | undefined) | undefined
  /** Includes those that have ended. */
  readonly all: Host[] = []
  /** The sum of the times for which its processes have been ready with the trial. */
  triedSeconds = 0
  /** The processes that have got the change, and the most that had it together. */
  readonly exposed = new Set<Host>()
  togetherMax = 0
  /** The last ready process has got the change after another one, although it had not worked anywhere. */
  hasLostLast = false

  constructor (site: Site, name: string) {
    this.site = site
    this.name = name
  }

  get running (): Host[] {
    return this.all.filter(({ hasEnded }) => !hasEnded)
  }

  get canary (): Host | undefined {
    return this.running.find(({ hasChange }) => hasChange)
  }

  add (): Host {
    this.all.push(new Host(this))
    return this.all.at(-1)!
  }

  /** Replaces one process after the other, as Kubernetes does: the old one stops when the new one is ready. */
  deploy (old = this.running): void {
    if (old.length === 0) return
    const next = this.add()
    const look = (): void => {
      if (!next.isReady) return next.link.after(1000, look)
      old[0]!.stop()
      this.deploy(old.slice(1))
    }
    look()
  }

  noteExposure (host: Host, isNew: boolean): void {
    const others = this.running.filter((other) => other !== host)
    const isLast = !isNew && host.isReady && !others.some(({ isReady }) => isReady)
    const followsOther = this.exposed.size > 0 && !this.exposed.has(host)
    this.hasLostLast ||= isLast && followsOther && this.triedSeconds === 0
    this.exposed.add(host)
    this.togetherMax = Math.max(this.togetherMax, 1 + others.filter(({ hasChange }) => hasChange).length)
  }
}

export class Site {
  readonly cluster = new Cluster()
  readonly random: Random
  readonly programs: Program[] = []
  rollouts!: Rollouts
  readonly #stages: StageRequest[]

  private constructor ({ seed = 1, stages = [{ ring: '5%', seconds: 120 }] }: SiteOptions) {
    this.random = new Random(seed)
    this.#stages = stages
  }

  static async open (options: SiteOptions = {}): Promise<Site> {
    const site = new Site(options)
    site.rollouts = await Rollouts.open(site.cluster, site.random, options)
    await site.rollouts.protect(site.#stages, options.requireTrial ?? false)
    return site
  }

  get now (): number {
    return this.cluster.clock.now()
  }

  /** The stored results, such as `{ web: 'tried', backup: 'job' }`. */
  get results (): Record<string, string> {
    const programs = this.rollouts.record.rollout!.results?.programs ?? []
    return Object.fromEntries(programs.map(({ tenant, name = tenant, result, cause = result }) => [name, cause]))
  }

  get story (): string {
    return this.rollouts.describeEvents()
  }

  program (name: string, size: number, fields: Partial<Program> = {}): Program {
    const program = Object.assign(new Program(this, name), fields)
    for (let count = 0; count < size; count++) program.add()
    this.programs.push(program)
    return program
  }

  pass (seconds: number): Promise<void> {
    return this.cluster.clock.pass(1000 * seconds)
  }

  start (expect?: Signal[]): Promise<void> {
    return this.rollouts.start(this.#stages, expect)
  }

  async until (condition: () => unknown): Promise<void> {
    for (let seconds = 0; !condition(); seconds++) {
      if (seconds > 4 * 3600) throw new Error(`no end: ${this.story}`)
      await this.pass(1)
    }
  }

  async end (): Promise<RolloutResult['result']> {
    await this.until(() => resultOf(this.rollouts.record) !== 'undecided')
    return resultOf(this.rollouts.record)
  }

  async run (): Promise<RolloutResult['result']> {
    await this.start()
    return await this.end()
  }
}
