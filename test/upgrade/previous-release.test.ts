import t from 'tap'
import { previousBuild } from '../prepare/releases.ts'
import { programIn } from '../support/release.ts'
import { checkExpect, checkWayBack } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { useGuardsAndRollout as startWork } from './guards-in-use.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'

const { folder: release, missing: skip } = previousBuild
const old = programIn(release)
const from = 5

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => rollingUpgrade(t, release, { from, startWork }))

t.test('serves the consumers and the waiting commands of the release', { skip }, (t) => (
  checkDelivery(t, release, { hasRollouts: true })))

t.test('starts a rollout with --expect on the release, and warns', { skip }, (t) => checkExpect(t, old))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))
