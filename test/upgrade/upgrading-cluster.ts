import type { Test } from 'tap'
import type { Environment } from '../../app/read-settings.ts'
import { Adapter } from '../../clients/contract/adapter.ts'
import { entriesOf } from '../../clients/contract/entries.ts'
import type { Language } from '../../clients/contract/languages.ts'
import { program } from '../support/build.ts'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import type { Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { compactLog, compiled, makeLeader, restartWith, smallLog, startThreeNodes, waitForLine } from './steps.ts'

export interface UpgradeOptions {
  /** The program of the release. */
  old: string
  libraries: Language[]
  settings?: Environment
}

type Nodes = [ClusterNode, ClusterNode, ClusterNode]
type Replica = Awaited<ReturnType<Adapter['open']>>

/** Three nodes that start with an earlier release. Clients write to them, and the replicas of libraries follow. */
export class UpgradingCluster {
  readonly cluster: Cluster
  readonly nodes: Nodes
  /** Further checks after each step. */
  afterStep: (step: string) => Promise<void> = async () => {}
  readonly #t: Test
  readonly #old: string
  readonly #replicas: Replica[]
  #clients: Clients

  private constructor (t: Test, cluster: Cluster, old: string, replicas: Replica[]) {
    this.cluster = cluster
    this.nodes = [...cluster.nodes] as Nodes
    this.#t = t
    this.#old = old
    this.#replicas = replicas
    this.#clients = Clients.start(cluster, 2)
    t.teardown(() => this.#clients.stop())
  }

  static async start (t: Test, { old, libraries, settings }: UpgradeOptions): Promise<UpgradingCluster> {
    const languages = compiled(libraries)
    const cluster = await startThreeNodes(t, old, { ...smallLog, ...settings })
    await createCollection(cluster.nodes[0]!)
    const urls = cluster.nodes.map(({ url }) => url)
    const replicas = await Promise.all(languages.map(
      (language) => Adapter.start(t, language).open(t, { urls, tenant: 't', folder: tempDir(t) })))
    return new UpgradingCluster(t, cluster, old, replicas)
  }

  /** Checks the history so far, and that all nodes have the same checksum. */
  async check (step: string): Promise<void> {
    await this.#clients.waitForWrites(10)
    for (const [at, replica] of this.#replicas.entries()) {
      await replica.call('put', { collection: 'c', key: `library-${at}`, text: `"${step}"` })
    }
    // The changes of a batch differ between the cluster versions.
    const changes = ['first', 'second'].map((key) => ({ tenant: 't', collection: 'c', key, data: step }))
    await waitFor(async () => (await this.cluster.up[0]!.call('POST', '/changes', { changes })).status === 201, 'a batch')
    await this.afterStep(step)
    await this.#t.test(step, (t) => this.#clients.stopAndCheck(t))
    this.#clients = Clients.start(this.cluster, 2)
  }

  /** Upgrades the second node, while the first one leads. */
  async sendSnapshotToNewNode (): Promise<void> {
    const [a, b] = this.nodes
    await makeLeader(a)
    await b.kill()
    await compactLog(a)
    await restartWith(b, program())
    await waitForLine(b, /snapshot installed/)
    await this.check('a new node gets a snapshot from an old leader')
  }

  /** Lets the upgraded second node lead. */
  async sendSnapshotToOldNode (): Promise<void> {
    const [, b, c] = this.nodes
    await c.kill()
    await makeLeader(b)
    await compactLog(b)
    await restartWith(c, this.#old)
    await waitForLine(c, /snapshot installed/)
    await this.check('an old node gets a snapshot from a new leader, and forwards writes to it')
  }

  async stopAndCheckReplicas (): Promise<void> {
    const [a] = this.nodes
    await this.#clients.stop()
    const { revision } = (await a.set('last', true)).body as { revision: number }
    for (const replica of this.#replicas) {
      await replica.reached(revision)
      this.#t.strictSame(await replica.dump(), await entriesOf(a.url, 't'), 'the replica has all values')
    }
  }
}
