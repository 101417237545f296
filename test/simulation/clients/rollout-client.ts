import { encodeCollectionUpdate } from '../../../model/collection-update.ts'
import { writeOf, type ProposalRecord } from '../../../model/proposal-record.ts'
import type { Operation, CommandDraft, SingleCommand } from '../../../model/types.ts'
import { stepWrite } from '../../../plugins/features/delivery/proposals/step-writes.ts'
import type { Database } from '../../../storage/database/database.ts'
import { startProposal } from '../../support/database/start-proposal.ts'
import { LastWriteCheck } from '../checks/last-writes.ts'
import { badValue, collection, harmfulValue, parent, rings, RolloutCheck } from '../checks/rollouts.ts'
import { TrialStepCheck } from '../checks/trial-steps.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'
import { NodeRollouts } from '../nodes/rollouts.ts'
import { clockOf } from './receipts.ts'
import { RolloutConsumers } from './rollout-consumers.ts'
import { TrialProcesses } from './trial-processes.ts'

const thinkMicros = 10_000

const healthCheck = { name: 'errors', url: 'http://127.0.0.1', type: 'http', headers: {}, timeoutMs: 1000 } as const

const places: Operation[] = [
  { type: 'tenant-create', tenant: parent },
  { type: 'collection-create', tenant: parent, collection },
  ...rings.map((ring): Operation => ({ type: 'tenant-create', tenant: `${parent}/${ring}`, ring: true })),
]

/** The services inherit `env`, and `extra` while it is shared, but never `private`. */
const services: Operation[] = [
  ...['web', 'billing', 'own'].map((name): Operation => ({ type: 'tenant-create', tenant: `${parent}/${name}` })),
  ...['extra', 'private'].map((collection): Operation => ({ type: 'collection-create', tenant: parent, collection })),
  share(collection, true),
  { ...put(parent, 'constant', 1), collection: 'extra' },
  { type: 'collection-create', tenant: `${parent}/own`, collection },
  put(`${parent}/own`, 'contested', 'own'),
  put(`${parent}/own`, 'undisturbed', 'own'),
]

const trialStages = [['10%'], ['10%', '50%'], ['25%', '40%'], [rings[0]!, '10%'], [rings[0]!, '25%']]

/** Starts one rollout after the other, and interferes with them as people do. */
export class RolloutClient {
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #workers = new WeakMap<Database, NodeRollouts>()
  readonly #consumers: RolloutConsumers
  readonly #processes: TrialProcesses | null
  /** Until this time, the cluster has version 3, which does not watch the last write. */
  readonly #upgradeMicros: number
  /** The terms in which a request has no result yet. */
  readonly #busyTerms = new Set<number>()

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
    this.#consumers = new RolloutConsumers(env, cluster.committedLog)
    this.#processes = env.plan.hasTrials ? new TrialProcesses(env, cluster, (node) => this.#workersOf(node)) : null
    const upgrades = !env.plan.hasTrials && env.random.chance(0.25)
    this.#upgradeMicros = upgrades ? env.random.below(env.plan.faultsEndMicros) : 0
    cluster.checks.add(new RolloutCheck(env, cluster))
    cluster.checks.add(new LastWriteCheck(env, cluster))
    if (this.#processes !== null) cluster.checks.add(new TrialStepCheck(env, this.#processes))
  }

  start (): void {
    this.#env.events.after(thinkMicros, async () => {
      this.start()
      const awake = this.#cluster.up.filter(({ isPaused }) => !isPaused)
      for (const node of awake) this.#workersOf(node).tick()
      if (awake.length > 0 && this.#env.random.chance(0.5)) this.#consume(this.#env.random.pick(awake))
      await this.#processes?.tick(awake)
      for (const node of awake) if (node.expiry!.leaderTime !== null) await this.#request(node)
    })
  }

  /** Describes a rollout, a watch or a trial that has not ended, or is null. */
  get blocker (): string | null {
    const { active, watched, withdrawing } = this.#cluster.ahead.machine.database.proposals
    const [record] = [...active.values(), ...watched.values(), ...withdrawing.values()]
    if (record === undefined) return this.#processes?.blocker ?? null
    return `rollout ${record.id} is still at ${JSON.stringify(record.events.at(-1))}`
  }

  #workersOf (node: SimNode): NodeRollouts {
    const { database } = node.machine
    const workers = this.#workers.get(database) ??
      new NodeRollouts(this.#env, this.#cluster, node, this.#consumers, this.#processes)
    this.#workers.set(database, workers)
    return workers
  }

  #consume (node: SimNode): void {
    const { revision, catalog } = node.machine.database
    if (this.#consumers.receive(revision)) this.#workersOf(node).alarms.add(catalog.tenant(`${parent}/${rings[0]}`)!.path)
  }

  async #request (leader: SimNode): Promise<void> {
    const { term } = leader.status
    const request = this.#busyTerms.has(term) ? null : await this.#nextRequest(leader.machine.database)
    if (request === null) return
    this.#busyTerms.add(term)
    const command = { ...request, timestamp: clockOf(leader, this.#env.events.now) } as SingleCommand
    leader.requestWrite(command, () => this.#busyTerms.delete(term))
  }

  async #nextRequest (database: Database): Promise<CommandDraft | null> {
    const { random, faultsEnded, events } = this.#env
    const [record] = database.proposals.active.values()
    if (record?.rollout!.isHeld === true && random.chance(0.1)) return decision(record, 'resumed')
    const [watched] = database.proposals.watched.values()
    if (watched !== undefined && this.#overwrites(watched)) return write(put(parent, 'contested', `emergency ${events.now}`))
    if (faultsEnded) return null
    const lastVersion = this.#processes === null ? 4 : 5
    const version = events.now < this.#upgradeMicros ? 3 : lastVersion
    if (database.clusterVersion < version) return { kind: 'cluster-version', version }
    if (database.settings.healthChecks === undefined) return { kind: 'settings', settings: { healthChecks: [healthCheck] } }
    if (database.catalog.tenant(parent) === null) return write(...places, ...this.#processes === null ? [] : services)
    if (record !== undefined) return this.#interference(record)
    return watched === undefined || random.chance(0.05) ? await this.#newRollout(database) : null
  }

  /** A person who sees a rejection races with the undo of the cluster. */
  #overwrites (watched: ProposalRecord): boolean {
    const { previous, revision } = writeOf(watched)!
    const isRejected = this.#consumers.valuesIn(parent, previous!, revision) === 'rejected'
    return this.#env.random.chance(isRejected ? 0.15 : 0.02)
  }

  #newRollout (database: Database): Promise<CommandDraft> {
    const { random, events } = this.#env
    const stages = (this.#processes === null ? rings : random.pick(trialStages)).map((ring) => (
      { ring, seconds: random.pick([0, 3, 8]), ...random.chance(0.5) && { check: healthCheck.name } }))
    // The harm shows before the end of the watch, which lasts as long as the longest stage.
    const delayMs = random.pick([0, 0.5, 1]) * 1000 * Math.max(...stages.map(({ seconds }) => seconds))
    const value = random.weighted<unknown>([[1, badValue], [2, harmfulValue(events.now, delayMs)], [2, events.now]])
    const puts = [put(parent, 'contested', value), put(parent, 'undisturbed', value)]
    return startProposal(database, [...puts, ...this.#processes === null ? [] : this.#furtherChanges(database)], stages)
  }

  /** Returns changes that only a trial can test, or that no service may see. */
  #furtherChanges ({ catalog }: Database): Operation[] {
    const { random, events } = this.#env
    const isShared = catalog.tenant(parent)!.collections.get('extra')!.shared === true
    const exists = this.#processes!.hasKey(parent, 'optional')
    return [
      { ...put(parent, 'password', events.now), collection: 'private' },
      exists ? { type: 'delete' as const, tenant: parent, collection, key: 'optional' } : put(parent, 'optional', 1),
      share('extra', !isShared),
    ].filter(() => random.chance(0.6))
  }

  #interference (record: ProposalRecord): CommandDraft | null {
    const { random } = this.#env
    if (this.#processes !== null && random.chance(0.05)) {
      // An override changes the differences in a running trial.
      const place = { tenant: `${parent}/web`, collection, key: 'undisturbed' }
      return write(random.chance(0.5) ? put(place.tenant, place.key, 'own') : { type: 'delete', ...place })
    }
    const ring = `${parent}/${random.pick(rings)}`
    return random.weighted<CommandDraft | null>([
      [300, null],
      [8, decision(record, 'paused')],
      [1, decision(record, 'aborted')],
      [1, write(put(parent, 'contested', 'emergency'))],
      [1, write(put(ring, 'contested', 'pinned'))],
      [2, write({ ...put(ring, 'contested', 'patched'), keepsExpiry: true })],
      [2, write({ type: 'delete', tenant: ring, collection, key: 'contested' })],
    ])
  }
}

function put (tenant: string, key: string, value: unknown): Operation {
  return { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(value)) }
}

function share (collection: string, shared: boolean): Operation {
  return { type: 'collection-update', tenant: parent, collection, data: encodeCollectionUpdate({ shared }) }
}

function write (...then: Operation[]): CommandDraft {
  return { kind: 'write', compare: [], then }
}

function decision (record: ProposalRecord, type: 'paused' | 'resumed' | 'aborted'): CommandDraft {
  const { isHeld, ...rollout } = record.rollout!
  return stepWrite(record, {
    state: type === 'resumed' ? 'running' : type,
    event: { type, identity: 'bob' },
    rollout: type === 'paused' ? { ...rollout, isHeld: true } : rollout,
  })
}
