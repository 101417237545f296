import assert from 'node:assert/strict'
import type { StageRequest } from '../../model/rollout-record.ts'
import type { TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

let count = 0

export function pathOf (tenant: string): string {
  return `/tenants/${encodeURIComponent(tenant)}`
}

/** A tenant with the key `env/MODE`, and the rings `canary` and `early`. The test reports for their consumers. */
export class Service {
  readonly tenant = `service-${++count}`
  readonly canary = `${this.tenant}/canary`
  readonly early = `${this.tenant}/early`
  node: TestNode
  /** The id of the rollout, and the revision before it. */
  id = 0
  before = 0

  private constructor (node: TestNode) {
    this.node = node
  }

  /** The key had the value `older`, and now has the value `old`. */
  static async create (node: TestNode): Promise<Service> {
    await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
    const service = new Service(node)
    const { tenant, canary, early } = service
    const rings = [canary, early].map((ring) => ({ type: 'tenant-create', tenant: ring, ring: true }))
    const changes = [{ type: 'tenant-create', tenant }, ...rings, { type: 'collection-create', tenant, collection: 'env' }]
    await service.post('/imports', { changes })
    for (const value of ['older', 'old']) await service.put(tenant, value)
    for (const ring of [canary, early]) await service.report(ring)
    return service
  }

  /** Returns a new service whose first stage bakes. */
  static async baking (node: TestNode, first: Partial<StageRequest> = {}): Promise<Service> {
    const service = await Service.create(node)
    await service.start(first)
    await service.confirm('canary')
    return service
  }

  /** Starts the rollout of the value `new`. By default, the first stage lasts longer than any test. */
  async start (first: Partial<StageRequest> = {}): Promise<void> {
    this.before = await this.node.revision()
    const changes = [{ tenant: this.tenant, collection: 'env', key: 'MODE', data: 'new' }]
    const stages = [{ ring: 'canary', seconds: 3600, ...first }, { ring: 'early', seconds: 0 }]
    this.id = (await this.post('/imports', { changes, stages })).id
  }

  async post (path: string, body: object = {}): Promise<any> {
    const response = await this.node.post(path, body)
    assert.ok(response.status < 300, response.text)
    return response.body
  }

  /** Returns the revision. */
  async put (tenant: string, data: string, key = 'MODE'): Promise<number> {
    return (await this.post('/imports', { changes: [{ tenant, collection: 'env', key, data }] })).revision
  }

  async report (tenant: string, fields = {}): Promise<void> {
    const report = { name: 'web', inherit: true, intervalSeconds: 3600, revision: await this.node.revision() }
    await this.post(`${pathOf(tenant)}/consumers`, { ...report, ...fields })
  }

  async confirm (ring: 'canary' | 'early'): Promise<void> {
    await this.event('stage-started', ring)
    await this.report(this[ring])
    await this.event('stage-confirmed', ring)
  }

  get record () {
    return this.node.app.database.proposals.byId.get(this.id)!
  }

  /** Waits for an event of the rollout whose ring or reason contains a text. */
  async event (type: string, text = '', seconds?: number) {
    const find = () => this.node.app.database.betweenBatches(() => (
      this.record.events.find((event) => event.type === type && (event.ring ?? event.reason ?? '').includes(text))))
    await waitFor(async () => await find() !== undefined, `${type} ${text}`, seconds).catch((error) => {
      assert.fail(`${error.message}: ${JSON.stringify(this.record.events)}`)
    })
    return (await find())!
  }

  /** Returns the own values of the key by the last segment of each tenant, so overrides show. */
  async values (top = this.tenant): Promise<Record<string, unknown>> {
    const { catalog } = this.node.app.database
    const values: Record<string, unknown> = {}
    for (const { name, segment } of [...catalog.tenants(catalog.tenant(top)!)]) {
      const { status, body } = await this.node.get(`${pathOf(name)}/collections/env/keys/MODE`)
      if (status !== 404) values[name === top ? 'parent' : segment] = body.data
    }
    return values
  }
}
