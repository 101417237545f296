import t from 'tap'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { version2Build } from '../prepare/releases.ts'
import { program } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { withFiles } from '../tree/folders.ts'
import { checkLogin, checkWayBack, compareOutput } from './commands.ts'
import { checkDelivery } from './delivery.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'
import { restartWith, runProgram, waitForVersion } from './steps.ts'

const { folder: release, missing: skip } = version2Build
const old = programIn(release)

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => rollingUpgrade(t, release, { from: 2 }))

t.test('serves the consumers and the --wait of the release', { skip }, (t) => checkDelivery(t, release))

t.test('keeps a scheduled backup that the release can restore', { skip }, (t) => checkWayBack(t, old))

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('keeps the way back open while CHANGEWELL_CLUSTER_VERSION_MAX is set', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, old)
  const node = await cluster.add()
  await createCollection(node)
  await restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '2' })
  await node.set('k', 'written by the new release')
  const { code, stderr } = await runProgram(t, program(), ['status', '--url', node.url])
  t.equal(code, 0)
  t.match(stderr, `from cluster version 2 to ${supportedClusterVersion} is not complete.\nNode node-1 (${node.id}) supports only version 2.`)
  await node.kill('SIGKILL')

  await restartWith(node, old)
  t.equal((await node.get('/tenants/t/collections/c/keys/k')).body.data, 'written by the new release')

  await restartWith(node, program())
  await waitForVersion(cluster, supportedClusterVersion)
  await node.kill('SIGKILL')
  node.program = old
  await t.rejects(node.start(), new RegExp(`cluster version ${supportedClusterVersion}`), 'the old release refuses the data after a crash too')
})

t.test('offers no state inside a write that the old release has trimmed', { skip }, async (t) => {
  const limits = [{ historyChanges: 3 }, { historyChanges: null, tenants: [{ tenant: 't', historyChanges: 3 }] }]
  const node = await new Cluster(t, {}, old).add()
  await createCollection(node)
  const keys = '/tenants/t/collections/c/keys'
  const oldest = async (): Promise<unknown> => (await node.get(`${keys}?revision=2`)).body.oldest
  for (const limit of limits) {
    if (node.program !== old) await restartWith(node, old)
    await node.call('PUT', '/cluster/settings', limit)
    for (const data of [1, 2, 3]) {
      await node.write('POST', '/changes', { changes: ['host', 'password'].map((key) => ({ tenant: 't', collection: 'c', key, data })) })
    }
    const { revision } = await node.view()
    await waitFor(async () => (await node.get(`${keys}?revision=${revision - 4}`)).status === 410, 'the trim')
    // Otherwise, the new release would apply the trim again from the log.
    await node.kill('SIGTERM')
    await restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '2' })
    t.equal(await oldest(), revision - 2)
    t.equal((await node.get(`${keys}?revision=${revision - 3}`)).body.code, 'REVISION_TRIMMED')
  }
})

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => compareOutput(t, old, 2))

t.test('applies the values of a folder, but refuses sharing and schemas', { skip }, async (t) => {
  const { url } = await new Cluster(t, {}, old).add()
  const folder = withFiles(tempDir(t), { 'web.yaml': 'a: 1' })
  const apply = (): ReturnType<typeof runProgram> => runProgram(t, program(), ['apply', folder, 'acme', '--url', url])
  matches(t, await apply(), { code: 0, stdout: /Applied 3 changes/ })
  for (const settings of ['shared: [web]', 'schemas: {web: {a: {}}}']) {
    withFiles(folder, { '_tenant.yaml': settings })
    const stderr = /cannot change sharing and schemas.* Nothing was written\. Upgrade all members/
    matches(t, await apply(), { code: 1, stderr })
  }
})

t.test('refuses proposals and rollouts until the upgrade is complete', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, old)
  const node = await cluster.add()
  await createCollection(node)
  await node.set('k', 1)
  await node.write('POST', '/tenants', { name: 'other' })
  const { revision } = await node.view()
  const folder = withFiles(tempDir(t), { 'c.yaml': 'k: 2' })
  const run = (line: string) => runProgram(t, program(), [...line.split(' '), '--url', node.url])
  const lines = [
    'put t/c k 2 --propose',
    'put t/c k 2 --stages canary:1m',
    `import ${folder}/c.yaml t/c --propose`,
    `apply ${folder} t --propose`,
    'promote t other --propose',
    'revert t --at 2 --propose',
    'undo 3 --propose',
    'proposals',
  ]
  for (const line of lines) {
    matches(t, await run(line), { code: 1, stdout: '', stderr: /release without proposals and rollouts.*Upgrade all members/ }, line)
  }
  await restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '2' })
  matches(t, await run(lines[0]!), { code: 1, stdout: '', stderr: /needs cluster version 3/ })
  t.equal((await node.view()).revision, revision, 'nothing was written')
})
