import t from 'tap'
import { version4Build } from '../prepare/releases.ts'
import { programIn } from '../support/release.ts'
import { checkLogin, checkWayBack, compareOutput } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { useGuardsAndRollout as startWork } from './guards-in-use.ts'
import { checkProbe } from './probe.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'

const { folder: release, missing: skip } = version4Build
const old = programIn(release)
const from = 4

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => rollingUpgrade(t, release, { from, startWork }))

t.test('serves the consumers and the waiting commands of the release', { skip }, (t) => (
  checkDelivery(t, release, { hasRollouts: true })))

t.test('confirms a write to a node of the release only after the probe has passed', { skip }, (t) => checkProbe(t, old))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old, from))
