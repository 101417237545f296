import t from 'tap'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { version1Build } from '../prepare/releases.ts'
import { program } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { checkLogin, compareOutput } from './commands.ts'
import { checkAvailable, checkRefused, createEnvironments } from './environments.ts'
import { checkNewLibraries } from './libraries.ts'
import { restartWith, runProgram, waitForVersion } from './steps.ts'
import { UpgradingCluster } from './upgrading-cluster.ts'

const { folder: release, missing: skip } = version1Build
const old = programIn(release)

t.test('upgrades a cluster node by node, and skips a cluster version', { skip }, async (t) => {
  const upgrading = await UpgradingCluster.start(t, { old, libraries: clientsIn(release, tempDir(t)) })
  const { cluster, nodes: [a, b, c] } = upgrading
  await createEnvironments(a)
  await upgrading.sendSnapshotToNewNode()
  t.equal((await b.call('POST', '/auth/enable', {})).body.code, 'CLUSTER_VERSION_TOO_LOW', 'old nodes would stay open')
  await checkRefused(t, a)
  await upgrading.sendSnapshotToOldNode()
  await checkRefused(t, b)

  for (const node of [a, c]) await restartWith(node, program())
  await waitForVersion(cluster, supportedClusterVersion)
  await checkAvailable(t, [c, a, b])
  await upgrading.check('the version rises when the last node has the new release')
  await upgrading.stopAndCheckReplicas()
})

t.test('serves the new client libraries, and they report what it lacks', { skip }, (t) => checkNewLibraries(t, old))

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('keeps the way back open while CHANGEWELL_CLUSTER_VERSION_MAX is set', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, old)
  const node = await cluster.add()
  await createCollection(node)
  await restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '1' })
  await node.set('k', 'written by the new release')
  const { code, stderr } = await runProgram(t, program(), ['status', '--url', node.url])
  t.equal(code, 0)
  t.match(stderr, `from cluster version 1 to ${supportedClusterVersion} is not complete.\nNode node-1 (${node.id}) supports only version 1.`)
  const refused = await runProgram(t, program(), ['auth', 'enable', '--url', node.url])
  t.match(refused.stderr, /needs cluster version 2/)
  const putWithTime = () => runProgram(t, program(), ['put', 't/c', 'k', '1', '--ttl', '1h', '--url', node.url])
  t.match((await putWithTime()).stderr, /needs cluster version 2/)
  t.equal((await node.call('PUT', '/cluster/settings', { historyDays: 7 })).status, 200)
  await node.kill('SIGKILL')

  await restartWith(node, old)
  t.match((await putWithTime()).stderr, /a release without keys that expire/)
  t.equal((await node.get('/tenants/t/collections/c/keys/k')).body.data, 'written by the new release')

  await restartWith(node, program())
  await waitForVersion(cluster, supportedClusterVersion)
  await node.kill('SIGKILL')
  node.program = old
  await t.rejects(node.start(), /Run the release that wrote/, 'the old release refuses the data after a crash too')
  await restartWith(node, program())
  await t.rejects(restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '1' }),
    new RegExp(`already ${supportedClusterVersion} and cannot be lowered to 1`))
})

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old))
