import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import { Cluster, type ApiResponse, type ClusterNode } from '../../support/cluster/cluster.ts'
import { Proxy } from '../../support/cluster/proxy.ts'
import { SecuredNode } from '../../support/cluster/secured-node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { startEndpoint } from '../endpoint.ts'
import { Balancer } from './balancer.ts'

/** Three nodes with authentication, their balancer, and the endpoint of the health check `errors`. */
export class Site {
  readonly cluster: Cluster
  readonly balancer: Balancer
  /** By tenant. Each function gets the names of the picked instances, and returns true if they are healthy. */
  readonly monitors = new Map<string, (instances: RegExp) => boolean>()

  private constructor (cluster: Cluster, balancer: Balancer) {
    this.cluster = cluster
    this.balancer = balancer
  }

  static async start (t: Test): Promise<Site> {
    const site = new Site(new Cluster(t, {}), await Balancer.start(t))
    const first = await site.#addNode(t, 1, {})
    const healthChecks = [{ name: 'errors', url: await site.#startMonitoring(t), timeoutMs: 20_000 }]
    // The starts of the instances can take the CPU from the leader for seconds.
    await site.write('PUT', '/cluster/settings', { heartbeatMs: 500, electionMs: 5000, healthChecks })
    const others = await Promise.all([2, 3].map((at) => site.#addNode(t, at, { CHANGEWELL_JOIN: first.proxy.address })))
    await site.cluster.settled()
    await waitFor(async () => (await first.view()).clusterVersion >= 4, 'cluster version 4')
    const { secret } = await site.write('POST', '/auth/enable', {})
    for (const node of [first, ...others]) node.credentials = { authorization: `Bearer ${secret}` }
    await Promise.all(site.cluster.nodes.map((node) => site.#admit(node)))
    return site
  }

  async stopNode (node: ClusterNode, signal: NodeJS.Signals): Promise<void> {
    this.balancer.targets.delete(portOf(node))
    await node.kill(signal)
  }

  async startNode (node: ClusterNode): Promise<void> {
    await node.start()
    await this.#admit(node)
  }

  read (path: string): Promise<any> {
    return this.#send('GET', path, undefined, {})
  }

  write (method: string, path: string, body: object, token?: string): Promise<any> {
    const headers = { 'idempotency-key': randomUUID(), ...token !== undefined && { authorization: `Bearer ${token}` } }
    return this.#send(method, path, body, headers)
  }

  /** Retries while nodes fail, and returns the body of the response. */
  async #send (method: string, path: string, body: unknown, headers: Record<string, string>): Promise<unknown> {
    let response: ApiResponse | undefined
    await waitFor(async () => {
      // A node accepts one connection in each turn of its event loop, and the polls would delay the instances.
      response = await this.cluster.up[0]!.call(method, path, body, { ...headers, connection: 'keep-alive' }).catch(() => undefined)
      return response !== undefined && response.status < 500
    }, `${method} ${path}`, 60)
    assert.ok(response!.status < 300, JSON.stringify(response!.body))
    return response!.body
  }

  async #addNode (t: Test, number: number, environment: Record<string, string>): Promise<SecuredNode> {
    const proxy = await Proxy.open(t)
    // The library would otherwise learn the addresses of the nodes, and avoid the balancer.
    const advertised = `${proxy.address},${this.balancer.address}`
    const settings = { ...environment, CHANGEWELL_ADVERTISE: advertised, CHANGEWELL_WRITE_TIMEOUT_SECONDS: '30' }
    const node = new SecuredNode(t, `node-${number}`, proxy, settings)
    this.cluster.nodes.push(node)
    await node.start()
    return node
  }

  async #admit (node: ClusterNode): Promise<void> {
    await waitFor(async () => (await node.get('/readyz')).status === 200, `${node.name} to be ready`, 60)
    this.balancer.targets.add(portOf(node))
  }

  async #startMonitoring (t: Test): Promise<string> {
    const url = await startEndpoint(t, (request, response) => {
      const query = new URL(request.url!, url).searchParams
      const isHealthy = this.monitors.get(query.get('tenant')!)?.(new RegExp(`^(?:${query.get('instances')})$`))
      response.writeHead(isHealthy === true ? 200 : 503).end()
    })
    return `${url}/?tenant={tenant}&instances={instances}`
  }
}

function portOf (node: ClusterNode): number {
  return Number(new URL(node.url).port)
}
