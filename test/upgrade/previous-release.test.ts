import t, { type Test } from 'tap'
import { writingLanguages } from '../../clients/contract/languages.ts'
import { openReplica } from '../../clients/node/src/index.ts'
import { previousBuild } from '../prepare/releases.ts'
import { program } from '../support/build.ts'
import type { ClusterNode } from '../support/cluster/cluster.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { checkLogin, compareOutput } from './commands.ts'
import { accessSettings, send, useFeatures } from './features-in-use.ts'
import { restartWith, waitForVersion } from './steps.ts'
import { UpgradingCluster } from './upgrading-cluster.ts'

const { folder: release, missing: skip } = previousBuild
const old = programIn(release)

// Both releases have the same cluster version, so the way back stays open.
t.test('upgrades a cluster node by node while it serves, and lets a node return', { skip }, async (t) => {
  const libraries = [...clientsIn(release, tempDir(t)), ...writingLanguages]
  const upgrading = await UpgradingCluster.start(t, { old, libraries, settings: accessSettings(t) })
  const { cluster, nodes: [a, b, c] } = upgrading
  await waitForVersion(cluster, 3)
  upgrading.afterStep = await useFeatures(t, cluster)
  const completeRollout = await startPausedRollout(t, a)
  await upgrading.sendSnapshotToNewNode()
  await upgrading.sendSnapshotToOldNode()

  for (const node of [a, c]) await restartWith(node, program())
  await completeRollout()
  await upgrading.check('all nodes have the new release')

  await restartWith(b, old)
  await upgrading.check('the node that has led with the new release returns to the old release')
  await upgrading.stopAndCheckReplicas()
})

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old))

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
