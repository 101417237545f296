import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import type { Test } from 'tap'
import type { Environment } from '../../../app/read-settings.ts'
import type { Replica } from '../../../clients/node/src/index.ts'
import { supportedClusterVersion } from '../../../model/cluster-version.ts'
import { bearer, files } from '../../auth/files.ts'
import { startEndpoint } from '../../rollouts/endpoint.ts'
import { Cluster, type ApiResponse, type ClusterNode } from '../../support/cluster/cluster.ts'
import { Proxy } from '../../support/cluster/proxy.ts'
import { SecuredNode } from '../../support/cluster/secured-node.ts'
import { startIssuer, type TestIssuer } from '../../support/issuer.ts'
import { waitFor } from '../../support/wait-for.ts'

export type Headers = Record<string, string>

/** All nodes but the witness flush their database after this size, and compact their log at the next flush. */
export const logBytes = 512 * 1024

/** The responses to the repetition of a write that has committed. */
const repeatedStatuses = [404, 409, 412]

/** Three nodes with authentication, an issuer, and the endpoint of the health check `gate`. Emits `request`. */
export class Site extends EventEmitter {
  readonly t: Test
  readonly cluster: Cluster
  readonly issuer: TestIssuer
  /** The health check has no result until its tenant is in this set. */
  readonly healthyTenants = new Set<string>()
  readonly replicas: Replica[] = []
  #turn = 0

  private constructor (t: Test, cluster: Cluster, issuer: TestIssuer) {
    super()
    this.t = t
    this.cluster = cluster
    this.issuer = issuer
  }

  static async start (t: Test): Promise<Site> {
    const writer = { read: ['*'], write: ['*'], approve: ['*'] }
    const identities = { ann: { ...writer, admin: true }, bob: writer, cy: writer, blind: { write: ['*'] } }
    const { config } = files(t, { users: ['cy'], tokens: ['ann', 'bob', 'blind'], policy: { identities } })
    const cluster = new Cluster(t, {})
    const site = new Site(t, cluster, await startIssuer(t))
    async function addNode (name: string, more: Environment): Promise<ClusterNode> {
      const node = new SecuredNode(t, name, await Proxy.open(t), {
        CHANGEWELL_AUTH_HTPASSWD: config.authHtpasswd,
        CHANGEWELL_AUTH_TOKENS: config.authTokens,
        CHANGEWELL_AUTH_POLICY: config.authPolicy,
        CHANGEWELL_LOG_SEGMENT_BYTES: '65536',
        ...more,
      })
      node.credentials = bearer('ann')
      cluster.nodes.push(node)
      await node.start()
      return node
    }
    const first = await addNode('witness', {})
    await site.send('PUT', '/cluster/settings', { heartbeatMs: 200, electionMs: 2000 })
    const joining = { CHANGEWELL_JOIN: first.proxy.address, CHANGEWELL_FLUSH_LOG_BYTES: String(logBytes) }
    await Promise.all(['node-2', 'node-3'].map((name) => addNode(name, joining)))
    await cluster.settled()
    await waitFor(async () => (await first.view()).clusterVersion === supportedClusterVersion, 'the cluster version', 60)
    t.teardown(() => Promise.all(site.replicas.map((replica) => replica.close())))
    const url = await startEndpoint(t, (request, response) => {
      const [, tenant] = decodeURIComponent(request.url!).split('/')
      response.writeHead(site.healthyTenants.has(tenant!) ? 200 : 404).end()
    })
    await site.send('PUT', '/cluster/settings', { healthChecks: [{ name: 'gate', url: `${url}/{tenant}`, allowHttp: true }] })
    await site.send('PUT', '/issuers/ci', site.issuer.settings)
    await site.send('PUT', '/rules/user:ci:job', { read: ['*'], write: ['*'], propose: ['*'] })
    return site
  }

  /** The node that keeps its whole log. */
  get witness (): ClusterNode {
    return this.cluster.nodes[0]!
  }

  /**
   * Sends a request to one node after the other until its outcome is known, and returns the body of the response. That
   * is an error if an earlier attempt has committed, so only the log proves a write.
   */
  async send (method: string, path: string, body?: object, headers: Headers = {}): Promise<any> {
    let response: ApiResponse | undefined
    let attempts = 0
    await waitFor(async () => {
      const { up } = this.cluster
      const sent = up[this.#turn++ % up.length]!.call(method, path, body, headers)
      this.emit('request')
      attempts++
      response = await sent.catch(() => undefined)
      return response !== undefined && response.status < 500
    }, `${method} ${path}`, 120)
    const { status, body: result } = response!
    const isRepeated = attempts > 1 && repeatedStatuses.includes(status)
    assert.ok(status < 300 || isRepeated, `${method} ${path}: ${JSON.stringify(result)}`)
    return result
  }
}
