import type { Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import type { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import type { Work } from './rolling-upgrade.ts'

/** Starts a rollout whose ring has no consumer. After the upgrade, adds one, and waits for the last write. */
export async function startPausedRollout (t: Test, cluster: Cluster): Promise<Work> {
  const node = cluster.nodes[0]!
  const place = { tenant: 'web', collection: 'env' }
  const tenants = [{ type: 'tenant-create', tenant: 'web' }, { type: 'tenant-create', tenant: 'web/canary', ring: true }]
  await send(node, 'POST', '/imports', { changes: [...tenants, { type: 'collection-create', ...place }] })
  const request = { changes: [{ ...place, key: 'MODE', data: 'new' }], stages: [{ ring: 'canary', seconds: 0 }] }
  const { id } = (await send(node, 'POST', '/imports', request)).body
  const waitForState = (state: string): Promise<void> => (
    waitFor(async () => (await send(node, 'GET', `/rollouts/${id}`)).body.state === state, `the rollout to be ${state}`, 120))
  await waitForState('paused')

  async function complete (): Promise<void> {
    const replica = await openReplica({ url: node.url, tenant: 'web/canary', inherit: true })
    await waitForState('applied').finally(() => replica.close())
    t.equal((await send(node, 'GET', '/tenants/web/collections/env/keys/MODE')).body.data, 'new')
  }
  return { complete }
}
