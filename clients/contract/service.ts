import type { Test } from 'tap'
import type { Consumer, ConsumerReport } from '../../model/consumer.ts'
import type { TestNode } from '../../test/support/node.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { FaultProxy, type Exchange } from './fault-proxy.ts'
import type { OpenOptions, Replica } from './replica.ts'
import type { Tenant } from './tenant.ts'
import type { Upgrades } from './upgrades.ts'

/** A replica of a service, behind its own proxy. */
export class Instance {
  readonly replica: Replica
  readonly proxy: FaultProxy
  /** All reports so far, as the library has sent them. */
  readonly reports: ConsumerReport[] = []
  /** The revision of the last step that `changes` has returned. */
  stepRevision = 0

  constructor (replica: Replica, proxy: FaultProxy) {
    this.replica = replica
    this.proxy = proxy
    proxy.seesReports = true
    proxy.onReport = (report, link) => {
      this.reports.push(report)
      link.forward(report)
    }
    this.connect()
  }

  /** Lets the proxy forward all requests. */
  connect (): void {
    this.proxy.fault = (exchange) => {
      if (exchange.request.url!.endsWith('/consumers')) {
        const chunks: Buffer[] = []
        exchange.request.on('data', (chunk) => chunks.push(chunk))
        exchange.request.on('end', () => this.reports.push(JSON.parse(Buffer.concat(chunks).toString())))
      }
      this.proxy.forward(exchange)
    }
  }

  /**
   * Holds the first feed back until the node has a trial for it. The node itself waits only briefly for the place of an
   * ended process, which is too short on a busy machine.
   */
  awaitTrial (): void {
    const forward = this.proxy.fault!
    this.proxy.fault = async (exchange) => {
      if (exchange.request.url!.includes('/changes?')) {
        await waitFor(() => hasTrial(exchange), 'a trial for the new replica', 60)
        this.connect()
      }
      forward(exchange)
    }
  }

  /** Returns the text of each `COLLECTION/KEY`. */
  async texts (): Promise<Record<string, string>> {
    const entries = await this.replica.dump()
    return Object.fromEntries(entries.map(({ collection, key, text }) => [`${collection}/${key}`, text]))
  }

  /** Waits for this number of changes, and returns all since the last call, such as `settings/first: 2`. */
  async changes (count = 1): Promise<string[]> {
    const found: string[] = []
    await waitFor(async () => {
      for (const { revision, changes } of await this.replica.steps()) {
        this.stepRevision = revision
        found.push(...changes.map(({ collection, key, text = 'deleted' }) => `${collection}/${key}: ${text}`).sort())
      }
      return found.length >= count
    }, 'a step', 60)
    return found
  }

  /** Waits until the last report meets the condition. */
  async reported (condition: (report: ConsumerReport) => boolean): Promise<ConsumerReport> {
    await waitFor(() => this.reports.length > 0 && condition(this.reports.at(-1)!), String(condition), 60)
    return this.reports.at(-1)!
  }
}

/** Sends a copy of a request for the feed of a tenant. */
async function hasTrial ({ request: { url, headers }, target }: Exchange): Promise<boolean> {
  const names = ['accept', 'changewell-consumer', 'changewell-trials']
  const copied = Object.fromEntries(names.map((name) => [name, String(headers[name])]))
  const response = await fetch(new URL(url!, target), { headers: { ...copied, prefer: 'until-end' } })
  return (await response.text()).includes('{"trial":')
}

interface AddOptions {
  /** True if the replica takes the place of a picked one that has ended. */
  isSuccessor?: boolean
  upgrades?: Upgrades
}

/** The replicas of one program. The cluster picks the oldest one first. */
export class Service {
  readonly tenant: Tenant
  readonly #t: Test
  readonly #options: Partial<OpenOptions>
  #count = 0

  constructor (t: Test, tenant: Tenant, options: Partial<OpenOptions> = {}) {
    this.#t = t
    this.tenant = tenant
    this.#options = options
  }

  /** Opens a replica, and waits until the node lists it as `current`. */
  async add (adapter: Adapter, { isSuccessor = false, upgrades }: AddOptions = {}): Promise<Instance> {
    const { node, name } = this.tenant
    const options = this.#options
    const instance = new Instance(adapter.replica(this.#t), await FaultProxy.open(this.#t, node.url, upgrades))
    if (isSuccessor) instance.awaitTrial()
    // The names need escapes in the header.
    const identity = { name: 'café & bar', instance: `web+${++this.#count}=🙂` }
    const consumer = { ...identity, ...options.consumer }
    const { revision } = await instance.replica.open({ ...options, urls: [instance.proxy.url], tenant: name, consumer })
    if (consumer.manual === true) await instance.replica.call('confirm', { revision })
    await waitFor(async () => {
      const consumers: Consumer[] = (await node.get(`/tenants/${encodeURIComponent(name)}/consumers`)).body.consumers
      return consumers.some((each) => each.instance === identity.instance && each.state === 'current')
    }, 'the first report')
    return instance
  }
}

/** A rollout with one stage of 5 %. */
export class Rollout {
  readonly #node: TestNode
  readonly #path: string

  private constructor (node: TestNode, id: number) {
    this.#node = node
    this.#path = `/rollouts/${id}`
  }

  /** @param changes changes of an import, by default in the collection `settings` */
  static async start (t: Test, { node, name }: Tenant, changes: object[], seconds = 3600): Promise<Rollout> {
    const response = await node.post('/imports', {
      changes: changes.map((change) => ({ tenant: name, collection: 'settings', ...change })),
      stages: [{ ring: '5%', seconds }],
    })
    if (response.status >= 300) throw new Error(response.text)
    // The leader would keep looking at the rollout, which slows down the other cases.
    t.teardown(() => node.post(`/rollouts/${response.body.id}/abort`, {}))
    return new Rollout(node, response.body.id)
  }

  async end (action: 'abort' | 'finish'): Promise<void> {
    const response = await this.#node.post(`${this.#path}/${action}`, {})
    if (response.status >= 300) throw new Error(response.text)
    await this.reached(action === 'abort' ? 'aborted' : 'applied')
  }

  async reached (state: string): Promise<{ reason?: string }> {
    let body: { state?: string, reason?: string } = {}
    await waitFor(async () => (body = (await this.#node.get(this.#path)).body).state === state, `the state ${state}`, 60)
      .catch((error) => { throw new Error(`${error.message}: ${JSON.stringify(body)}`) })
    return body
  }
}
