import { cpSync, rmSync } from 'node:fs'
import type { Test } from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import { entriesOf } from '../../clients/contract/entries.ts'
import { languages } from '../../clients/contract/languages.ts'
import { program } from '../support/build.ts'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { freePort } from '../support/free-port.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { checkAvailable, checkRefused, createEnvironments } from './environments.ts'
import { compactLog, makeLeader, restartWith, runProgram, smallLog, waitForLine, waitForVersion } from './steps.ts'

/** Upgrades three nodes of a release, while clients write and the libraries of both releases follow. */
export async function rollingUpgrade (t: Test, release: string): Promise<void> {
  const [old, current] = [programIn(release), program()]
  const cluster = new Cluster(t, smallLog, old)
  const a = await cluster.add({ CHANGEWELL_PORT: String(await freePort()) })
  const join = async (): Promise<ClusterNode> => (
    await cluster.add({ CHANGEWELL_PORT: String(await freePort()), CHANGEWELL_JOIN: a.proxy.address }))
  const [b, c] = [await join(), await join()]
  await cluster.settled()
  await createCollection(a)
  await createEnvironments(a)
  const libraries = [...clientsIn(release, tempDir(t)), ...languages].filter(({ missing }) => !missing)
  const replicas = await Promise.all(libraries.map(
    (language) => Adapter.start(t, language).open(t, { urls: [a.url, b.url, c.url], tenant: 't', folder: tempDir(t) })))
  let clients = Clients.start(cluster, 2)
  /** Checks the history so far, and that all nodes have the same checksum. */
  const check = async (step: string): Promise<void> => {
    await clients.waitForWrites(10)
    for (const [at, replica] of replicas.entries()) await replica.call('put', { collection: 'c', key: `library-${at}`, text: `"${step}"` })
    // The changes of a batch differ between the cluster versions.
    const changes = ['first', 'second'].map((key) => ({ tenant: 't', collection: 'c', key, data: step }))
    await waitFor(async () => (await cluster.up[0]!.call('POST', '/changes', { changes })).status === 201, 'a batch')
    await t.test(step, (t) => clients.stopAndCheck(t))
    clients = Clients.start(cluster, 2)
  }
  t.teardown(() => clients.stop())
  const upgradeAt = async ({ url }: ClusterNode): Promise<unknown> => {
    const { stdout, stderr } = await runProgram(t, current, ['status', '--json', '--url', url])
    if (stdout === '') throw new Error(`status failed: ${stderr}`)
    const { clusterVersion, upgrade } = JSON.parse(stdout)
    return { clusterVersion, to: upgrade?.to, waitsFor: upgrade?.waitsFor.map(Object.values).sort(byName) }
  }

  await makeLeader(a)
  await b.kill()
  await compactLog(a)
  await restartWith(b, current)
  await waitForLine(b, /snapshot installed/)
  await check('a new node gets a snapshot from an old leader')
  const waiting = { clusterVersion: 1, to: 3, waitsFor: [[a.id, a.name, 1], [c.id, c.name, 1]] }
  t.strictSame(await upgradeAt(b), waiting, 'a new node reports the upgrade')
  t.strictSame(await upgradeAt(a), waiting, 'the command also detects the upgrade through an old node')
  t.equal((await b.call('POST', '/auth/enable', {})).body.code, 'CLUSTER_VERSION_TOO_LOW', 'old nodes would stay open')
  for (const node of [a, b]) await checkRefused(t, node)

  await c.kill()
  await makeLeader(b)
  await compactLog(b)
  await restartWith(c, old)
  await waitForLine(c, /snapshot installed/)
  await check('an old node gets a snapshot from a new leader, and forwards writes to it')
  await checkRefused(t, b)

  await restartWith(b, old)
  await check('the node that has led with the new release returns to the old release')

  await restartWith(a, current)
  await restartWith(b, current)
  await c.kill('SIGTERM')
  const oldData = tempDir(t)
  cpSync(c.dataDir, oldData, { recursive: true })
  await makeLeader(a)
  await compactLog(a)
  await check('all running nodes are new, and an old node is stopped')
  t.strictSame(await upgradeAt(a), { clusterVersion: 1, to: 3, waitsFor: [[c.id, c.name, null]] }, 'a stopped node counts as old')

  await restartWith(c, current)
  await waitForLine(c, /snapshot installed/)
  await waitForVersion(cluster, 3)
  await checkAvailable(t, [c, a, b])
  await check('the version rises when the last node has the new release')
  t.strictSame(await upgradeAt(c), { clusterVersion: 3, to: undefined, waitsFor: undefined })

  await clients.stop()
  const { revision } = (await a.set('last', true)).body as { revision: number }
  for (const replica of replicas) {
    await replica.reached(revision)
    t.strictSame(await replica.dump(), await entriesOf(a.url, 't'), 'the replica has all values')
  }

  const stranger = await cluster.add({ CHANGEWELL_JOIN: a.proxy.address })
  await waitForLine(stranger, new RegExp(`The cluster has version 3, but node ${stranger.id} supports only version 1`))
  t.strictSame((await a.view()).members.map(({ id }) => id).sort(), [a.id, b.id, c.id].sort(), 'an old node cannot join')
  await stranger.kill()

  await c.kill('SIGTERM')
  c.program = old
  await t.rejects(c.start(), /the data directory has format 4.*Run the release that wrote it/, 'the old release refuses the data')
  rmSync(c.dataDir, { recursive: true })
  cpSync(oldData, c.dataDir, { recursive: true })
  await c.start()
  await waitForLine(c, new RegExp(`the cluster has version 3, but node ${c.id} supports only version 1`))
  t.equal((await c.get('/readyz')).status, 503, 'an old member with old data is rejected')
}

function byName (a: string[], b: string[]): number {
  return a[1]!.localeCompare(b[1]!)
}
