import type { Test } from 'tap'
import type { Environment } from '../../app/read-settings.ts'
import { bearer, files } from '../auth/files.ts'
import { withSecret, type Credentials } from '../auth/secured.ts'
import type { ApiResponse, Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

/* A token, a lease and a shared collection, which the old release has created. */

const keysOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections/db/keys`

/** Lets `root` create tokens. The other clients of the test stay anonymous. */
export function accessSettings (t: Test): Environment {
  const all = { read: ['*'], write: ['*'], admin: true, metrics: true }
  const { config } = files(t, { tokens: ['root'], policy: { anonymous: all, identities: { root: all } } })
  return { CHANGEWELL_AUTH_TOKENS: config.authTokens!, CHANGEWELL_AUTH_POLICY: config.authPolicy! }
}

/** Repeats a request while the cluster has no leader. */
export async function send (node: ClusterNode, ...request: Parameters<ClusterNode['call']>): Promise<ApiResponse> {
  let response!: ApiResponse
  await waitFor(async () => (response = await node.call(...request)).status < 500, `a response to ${request[1]}`, 120)
  if (response.status >= 400) throw new Error(`${node.name}: ${request[1]}: ${JSON.stringify(response.body)}`)
  return response
}

/** Creates the features. Returns a function that uses them through all running nodes. */
export async function useFeatures (t: Test, cluster: Cluster): Promise<(step: string) => Promise<void>> {
  const first = cluster.up[0]!
  for (const name of ['shop', 'shop/eu']) await send(first, 'POST', '/tenants', { name })
  await send(first, 'POST', '/tenants/shop/collections', { name: 'db' })
  await send(first, 'PUT', '/tenants/shop/collections/db/sharing')
  const rights = { name: 'shop', read: ['shop'], write: ['shop'] }
  const token = withSecret(String((await send(first, 'POST', '/tokens', rights, bearer('root'))).body.secret))
  const lease = String((await send(first, 'POST', '/leases', { ttlSeconds: 3600 }, token)).body.id)
  await send(first, 'PUT', `${keysOf('shop/eu')}/instance`, { data: 'up', lease }, token)

  return async (step) => {
    const changes = ['host', 'password'].map((key) => ({ tenant: 'shop', collection: 'db', key, data: step }))
    for (const node of cluster.up) {
      await send(node, 'POST', '/changes', { changes }, token)
      await send(node, 'POST', `/leases/${lease}/renew`, undefined, token)
      t.equal((await send(node, 'GET', '/whoami', undefined, token)).body.identity, 'token:shop')
      matches(t, (await send(node, 'GET', `${keysOf('shop/eu')}?inherit=true`, undefined, token)).body.keys, [
        { key: 'host', from: 'shop', data: step },
        { key: 'instance', from: 'shop/eu', lease },
        { key: 'password', from: 'shop', data: step },
      ])
    }
    for (const node of cluster.up) await tryProposal(t, node, token)
    const { id } = (await send(cluster.up[0]!, 'POST', '/leases', { ttlSeconds: 3600 }, token)).body
    await send(cluster.up[1]!, 'PUT', `${keysOf('shop/eu')}/host`, { data: 'override', lease: id }, token)
    t.equal((await send(cluster.up[0]!, 'DELETE', `/leases/${id}`, undefined, token)).body.deleted, 1)
  }
}

/** Before cluster version 3, each node refuses a proposal, and none makes its write. */
async function tryProposal (t: Test, node: ClusterNode, token: Credentials): Promise<void> {
  const { clusterVersion, clusterVersionSupported } = (await send(node, 'GET', '/cluster')).body
  const request = { changes: [{ tenant: 'shop', collection: 'db', key: 'proposed', data: 1 }], propose: true }
  let response!: ApiResponse
  await waitFor(async () => (response = await node.call('POST', '/imports', request, token)).status !== 503, 'a response', 120)
  const isNew = clusterVersionSupported !== 2
  // The version can rise during the request.
  const isUpgraded = Number(clusterVersion) >= 3 || (isNew && response.status === 202 && await versionOf(node) >= 3)
  if (isUpgraded) t.equal(response.status, 202)
  else matches(t, response.body, isNew ? { code: 'CLUSTER_VERSION_TOO_LOW', required: 3 } : { field: '/propose' })
}

async function versionOf (node: ClusterNode): Promise<number> {
  return Number((await send(node, 'GET', '/cluster')).body.clusterVersion)
}
