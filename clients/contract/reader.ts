import type { Socket } from 'node:net'
import type { Test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import type { TestNode } from '../../test/support/node.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { FaultProxy, type Fault } from './fault-proxy.ts'
import type { OpenOptions, Replica } from './replica.ts'
import { asksForUpgrade, type SocketLink } from './socket-link.ts'
import { Tenant } from './tenant.ts'
import type { Upgrades } from './upgrades.ts'

/** A replica of a new tenant, behind a proxy that shows which transport it uses. */
export class Reader {
  readonly replica: Replica
  readonly proxy: FaultProxy
  readonly tenant: Tenant
  /** The connections of all requests. */
  readonly connections = new Set<Socket>()
  upgradeCount = 0
  /** Handles the requests for a WebSocket. */
  onUpgrade: Fault = (exchange) => this.proxy.forward(exchange)

  private constructor (replica: Replica, proxy: FaultProxy, tenant: Tenant) {
    this.replica = replica
    this.proxy = proxy
    this.tenant = tenant
    proxy.seesReports = true
    proxy.fault = (exchange) => {
      this.connections.add(exchange.request.socket)
      if (!asksForUpgrade(exchange.request)) return proxy.forward(exchange)
      this.upgradeCount++
      this.onUpgrade(exchange)
    }
  }

  static async create (t: Test, adapter: Adapter, node: TestNode, upgrades: Upgrades = 'pass'): Promise<Reader> {
    return new Reader(adapter.replica(t), await FaultProxy.open(t, node.url, upgrades), await Tenant.create(node))
  }

  static async open (t: Test, adapter: Adapter, node: TestNode): Promise<Reader> {
    return (await Reader.create(t, adapter, node)).start()
  }

  get link (): SocketLink {
    return this.proxy.links.at(-1)!
  }

  /** The number of reports that were requests. */
  get posts (): number {
    return this.proxy.requests.filter(({ url }) => url.endsWith('/consumers')).length
  }

  async start (options: Partial<OpenOptions> = {}): Promise<this> {
    await this.replica.open({ urls: [this.proxy.url], tenant: this.tenant.name, ...options })
    await this.confirms('started', 1)
    return this
  }

  /** Writes a value, and waits until the node has the confirmation. */
  async confirms (key: string, data: unknown): Promise<void> {
    const revision = await this.tenant.put(key, data)
    await this.replica.reached(revision)
    await waitFor(async () => (await this.consumers()).some((each) => each.revision >= revision), `the report of ${key}`)
  }

  async consumers (): Promise<Consumer[]> {
    return (await this.tenant.node.get(`/tenants/${this.tenant.name}/consumers`)).body.consumers
  }

  async fail (): Promise<void> {
    await this.replica.call('fail', { revision: (await this.replica.status()).revision, reason: 'cannot listen' })
  }

  async isListedAsFailed (): Promise<void> {
    await waitFor(async () => (await this.consumers())[0]?.state === 'failed', 'the failure in the list')
  }

  /** Lets the proxy answer the next report, so that no periodic report follows. */
  async stopTimer (): Promise<void> {
    this.proxy.onReport = (_, link) => link.answer({ reportSeconds: 3600 })
    const revision = await this.tenant.put('quiet', 1)
    await waitFor(() => this.link.reports.at(-1)!.revision >= revision, 'the report')
  }
}
