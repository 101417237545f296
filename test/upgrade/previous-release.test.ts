import t, { type Test } from 'tap'
import { previousBuild } from '../prepare/releases.ts'
import type { Cluster } from '../support/cluster/cluster.ts'
import { programIn } from '../support/release.ts'
import { checkWayBack } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { useGuards } from './guards-in-use.ts'
import { startPausedRollout } from './paused-rollout.ts'
import { checkProbe } from './probe.ts'
import { rollingUpgrade, type Work } from './rolling-upgrade.ts'

const { folder: release, missing: skip } = previousBuild
const old = programIn(release)
const from = 4

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => rollingUpgrade(t, release, { from, startWork }))

t.test('serves the consumers and the waiting commands of the release', { skip }, (t) => (
  checkDelivery(t, release, { hasRollouts: true })))

t.test('confirms a write to a node of the release only after the probe has passed', { skip }, (t) => checkProbe(t, old))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))

async function startWork (t: Test, cluster: Cluster): Promise<Work> {
  const rollout = await startPausedRollout(t, cluster)
  const guards = await useGuards(t, cluster)
  return {
    check: guards.check,
    async complete () {
      await rollout.complete()
      await guards.complete()
    },
  }
}
