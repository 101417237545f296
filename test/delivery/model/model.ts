/* Runs real consumers and overlapping writers against three nodes, and collects each claim that is not true. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import type { Consumer } from '../../../model/consumer.ts'
import { start, type RunningCommand } from '../../app/command.ts'
import { Cluster, type ClusterNode } from '../../support/cluster/cluster.ts'
import { Random } from '../../support/random.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { claimedStore, effectiveValues, falseClaims, mustSucceed, readersOf, type Outcome, type Store } from './claims.ts'
import { gateFile, keys, startRun, startSync, type ModelConsumer } from './consumers.ts'
import { planRounds, tenants, type Put, type Round } from './rounds.ts'

export interface ModelOptions {
  seed: number
  extraRounds: number
  /** The build of `changewell` for the nodes and the commands. */
  program: string
  /** False for a release without `--bake`. */
  canBake: boolean
}

const pathOf = (tenant: string, collection = 'config'): string => `/tenants/${encodeURIComponent(tenant)}/collections/${collection}`

/** Returns the violations, and the outcomes of all commands. */
export async function runModel (
  t: Test, options: ModelOptions
): Promise<{ violations: string[], outcomes: Outcome[] }> {
  const random = new Random(options.seed)
  const cluster = new Cluster(t, {}, options.program)
  const first = await cluster.add()
  await Promise.all([1, 2].map(() => cluster.add({ CHANGEWELL_JOIN: first.proxy.address })))
  await cluster.settled()
  const model = new Model(t, cluster, random, options)
  await model.setUp()
  for (const round of planRounds(random, options.extraRounds)) {
    if (!model.isOver) await model.play(round)
  }
  model.isOver = true
  return model
}

class Model {
  readonly violations: string[] = []
  readonly outcomes: Outcome[] = []
  isOver = false
  readonly #t: Test
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #options: ModelOptions
  readonly #folder: string
  #consumers: ModelConsumer[] = []
  #store: Store = {}
  /** Serves the writers and the checks. It is never frozen during its round. */
  #node: ClusterNode

  constructor (t: Test, cluster: Cluster, random: Random, options: ModelOptions) {
    this.#t = t
    this.#cluster = cluster
    this.#random = random
    this.#options = options
    this.#folder = tempDir(t)
    this.#node = cluster.nodes[0]!
  }

  async setUp (): Promise<void> {
    const node = this.#node
    for (const name of tenants) await node.write('POST', '/tenants', { name })
    for (const name of ['config', 'other', 'noise']) await node.write('POST', '/tenants/acme/collections', { name })
    await node.write('POST', '/tenants/acme%2Fprod/collections', { name: 'config' })
    for (const name of tenants.slice(0, 2)) await node.write('PUT', `${pathOf(name)}/sharing`, undefined)
    for (const key of keys) await node.write('PUT', `${pathOf('acme')}/keys/${key}`, { data: 'good' })
    await node.write('PUT', `${pathOf('acme', 'other')}/keys/A`, { data: 'other' })
    await this.#cluster.checksum()
    const launcher = (at: number) => ({
      folder: this.#folder,
      start: (args: string[]) => this.#start(this.#cluster.nodes[at]!, args),
      isOver: () => this.isOver,
    })
    this.#t.teardown(() => { this.isOver = true })
    this.#consumers = [
      startSync(launcher(0), 'quick', 'acme/prod/config'),
      startSync(launcher(1), 'slow', 'acme/prod/canary/config', { isSlow: true }),
      startRun(launcher(2), 'service', 'acme/prod/config'),
      startSync(launcher(2), 'unrelated', 'acme/other'),
    ]
    await this.#settle('the start')
  }

  async play (round: Round): Promise<void> {
    const title = `${round.fault}, ${round.puts.map(({ tenant, key, value }) => `${tenant} ${key}=${value}`).join(', ')}`
    // The first three consumers have started on the node with the same index.
    const reader = this.#random.pick(readersOf(round.puts[0]!, this.#store, this.#consumers))
    const victim = this.#cluster.nodes[Math.max(0, this.#consumers.indexOf(reader))]!
    this.#node = this.#random.pick(this.#cluster.nodes.filter((node) => node !== victim))
    const lease = (await this.#node.write('POST', '/leases', { ttlSeconds: 600 })).body.id as string
    const endFault = await this.#startFault(round, victim)
    const commands: Array<Promise<Outcome>> = []
    for (const put of round.puts) {
      const { outcome, written, isPastZero } = this.#put(put, round, lease, title)
      commands.push(outcome)
      await written
      if (round.fault === 'slow consumer') await waitFor(isPastZero, 'the first consumer', 120)
    }
    if (round.fault === 'frozen node') await Promise.all(commands)
    // The last command ends with the first rejection, while the earlier one still waits for the slow consumer.
    if (round.fault === 'slow consumer' && round.puts.at(-1)!.value.startsWith('bad')) await commands.at(-1)
    await endFault()
    const outcomes = await Promise.all(commands)
    this.outcomes.push(...outcomes)
    this.#t.comment(`${title}: exit codes ${outcomes.map(({ code }) => code).join(', ')}`)

    const [claimed, actual] = [claimedStore(this.#store, outcomes), await this.#readStore()]
    if (claimed !== null && !isDeepStrictEqual(claimed, actual)) {
      this.violations.push(`${title}: the cluster has ${JSON.stringify(actual)} after ${outcomes.map(({ stderr }) => stderr).join('')}`)
    }
    await this.#node.write('DELETE', `/leases/${lease}`, undefined)
    await this.#repairValues()
    await this.#settle(title)
  }

  /** Returns a function that ends the fault. */
  async #startFault ({ fault }: Round, victim: ClusterNode): Promise<() => unknown> {
    const node = this.#node
    switch (fault) {
      case 'none': return () => {}
      case 'frozen node':
        victim.process.child.kill('SIGSTOP')
        await node.write('PUT', `${pathOf('acme', 'noise')}/keys/leader`, { data: 'elected' })
        return () => victim.process.child.kill('SIGCONT')
      case 'slow consumer':
        writeFileSync(join(this.#folder, gateFile), '')
        return () => rmSync(join(this.#folder, gateFile))
      case 'disturbed consumer':
        for (const consumer of this.#consumers) consumer.disturb()
        return () => {}
      case 'trimming':
        writeFileSync(join(this.#folder, gateFile), '')
        await node.write('PUT', '/cluster/settings', { historyChanges: 3 })
        return async () => {
          const changes = Array.from({ length: 3 }, (_, key) => ({ tenant: 'acme', collection: 'noise', key: `${key}`, data: key }))
          const { revision } = await node.view()
          for (let left = 2; left > 0; left--) await node.write('POST', '/changes', { changes })
          await waitFor(async () => (await node.get(`/changes?since=${revision - 1}`)).status === 410, 'the trimming', 60)
          await node.write('PUT', '/cluster/settings', { historyChanges: null })
          rmSync(join(this.#folder, gateFile))
        }
    }
  }

  #put (planned: Put, round: Round, lease: string, title: string) {
    const put = { ...planned, bakes: planned.bakes && this.#options.canBake }
    const readers = readersOf(put, this.#store, this.#consumers)
    // A command with a fault may fail at the end of its time, so this time is short.
    const isDecided = mustSucceed(round) || (round.fault === 'none' && round.puts.length === 1)
    const faultSeconds = round.fault === 'slow consumer' ? 20 : 6
    const command = this.#start(this.#node, [
      'put', `${put.tenant}/config`, put.key, '--text', put.value, '--wait', `${isDecided ? 90 : faultSeconds}s`,
      ...put.undoes ? ['--revert-on-failure'] : [],
      ...put.isLeased ? ['--lease', lease] : [],
      ...put.bakes ? ['--bake', put.value.startsWith('crash') ? '60s' : '1s'] : [],
    ])
    const outcome = command.ended.then((result) => {
      const revision = /^revision (\d+)/.exec(result.stdout)?.[1]
      const outcome = { ...result, put, revision: revision === undefined ? undefined : Number(revision) }
      this.violations.push(...falseClaims(outcome, round, readers).map((claim) => `${title}: ${put.value}: ${claim}: ${result.stderr}`))
      return outcome
    })
    const isPastZero = (): boolean => /^[1-9]\d* of /m.test(command.output.stderr) || command.child.exitCode !== null
    return { outcome, isPastZero, written: command.waitForOutput(/^revision/).catch(() => {}) }
  }

  #start (node: ClusterNode, args: string[]): RunningCommand {
    const installation = { program: [process.execPath, this.#options.program] as [string, string], cwd: this.#folder }
    return start(this.#t, args, { CHANGEWELL_URL: node.url, HOME: this.#folder }, installation)
  }

  async #readStore (): Promise<Store> {
    const store: Store = {}
    for (const tenant of tenants) {
      await waitFor(async () => {
        const { status, body } = await this.#node.get(`${pathOf(tenant)}/keys?consistency=linearizable`)
        const list = (body.keys ?? []) as Array<{ key: string, data: string }>
        store[tenant] = Object.fromEntries(list.map(({ key, data }) => [key, data]))
        return status < 500
      }, 'a leader')
    }
    return store
  }

  /** Replaces the bad values that remain, and the defaults that a lease has deleted. */
  async #repairValues (): Promise<void> {
    const store = await this.#readStore()
    for (const tenant of tenants) {
      for (const key of keys) {
        const value = store[tenant]![key]
        if (value?.startsWith('good') ?? tenant !== 'acme') continue
        await this.#node.write('PUT', `${pathOf(tenant)}/keys/${key}`, { data: 'good' })
      }
    }
  }

  /** Waits until each program has the current values, and is listed as current. */
  async #settle (title: string): Promise<void> {
    const store = this.#store = await this.#readStore()
    const behind = () => this.#consumers.filter(({ tenant, collection, current }) => (
      !isDeepStrictEqual(current(), collection === 'config' ? effectiveValues(store, tenant) : { A: 'other' })))
    let listed: Consumer[] = []
    await waitFor(async () => {
      const { body } = await this.#node.get('/tenants/acme/consumers?descendants=true')
      listed = ((body.consumers ?? []) as Consumer[]).filter(({ state }) => state !== 'silent')
      const isListed = listed.length === this.#consumers.length && listed.every(({ state }) => state === 'current')
      return isListed && behind().length === 0 && isDeepStrictEqual(body.unreachable, [])
    }, 'the consumers', 75).catch(() => {
      const states = listed.map(({ name, state }) => `${name} ${state}`)
      this.violations.push(`${title}: old values in [${behind().map(({ name }) => name)}], listed as [${states}]`)
      this.isOver = true
    })
  }
}
