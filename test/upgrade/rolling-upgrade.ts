import { cpSync, rmSync } from 'node:fs'
import type { Test } from 'tap'
import { writingLanguages } from '../../clients/contract/languages.ts'
import { program } from '../support/build.ts'
import type { ClusterNode } from '../support/cluster/cluster.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { accessSettings, useFeatures } from './features-in-use.ts'
import { compactLog, makeLeader, restartWith, runProgram, waitForLine, waitForVersion } from './steps.ts'
import { UpgradingCluster } from './upgrading-cluster.ts'

/** Upgrades three nodes from cluster version 2, while clients write and the libraries of both releases follow. */
export async function rollingUpgrade (t: Test, release: string): Promise<void> {
  const [old, current] = [programIn(release), program()]
  const libraries = [...clientsIn(release, tempDir(t)), ...writingLanguages]
  const upgrading = await UpgradingCluster.start(t, { old, libraries, settings: accessSettings(t) })
  const { cluster, nodes: [a, b, c] } = upgrading
  await waitForVersion(cluster, 2)
  upgrading.afterStep = await useFeatures(t, cluster)
  const upgradeAt = async ({ url }: ClusterNode): Promise<unknown> => {
    const { stdout, stderr } = await runProgram(t, current, ['status', '--json', '--url', url])
    if (stdout === '') throw new Error(`status failed: ${stderr}`)
    const { clusterVersion, upgrade } = JSON.parse(stdout)
    return { clusterVersion, to: upgrade?.to, waitsFor: upgrade?.waitsFor.map(Object.values).sort(byName) }
  }

  await upgrading.sendSnapshotToNewNode()
  const waiting = { clusterVersion: 2, to: 3, waitsFor: [[a.id, a.name, 2], [c.id, c.name, 2]] }
  t.strictSame(await upgradeAt(b), waiting, 'a new node reports the upgrade')
  t.strictSame(await upgradeAt(a), waiting, 'the command also detects the upgrade through an old node')
  await upgrading.sendSnapshotToOldNode()

  await restartWith(b, old)
  await upgrading.check('the node that has led with the new release returns to the old release')

  await restartWith(a, current)
  await restartWith(b, current)
  await c.kill('SIGTERM')
  const oldData = tempDir(t)
  cpSync(c.dataDir, oldData, { recursive: true })
  await makeLeader(a)
  await compactLog(a)
  await upgrading.check('all running nodes are new, and an old node is stopped')
  t.strictSame(await upgradeAt(a), { clusterVersion: 2, to: 3, waitsFor: [[c.id, c.name, null]] }, 'a stopped node counts as old')

  await restartWith(c, current)
  await waitForLine(c, /snapshot installed/)
  await waitForVersion(cluster, 3)
  await upgrading.check('the version rises when the last node has the new release')
  t.strictSame(await upgradeAt(c), { clusterVersion: 3, to: undefined, waitsFor: undefined })
  await upgrading.stopAndCheckReplicas()

  const stranger = await cluster.add({ CHANGEWELL_JOIN: a.proxy.address })
  await waitForLine(stranger, new RegExp(`The cluster has version 3, but node ${stranger.id} supports only version 2`))
  t.strictSame((await a.view()).members.map(({ id }) => id).sort(), [a.id, b.id, c.id].sort(), 'an old node cannot join')
  await stranger.kill()

  await c.kill('SIGTERM')
  c.program = old
  await t.rejects(c.start(), /the data directory has cluster version 3.*Run the release that wrote it/, 'the old release refuses the data')
  rmSync(c.dataDir, { recursive: true })
  cpSync(oldData, c.dataDir, { recursive: true })
  await c.start()
  await waitForLine(c, new RegExp(`the cluster has version 3, but node ${c.id} supports only version 2`))
  t.equal((await c.get('/readyz')).status, 503, 'an old member with old data is rejected')
}

function byName (a: string[], b: string[]): number {
  return a[1]!.localeCompare(b[1]!)
}
