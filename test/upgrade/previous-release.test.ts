import t, { type Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { previousBuild } from '../prepare/releases.ts'
import type { ClusterNode } from '../support/cluster/cluster.ts'
import { programIn } from '../support/release.ts'
import { waitFor } from '../support/wait-for.ts'
import { checkLogin, checkWayBack, compareOutput } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { send } from './features-in-use.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'

const { folder: release, missing: skip } = previousBuild
const old = programIn(release)
const from = 3

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => (
  rollingUpgrade(t, release, { from, startWork: startPausedRollout })))

t.test('serves the consumers and the waiting commands of the release', { skip }, (t) => (
  checkDelivery(t, release, { hasRollouts: true })))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old, from))

/** Starts a rollout whose ring has no consumer. Returns a function that adds one, and waits for the last write. */
async function startPausedRollout (t: Test, node: ClusterNode): Promise<() => Promise<void>> {
  const place = { tenant: 'web', collection: 'env' }
  const tenants = [{ type: 'tenant-create', tenant: 'web' }, { type: 'tenant-create', tenant: 'web/canary', ring: true }]
  await send(node, 'POST', '/imports', { changes: [...tenants, { type: 'collection-create', ...place }] })
  const request = { changes: [{ ...place, key: 'MODE', data: 'new' }], stages: [{ ring: 'canary', seconds: 0 }] }
  const { id } = (await send(node, 'POST', '/imports', request)).body
  const waitForState = (state: string): Promise<void> => (
    waitFor(async () => (await send(node, 'GET', `/rollouts/${id}`)).body.state === state, `the rollout to be ${state}`, 120))
  await waitForState('paused')

  return async () => {
    const replica = await openReplica({ url: node.url, tenant: 'web/canary', inherit: true })
    await waitForState('applied').finally(() => replica.close())
    t.equal((await send(node, 'GET', '/tenants/web/collections/env/keys/MODE')).body.data, 'new')
  }
}
