import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { get, type ClientRequest } from 'node:http'
import { createInterface } from 'node:readline'
import type { StageRequest } from '../../model/rollout-record.ts'
import type { TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

export interface InstanceOptions {
  tenant: string
  name?: string
  instance?: string
  token?: string
  inherit?: boolean
  /** False for a library of 0.3.0. */
  announces?: boolean
  /** Returns what the instance does with a trial. The default is to confirm it. */
  onTrial?: (changes: any[], id: string) => 'reject' | 'crash' | 'ignore' | undefined
  /** Runs between the first report and the stream. */
  beforeStream?: () => Promise<unknown>
}

let count = 0

/** A process that speaks the protocol of trials without a library. */
export class Instance {
  readonly options: InstanceOptions
  readonly instance: string
  /** The trial of each completed state in which it has changed. */
  readonly trials: Array<{ id: string | null, changes: any[], revision: number }> = []
  /** Each completed state. */
  readonly revisions: Array<{ revision: number, trial: any }> = []
  revision = 0
  isRunning = true
  /** Further fields of each report. */
  facts = {}
  /** While this is set, the instance does not confirm the end of a trial. */
  isSlow = false
  readonly #node: Pick<TestNode, 'url'>
  readonly #id = randomUUID()
  #applied: string | undefined
  #rejected: object | undefined
  #stream: ClientRequest | undefined
  #timer: NodeJS.Timeout | undefined
  #reports: Promise<unknown> = Promise.resolve()

  private constructor (node: Pick<TestNode, 'url'>, options: InstanceOptions) {
    this.#node = node
    this.options = options
    this.instance = options.instance ?? `host-${++count}`
  }

  static async start (node: Pick<TestNode, 'url'>, options: InstanceOptions): Promise<Instance> {
    const instance = new Instance(node, options)
    const tenant = encodeURIComponent(options.tenant)
    await instance.#read(`/tenants/${tenant}/changes?since=0`, { prefer: 'until-end' })
    if (options.beforeStream !== undefined) await instance.#reports.then(options.beforeStream)
    if (instance.isRunning) await instance.#read(`/changes?tenant=${tenant}&since=${instance.revision}`)
    if (instance.isRunning) instance.#timer = setInterval(() => instance.report(), 2000).unref()
    await instance.#reports
    return instance
  }

  get trial () {
    const last = this.trials.at(-1)
    return last?.id == null ? null : last
  }

  report (fields = {}): Promise<unknown> {
    const { tenant, name = 'web', inherit = true } = this.options
    const state = { revision: this.revision, trial: this.#applied, rejected: this.#rejected, ...this.facts }
    const body = JSON.stringify({ name, instance: this.instance, inherit, intervalSeconds: 30, ...state, ...fields })
    const headers = { ...this.#headers, 'content-type': 'application/json' }
    const url = `${this.#node.url}/tenants/${encodeURIComponent(tenant)}/consumers`
    const send = () => fetch(url, { method: 'POST', headers, body }).then((response) => response.text(), () => {})
    return (this.#reports = this.#reports.then(send))
  }

  /** Ends `isSlow`, and confirms the present state. */
  catchUp (): Promise<unknown> {
    this.isSlow = false
    this.#applied = this.trial?.id ?? undefined
    return this.report()
  }

  kill (): void {
    this.isRunning = false
    clearInterval(this.#timer)
    this.#stream?.destroy()
  }

  async leave (): Promise<void> {
    clearInterval(this.#timer)
    await this.report({ stopped: true })
    this.kill()
  }

  get #headers (): Record<string, string> {
    const { token, announces = true, name = 'web' } = this.options
    return {
      'changewell-consumer': this.#id,
      ...announces && { 'changewell-trials': String(new URLSearchParams({ id: this.#id, name, instance: this.instance })) },
      ...token !== undefined && { authorization: `Bearer ${token}` },
    }
  }

  /** Resolves at the first complete state. */
  #read (path: string, more = {}): Promise<void> {
    const headers = { ...this.#headers, ...more, accept: 'application/x-ndjson' }
    let trial = { id: null as string | null, changes: [] as any[] }
    let lacking = 0
    return new Promise((resolve, reject) => {
      this.#stream = get(`${this.#node.url}${path}&inherit=${this.options.inherit ?? true}`, { headers, agent: false }, (response) => {
        if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`))
        createInterface(response).on('error', () => {}).on('line', (text) => {
          const line = JSON.parse(text)
          if (lacking-- > 0) trial.changes.push(line)
          else if (line.trial) [trial, lacking] = [{ id: line.trial.id, changes: [] }, line.trial.changes]
          else if (line.progress?.atEnd) resolve(this.#complete(line.progress.lastRevision, trial))
        })
      }).on('error', reject)
    })
  }

  #complete (revision: number, { id, changes }: { id: string | null, changes: any[] }): void {
    const last = this.trials.at(-1) ?? { id: null, changes: [] }
    if (JSON.stringify([id, changes]) !== JSON.stringify([last.id, last.changes])) {
      assert.ok(revision > this.revision || id === last.id, `a trial has changed at the unchanged revision ${revision}`)
      this.trials.push({ id, changes, revision })
      const reaction = id === null ? undefined : this.options.onTrial?.(changes, id)
      if (reaction === 'crash') return this.kill()
      this.#rejected = reaction === 'reject' ? { revision, reason: 'invalid', trial: id } : undefined
      if (reaction === undefined && !this.isSlow) this.#applied = id ?? undefined
    }
    this.revision = revision
    this.revisions.push({ revision, trial: this.trial })
    void this.report()
  }
}

/** A company with the shared key `env/MODE`, and the instances of its services. */
export class Fleet {
  readonly tenant = `company-${++count}`
  readonly instances: Instance[] = []
  node: TestNode

  private constructor (node: TestNode) {
    this.node = node
  }

  static async create (t: { teardown: (end: () => void) => void }, node: TestNode, services = ['web']): Promise<Fleet> {
    await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
    const fleet = new Fleet(node)
    const { tenant } = fleet
    t.teardown(() => { for (const instance of fleet.instances) instance.kill() })
    await fleet.write([
      ...[tenant, ...services.map((name) => `${tenant}/${name}`)].map((name) => ({ type: 'tenant-create', tenant: name })),
      { type: 'collection-create', tenant, collection: 'env' },
      { type: 'collection-update', tenant, collection: 'env', shared: true },
      fleet.put('MODE', 'old'),
    ])
    return fleet
  }

  put (key: string, data: unknown, service?: string) {
    return { tenant: service === undefined ? this.tenant : `${this.tenant}/${service}`, collection: 'env', key, data }
  }

  async write (changes: object[], more = {}): Promise<any> {
    const response = await this.node.post('/imports', { changes, ...more })
    assert.ok(response.status < 300, response.text)
    return response.body
  }

  /** Starts instances of a service, one after the other. */
  async add (size: number, service = 'web', options: Partial<InstanceOptions> = {}): Promise<[Instance, ...Instance[]]> {
    const added = []
    while (added.length < size) added.push(await Instance.start(this.node, { tenant: `${this.tenant}/${service}`, name: service, ...options }))
    this.instances.push(...added)
    return added as [Instance, ...Instance[]]
  }

  /** Returns the id. By default, the only stage lasts longer than any test. */
  async start (changes: object[] = [this.put('MODE', 'new')], stages: StageRequest[] = [{ ring: '5%', seconds: 3600 }]): Promise<number> {
    return (await this.write(changes, { stages })).id
  }

  record (id: number) {
    return this.node.app.database.proposals.byId.get(id)!
  }

  get trying (): Instance[] {
    return this.instances.filter(({ trial, isRunning }) => trial !== null && isRunning)
  }

  /** The instances that have ever had a trial. */
  get exposed (): Instance[] {
    return this.instances.filter(({ trials }) => trials.length > 0)
  }

  async event (id: number, type: string, seconds = 90) {
    const find = () => this.record(id)?.events.find((event) => event.type === type)
    await waitFor(() => find() !== undefined, type, seconds).catch((error) => {
      assert.fail(`${error.message}: ${JSON.stringify(this.record(id).events)}`)
    })
    return find()!
  }
}
