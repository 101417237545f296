import type { Consumer } from '../../../model/consumer.ts'
import type { ProposalRecord } from '../../../model/proposal-record.ts'
import type { Operation, CommandDraft, SingleCommand } from '../../../model/types.ts'
import type { SurveyRange } from '../../../plugins/consumers/tenant-survey.ts'
import { stepWrite } from '../../../plugins/proposals/step-writes.ts'
import type { Database } from '../../../storage/database/database.ts'
import { startProposal } from '../../support/database/start-proposal.ts'
import { badValue, collection, parent, rings, RolloutCheck } from '../checks/rollouts.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'
import { NodeRollouts } from '../nodes/rollouts.ts'
import { clockOf } from './receipts.ts'

const thinkMicros = 10_000

const healthCheck = { name: 'errors', url: 'http://127.0.0.1', type: 'http', headers: {}, timeoutMs: 1000 } as const

const places: Operation[] = [
  { type: 'tenant-create', tenant: parent },
  { type: 'collection-create', tenant: parent, collection },
  ...rings.map((ring): Operation => ({ type: 'tenant-create', tenant: `${parent}/${ring}`, ring: true })),
]

/** Starts one rollout after the other, interferes with them as people do, and acts as the consumer of each ring. */
export class RolloutClient {
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #workers = new WeakMap<Database, NodeRollouts>()
  /** The revision that the consumers have received. */
  #revision = 0
  /** The terms in which a request has no result yet. */
  readonly #busyTerms = new Set<number>()

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
    cluster.checks.add(new RolloutCheck(env, cluster))
  }

  start (): void {
    this.#env.events.after(thinkMicros, async () => {
      this.start()
      const awake = this.#cluster.up.filter(({ isPaused }) => !isPaused)
      for (const node of awake) this.#workersOf(node).tick()
      if (awake.length > 0 && this.#env.random.chance(0.5)) this.#consume(this.#env.random.pick(awake))
      for (const node of awake) if (node.expiry!.leaderTime !== null) await this.#request(node)
    })
  }

  /** Describes a rollout that has not ended, or is null. */
  get blocker (): string | null {
    const [record] = this.#cluster.ahead.machine.database.proposals.active.values()
    return record === undefined ? null : `rollout ${record.id} is still at ${JSON.stringify(record.events.at(-1))}`
  }

  #workersOf (node: SimNode): NodeRollouts {
    const { database } = node.machine
    const workers = this.#workers.get(database) ??
      new NodeRollouts(this.#env, this.#cluster, node, (ring, range) => this.#consumerOf(database, ring, range))
    this.#workers.set(database, workers)
    return workers
  }

  #consume (node: SimNode): void {
    const { revision, catalog } = node.machine.database
    const hasBadValue = this.#cluster.committedLog.feed.slice(this.#revision + 1, revision + 1).some(isBad)
    this.#revision = Math.max(this.#revision, revision)
    if (!hasBadValue) return
    const tenants = catalog.tenant(`${parent}/${rings[0]}`)!.path
    this.#workersOf(node).alarms.add({ name: 'web', instance: '', inherit: true, intervalSeconds: 5, tenants, revision })
  }

  #consumerOf ({ catalog }: Database, ring: number, { since = 0, until = 0 }: SurveyRange): Consumer {
    const tenant = catalog.tenantById(ring)!.name
    const consumer = { tenant, name: 'web', instance: '', inherit: true, reportedAt: '', ageSeconds: 0, lagSeconds: 0 }
    const revision = this.#revision
    if (revision < until) return { ...consumer, state: 'late', revision, lag: 1 }
    if (!isBad(this.#cluster.committedLog.feed[until]!)) return { ...consumer, state: 'current', revision, lag: 0 }
    return { ...consumer, state: 'rejected', revision: since, lag: 1, rejected: { revision: until, reason: 'invalid' } }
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
    if (faultsEnded) return null
    if (database.clusterVersion < 3) return { kind: 'cluster-version', version: 3 }
    if (database.settings.healthChecks === undefined) return { kind: 'settings', settings: { healthChecks: [healthCheck] } }
    if (database.catalog.tenant(parent) === null) return write(...places)
    if (record !== undefined) return this.#interference(record)
    const value = random.chance(0.25) ? badValue : events.now
    const stages = rings.map((ring) => (
      { ring, seconds: random.pick([0, 3, 8]), ...random.chance(0.5) && { check: healthCheck.name } }))
    return startProposal(database, [put(parent, 'contested', value), put(parent, 'undisturbed', value)], stages)
  }

  #interference (record: ProposalRecord): CommandDraft | null {
    const { random } = this.#env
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

function isBad (change: string): boolean {
  return change.includes(badValue)
}

function put (tenant: string, key: string, value: unknown): Operation {
  return { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(value)) }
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
