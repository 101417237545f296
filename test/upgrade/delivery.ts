import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import type { Language } from '../../clients/contract/languages.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { start, type CommandResult, type RunningCommand } from '../app/command.ts'
import { program } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import type { Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import { compiled, restartWith, startThreeNodes, waitForVersion } from './steps.ts'

/** Prints its value and its process id, and ends with its parent. */
const service = 'echo "WORKERS=$WORKERS pid=$$"; while kill -0 $PPID; do sleep 0.1; done'

/** A cluster whose consumers and pipelines stay on an earlier release: `run`, `sync`, the libraries and `--wait`. */
class OldDelivery {
  readonly #t: Test
  readonly #cluster: Cluster
  readonly #old: string
  readonly #folder: string
  readonly #libraries: Language[]

  private constructor (t: Test, cluster: Cluster, old: string, libraries: Language[]) {
    this.#t = t
    this.#cluster = cluster
    this.#old = old
    this.#folder = tempDir(t)
    this.#libraries = libraries
  }

  static async start (t: Test, release: string): Promise<OldDelivery> {
    const libraries = compiled(clientsIn(release, tempDir(t)))
    const old = programIn(release)
    const delivery = new OldDelivery(t, await startThreeNodes(t, old), old, libraries)
    await delivery.#startConsumers()
    return delivery
  }

  /** Starts a write while each node is down, and one when it has returned. Their waits span the later restarts. */
  async upgradeDuringWaits (t: Test): Promise<void> {
    const { nodes } = this.#cluster
    const puts = new Map<string, Promise<CommandResult>>()
    const put = async (node: ClusterNode, key: string): Promise<void> => {
      await send(node, 'GET', '/tenants?consistency=linearizable')
      let hasEnded = false
      puts.set(key, this.#put(key, 1, node.url).finally(() => { hasEnded = true }))
      await waitFor(async () => hasEnded || await this.#valueOf(key) === 1, `the write of ${key}`, 120)
    }
    for (const [at, node] of nodes.entries()) {
      await node.kill('SIGTERM')
      await put(nodes.at(at - 1)!, `DOWN_${at}`)
      await restartWith(node, program())
      await put(node, `UP_${at}`)
    }
    await waitForVersion(this.#cluster, supportedClusterVersion)
    for (const [key, ended] of puts) {
      const { code, stderr } = await ended
      t.strictSame([code, await this.#valueOf(key), this.#synced()[key]], [0, 1, 1], `the write of ${key} stays`, { stderr })
    }
  }

  async waitAfterCrash (t: Test): Promise<void> {
    // After a restart, `run` would answer a crash with the previous values. A new instance has none, and exits.
    const crashing = await this.#startService()
    process.kill(Number(/pid=(\d+)/.exec(await crashing.waitForOutput(/pid=\d+\n/))![1]), 'SIGKILL')
    await waitFor(() => crashing.child.exitCode !== null || crashing.child.signalCode !== null, 'run to exit', 120)
    const replacement = await this.#startService()
    const { code, stderr } = await this.#put('WORKERS', 8)
    t.strictSame([code, await this.#valueOf('WORKERS'), this.#synced().WORKERS], [0, 8, 8], 'the write stays', { stderr })
    const count = this.#libraries.length + 3
    t.match(stderr, `${count} of ${count} consumers have applied`)
    await waitFor(() => replacement.output.stdout.includes('WORKERS=8 '), 'the new value in the service')
  }

  async undoRejectedWrite (t: Test): Promise<void> {
    const before = await this.#valueOf('WORKERS')
    matches(t, await this.#put('WORKERS', 800), { code: 1, stderr: /1 consumer rejected revision/ })
    t.equal(await this.#valueOf('WORKERS'), before)
  }

  /** Needs release 0.3.0 or later. */
  async waitForRollouts (t: Test): Promise<void> {
    const [node] = this.#cluster.nodes as [ClusterNode]
    const tenants = [{ type: 'tenant-create', tenant: 'web' }, { type: 'tenant-create', tenant: 'web/canary', ring: true }]
    await send(node, 'POST', '/imports', { changes: [...tenants, { type: 'collection-create', tenant: 'web', collection: 'c' }] })
    this.#startSync('web/canary/c', 'canary.json')
    await this.#waitForConsumers('web%2Fcanary', 1)
    for (const [value, code] of [['8', 0], ['800', 4]] as const) {
      const id = (await this.#run(['put', 'web/c', 'WORKERS', value, '--stages', 'canary:1s']).ended).stdout.trim()
      const result = await this.#run(['rollouts', 'wait', id, '--timeout', '2m']).ended
      t.equal(result.code, code, `the rollout of ${value} ends with exit code ${code}`, { stderr: result.stderr })
      t.equal((await send(node, 'GET', '/tenants/web/collections/c/keys/WORKERS')).body.data, 8)
    }
  }

  async #startConsumers (): Promise<void> {
    const { nodes } = this.#cluster
    await createCollection(nodes[0]!)
    await nodes[0]!.set('WORKERS', 4)
    this.#startSync('t/c', 'values.json')
    const urls = nodes.map(({ url }) => url)
    await Promise.all([this.#startService(), ...this.#libraries.map((language) => (
      Adapter.start(this.#t, language).open(this.#t, { urls, tenant: 't', consumer: { name: language.name } })))])
    await this.#waitForConsumers('t', this.#libraries.length + 2)
  }

  async #startService (): Promise<RunningCommand> {
    const known = (await this.#consumersOf('t')).map(({ instance }) => instance)
    const command = this.#run(['run', 't/c', '--name', 'web', '--no-cache', '--', 'sh', '-c', service])
    await waitFor(async () => (await this.#consumersOf('t')).some((consumer) => (
      consumer.name === 'web' && consumer.state === 'current' && !known.includes(consumer.instance))), 'the service', 120)
    return command
  }

  #startSync (collection: string, file: string): void {
    this.#run(['sync', collection, file, '--no-cache', '--check', `! grep -q 800 ${file}`])
  }

  async #waitForConsumers (tenant: string, count: number): Promise<void> {
    const current = async (): Promise<unknown[]> => (await this.#consumersOf(tenant)).filter(({ state }) => state === 'current')
    await waitFor(async () => (await current()).length === count, `${count} consumers`, 120)
  }

  async #consumersOf (tenant: string): Promise<Array<Record<string, unknown>>> {
    return (await send(this.#cluster.up[0]!, 'GET', `/tenants/${tenant}/consumers`)).body.consumers as []
  }

  #run (args: string[], url = this.#cluster.nodes.map(({ url }) => url).join()): RunningCommand {
    return start(this.#t, args, { CHANGEWELL_URL: url }, { program: [process.execPath, this.#old], cwd: this.#folder })
  }

  #put (key: string, value: number, url?: string): Promise<CommandResult> {
    return this.#run(['put', 't/c', key, String(value), '--wait', '30s', '--revert-on-failure'], url).ended
  }

  async #valueOf (key: string): Promise<unknown> {
    return (await this.#cluster.up[0]!.get(`/tenants/t/collections/c/keys/${key}?consistency=linearizable`)).body.data
  }

  #synced (): Record<string, unknown> {
    return JSON.parse(readFileSync(join(this.#folder, 'values.json'), 'utf8'))
  }
}

/** Upgrades the nodes, and checks that the consumers and the `--wait` of the release keep their results. */
export async function checkDelivery (t: Test, release: string, { hasRollouts = false } = {}): Promise<void> {
  const delivery = await OldDelivery.start(t, release)
  await t.test('keeps good writes during a rolling upgrade', (t) => delivery.upgradeDuringWaits(t))
  await t.test('keeps a good write after an instance has crashed and was replaced', (t) => delivery.waitAfterCrash(t))
  await t.test('undoes a write that sync rejects', (t) => delivery.undoRejectedWrite(t))
  if (hasRollouts) await t.test('waits for an applied and an aborted rollout', (t) => delivery.waitForRollouts(t))
}
