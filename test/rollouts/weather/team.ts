import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../support/wait-for.ts'
import { Quota } from './quota.ts'
import type { Site } from './site.ts'
import { Slot, type Run, type SlotOptions } from './slot.ts'

export interface RolloutView {
  state: string
  pauseCause?: string
  isWatched?: boolean
  verdict?: { result: string, summary: string }
  stages: Array<{ state: string }>
  events: Array<{ type: string, timestamp: string, reason?: string }>
}

/** A crash after three seconds, and the restart, fit twice into this time. */
const stageSeconds = 8

/** Two attempts can each wait for a silent instance. A rollout that waits for its deadline of ten minutes fails. */
const resultSeconds = 200

/** The first starts of all teams would otherwise delay the nodes, and the restarts that a rollout waits for. */
const firstStarts = new Quota(3)

let count = 0

/** A tenant that shares `env/MODE` with its services, their instances, and the rollouts of one test. */
export class Team {
  readonly #number = ++count
  readonly tenant = `team-${this.#number}`
  readonly site: Site
  /** The number of instances of the service `web`. */
  readonly size: number
  /** By service, including removed slots. */
  readonly services = new Map<string, Slot[]>()
  /** Instances of `web` that got a harmful value while no other one ran with the old value. */
  readonly lastHealthy: string[] = []
  readonly #folder: string
  readonly #rollouts = new Map<number, RolloutView['events']>()
  readonly #log: Array<{ at: number, text: string }> = []
  /** Each team has its own author, because the rollouts of one author share a fifth of the time of the leader. */
  #authorToken = ''
  #isClosed = false

  constructor (site: Site, size: number, folder: string) {
    this.site = site
    this.size = size
    this.#folder = folder
  }

  /** The slots of `web` that are in use, oldest first. */
  get web (): Slot[] {
    return this.services.get('web')!.filter(({ isRemoved }) => !isRemoved)
  }

  get slots (): Slot[] {
    return [...this.services.values()].flat()
  }

  /** The oldest instance of `web` that has got the new value. */
  get canary (): Slot {
    return this.web.find(({ lines }) => lines.includes('new'))!
  }

  /** The events of the rollouts and the lines of the instances, for a failure. */
  get timeline (): string {
    const events = [...this.#rollouts].flatMap(([id, events]) => events.map(({ type, timestamp, reason }) => (
      { at: Date.parse(timestamp), text: `rollout ${id} ${type} ${reason ?? ''}` })))
    const start = events[0]?.at ?? this.#log[0]?.at ?? 0
    return [...this.#log.filter(({ at }) => at >= start), ...events].sort((a, b) => a.at - b.at)
      .map(({ at, text }) => `${((at - start) / 1000).toFixed(1)} ${text}`).join('\n')
  }

  /** @param isShared the value is a default of all services. Otherwise, only `web` has it. */
  async create (isShared: boolean): Promise<void> {
    const { tenant, site } = this
    const owner = isShared ? tenant : `${tenant}/web`
    const tenants = [tenant, ...['web', 'api', 'worker'].map((service) => `${tenant}/${service}`)]
    await site.write('POST', '/imports', {
      changes: [
        ...tenants.map((name) => ({ type: 'tenant-create', tenant: name })),
        { type: 'collection-create', tenant: owner, collection: 'env' },
        { type: 'collection-update', tenant: owner, collection: 'env', shared: isShared },
        { tenant: owner, collection: 'env', key: 'MODE', data: 'old' },
      ],
    })
    this.storeToken((await site.write('POST', '/tokens', { name: tenant, read: [tenant] })).secret)
    const author = { name: `${tenant}-pipeline`, read: [tenant], write: [tenant] }
    this.#authorToken = (await site.write('POST', '/tokens', author)).secret
    site.monitors.set(`${tenant}/web`, (instances) => (
      !this.web.some(({ current, value }) => value === 'bad' && instances.test(current!.instance))))
  }

  storeToken (secret: string): void {
    writeFileSync(join(this.#folder, 'next-token'), secret)
    renameSync(join(this.#folder, 'next-token'), join(this.#folder, 'token'))
  }

  /** Starts instances of a service, and resolves when all have a value. */
  async add (size: number, options: SlotOptions = {}, name = 'web'): Promise<Slot[]> {
    const slots = this.services.get(name) ?? []
    this.services.set(name, slots)
    const tenant = `${this.tenant}/${name === 'job' ? 'web' : name}`
    const shared = { url: `http://${this.site.balancer.address}`, tenant, name, tokenFile: join(this.#folder, 'token') }
    return await Promise.all(Array.from({ length: size }, async () => {
      const instance = `${name}-${slots.length + 1}`
      const settings = { ...shared, ...options, instance, folder: join(this.#folder, instance) }
      const slot: Slot = new Slot(settings, (run, event) => this.#note(slot, run, event))
      slots.push(slot)
      const start = async (): Promise<void> => { if (!this.#isClosed) await slot.start() }
      await (this.#rollouts.size === 0 ? firstStarts.run(1, start, this.#number) : start())
      return slot
    }))
  }

  /** Waits until each running process has reported or ended. */
  async awaitReports (): Promise<void> {
    const runs = this.slots.flatMap(({ current }) => current ?? [])
    await waitFor(async () => {
      const { consumers } = await this.site.read(`/tenants/${this.tenant}/consumers?descendants=true`)
      const known = new Set(consumers.map(({ instance }: { instance: string }) => instance))
      return runs.every(({ instance, hasEnded }) => hasEnded || known.has(instance))
    }, 'the first reports', 60)
  }

  /** Starts a rollout, and returns its id. */
  async roll (change: object, check?: string): Promise<number> {
    const stages = [{ ring: '5%', seconds: stageSeconds, check }]
    const changes = [{ collection: 'env', ...change }]
    const { id } = await this.site.write('POST', '/imports', { changes, stages }, this.#authorToken)
    this.#rollouts.set(id, [])
    return id
  }

  /** Returns the first state of a rollout that meets the condition, or else its final state. */
  async follow (id: number, condition: (view: RolloutView) => boolean = () => false): Promise<RolloutView> {
    let view!: RolloutView
    await waitFor(async () => {
      // Unlike `/rollouts/ID`, this route does not ask all nodes for the instances.
      view = await this.site.read(`/proposals/${id}`)
      this.#rollouts.set(id, view.events)
      if (condition(view) || (!['running', 'paused'].includes(view.state) && view.isWatched !== true)) return true
      return await sleep(750, false)
    }, `rollout ${id}`, resultSeconds)
    return view
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.slots.map((slot) => slot.remove('SIGKILL')))
  }

  #note (slot: Slot, { instance }: Run, event: string): void {
    if (this.#isClosed) return
    this.#log.push({ at: Date.now(), text: `${instance} ${event}` })
    const isExposure = (event === 'bad' || event === 'missing') && this.web.includes(slot)
    if (isExposure && !this.web.some(({ value }) => value === 'old')) this.lastHealthy.push(instance)
  }
}
