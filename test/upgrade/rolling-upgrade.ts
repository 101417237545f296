import { cpSync, rmSync } from 'node:fs'
import type { Test } from 'tap'
import { writingLanguages } from '../../clients/contract/languages.ts'
import { supportedClusterVersion as to } from '../../model/cluster-version.ts'
import { program } from '../support/build.ts'
import type { Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { accessSettings, useFeatures } from './features-in-use.ts'
import { compactLog, makeLeader, restartWith, runProgram, waitForLine, waitForVersion } from './steps.ts'
import { UpgradingCluster } from './upgrading-cluster.ts'

/** Work that has started with the old release. */
export interface Work {
  /** Runs after each step of the upgrade. */
  check?: () => Promise<void>
  /** Runs when the version has risen. */
  complete: () => Promise<void>
}

interface Options {
  /** The cluster version of the release. */
  from: number
  startWork?: (t: Test, cluster: Cluster) => Promise<Work>
}

/** Upgrades three nodes from an earlier cluster version, while clients write and libraries of both releases follow. */
export async function rollingUpgrade (t: Test, release: string, { from, startWork }: Options): Promise<void> {
  const [old, current] = [programIn(release), program()]
  const libraries = [...clientsIn(release, tempDir(t)), ...writingLanguages]
  const upgrading = await UpgradingCluster.start(t, { old, libraries, settings: accessSettings(t) })
  const { cluster, nodes: [a, b, c] } = upgrading
  await waitForVersion(cluster, from)
  const checkFeatures = await useFeatures(t, cluster)
  const work = await startWork?.(t, cluster)
  upgrading.afterStep = async (step) => {
    await checkFeatures(step)
    await work?.check?.()
  }
  const upgradeAt = async ({ url }: ClusterNode): Promise<unknown> => {
    const { stdout, stderr } = await runProgram(t, current, ['status', '--json', '--url', url])
    if (stdout === '') throw new Error(`status failed: ${stderr}`)
    const { clusterVersion, upgrade } = JSON.parse(stdout)
    return { clusterVersion, to: upgrade?.to, waitsFor: upgrade?.waitsFor.map(Object.values).sort(byName) }
  }

  await upgrading.sendSnapshotToNewNode()
  const waiting = { clusterVersion: from, to, waitsFor: [[a.id, a.name, from], [c.id, c.name, from]] }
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
  t.strictSame(await upgradeAt(a), { clusterVersion: from, to, waitsFor: [[c.id, c.name, null]] }, 'a stopped node counts as old')

  await restartWith(c, current)
  await waitForLine(c, /snapshot installed/)
  await waitForVersion(cluster, to)
  await upgrading.check('the version rises when the last node has the new release')
  await work?.complete()
  t.strictSame(await upgradeAt(c), { clusterVersion: to, to: undefined, waitsFor: undefined })
  await upgrading.stopAndCheckReplicas()

  const stranger = await cluster.add({ CHANGEWELL_JOIN: a.proxy.address })
  await waitForLine(stranger, new RegExp(`The cluster has version ${to}, but node ${stranger.id} supports only version ${from}`))
  t.strictSame((await a.view()).members.map(({ id }) => id).sort(), [a.id, b.id, c.id].sort(), 'an old node cannot join')
  await stranger.kill()

  await c.kill('SIGTERM')
  c.program = old
  await t.rejects(c.start(), new RegExp(`the data directory has cluster version ${to}.*Run the release that wrote it`), 'the old release refuses the data')
  rmSync(c.dataDir, { recursive: true })
  cpSync(oldData, c.dataDir, { recursive: true })
  await c.start()
  await waitForLine(c, new RegExp(`the cluster has version ${to}, but node ${c.id} supports only version ${from}`))
  t.equal((await c.get('/readyz')).status, 503, 'an old member with old data is rejected')
}

function byName (a: string[], b: string[]): number {
  return a[1]!.localeCompare(b[1]!)
}
