import t from 'tap'
import { run, start } from '../app/command.ts'
import { files } from '../auth/files.ts'
import { program } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { buildRelease, previousRelease, programIn, withoutHistory as skip } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { runScript } from './commands.ts'
import { checkNewLibraries } from './libraries.ts'
import { rollingUpgrade } from './rolling-upgrade.ts'
import { restartWith, runProgram, waitForVersion } from './steps.ts'

// All tests of the release are in this file, so that the release is built only once.
const release = skip ? '' : buildRelease(previousRelease)
const old = programIn(release)

t.test('upgrades a cluster node by node while it serves', { skip }, (t) => rollingUpgrade(t, release))

t.test('serves the new client libraries, and they report what it lacks', { skip }, (t) => checkNewLibraries(t, old))

t.test('logs in with a password across the releases', { skip }, async (t) => {
  const settings = { CHANGEWELL_AUTH_HTPASSWD: files(t, { users: ['ann'] }).config.authHtpasswd! }
  await Promise.all([[program(), old], [old, program()]].map(async ([commands, node]) => {
    const { url } = await startNodeProcess(t, settings, { program: node! })
    const home = { XDG_CONFIG_HOME: tempDir(t) }
    await start(t, ['login', url, '--user', 'ann:ann'], home, { program: [process.execPath, commands!], cwd: home.XDG_CONFIG_HOME }).ended
    t.match((await run(t, ['whoami'], home)).stdout, /^identity\tann\n/)
  }))
})

t.test('keeps the way back open while CHANGEWELL_CLUSTER_VERSION_MAX is set', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, old)
  const node = await cluster.add()
  await createCollection(node)
  await restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '1' })
  await node.set('k', 'written by the new release')
  const { code, stderr } = await runProgram(t, program(), ['status', '--url', node.url])
  t.equal(code, 0)
  t.match(stderr, `from cluster version 1 to 3 is not complete.\nNode node-1 (${node.id}) supports only version 1.`)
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
  await waitForVersion(cluster, 3)
  await node.kill('SIGKILL')
  node.program = old
  await t.rejects(node.start(), /Run the release that wrote/, 'the old release refuses the data after a crash too')
  await restartWith(node, program())
  await t.rejects(restartWith(node, program(), { CHANGEWELL_CLUSTER_VERSION_MAX: '1' }), /already 3 and cannot be lowered to 1/)
})

t.test('prints the same output with the commands and the server of either release', { skip }, async (t) => {
  const [expected, oldCommands, newCommands, allNew] = await Promise.all([
    runScript(t, { commands: old, node: old }),
    runScript(t, { commands: old, node: program() }),
    runScript(t, { commands: program(), node: old }),
    runScript(t, { commands: program(), node: program() }),
  ])
  t.strictSame(expected.flatMap((result) => /^.* → [^0]/.exec(result) ?? []), [
    'get acme/config missing → 1', 'diff acme/config --from 3 → 1',
  ], 'the other commands of the script succeed')
  t.strictSame(oldCommands, expected, 'old commands with the new server')
  t.strictSame(newCommands, expected, 'new commands with the old server')
  t.strictSame(allNew, expected, 'new commands with the new server')
})
