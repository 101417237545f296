import t from 'tap'
import { commandsOf } from '../app/command.ts'
import { version3Build } from '../prepare/releases.ts'
import { startEndpoint } from '../rollouts/endpoint.ts'
import { program } from '../support/build.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
import { waitFor } from '../support/wait-for.ts'
import { checkLogin, checkWayBack, compareOutput } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { startPausedRollout } from './paused-rollout.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'

const { folder: release, missing: skip } = version3Build
const old = programIn(release)
const from = 3

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => (
  rollingUpgrade(t, release, { from, startWork: startPausedRollout })))

t.test('serves the consumers and the waiting commands of the release', { skip }, (t) => (
  checkDelivery(t, release, { hasRollouts: true })))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old, from))

t.test('changes checks while a member runs release 0.3.0', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, old)
  const first = await cluster.add()
  await waitFor(async () => (await first.get('/cluster')).body.clusterVersion === 3, 'cluster version 3')
  const changewell = commandsOf(t, first)
  const url = await startEndpoint(t, (_, response) => response.end())
  const plain = url.replace('127.0.0.1', '0.0.0.0')
  matches(t, await changewell('checks', 'set', 'smoke', url), { code: 0, stderr: /this node cannot test a check/ })
  matches(t, await changewell('checks', 'set', 'plain', plain, '--allow-http'), { code: 1, stderr: /needs release 0.4.0/ })

  const node = await cluster.add({ CHANGEWELL_JOIN: first.proxy.address })
  await cluster.settled()
  await node.kill()
  node.program = program()
  await node.start()
  await cluster.settled()
  const upgraded = commandsOf(t, node)
  matches(t, await upgraded('checks', 'set', 'other', url), { code: 0, stderr: /test call: healthy/ })
  matches(t, await upgraded('checks', 'set', 'plain', plain, '--allow-http'), { code: 1, stderr: /needs cluster version 4/ })
  matches(t, await upgraded('checks', 'delete', 'smoke'), { code: 0 })
  matches(t, (await first.get('/cluster/settings?consistency=linearizable')).body.healthChecks, [{ name: 'other' }])
})
