import { isDeepStrictEqual } from 'node:util'
import { isWithdrawing, withdrawalStartOf } from '../../../model/proposal-record.ts'
import { servedTrialOf } from '../../../model/rollout-record.ts'
import { picksOf, trialPartOf } from '../../../model/trial.ts'
import type { End } from '../../../model/verdict/types.ts'
import type { Scope } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import type { Member } from '../../../plugins/features/delivery/consumers/members.ts'
import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import type { StreamTrial } from '../../../plugins/feed/stream.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'
import { Violation } from '../../support/consistency/violation.ts'
import { describeLines, differencesOf, lineOf, valuesOf, type Line, type Reader } from '../checks/effective-values.ts'
import { badValue, collection, parent, type Change } from '../checks/rollouts.ts'
import { logEvent, type Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'
import { rolloutMillis, type NodeRollouts } from '../nodes/rollouts.ts'

export interface Program extends Reader {
  name: string
  size: number
}

interface SentTrial {
  id: string | null
  lines: Line[]
}

export interface TrialProcess {
  program: Program
  pick: string
  instance: string
  startedAt: number
  end?: End
  /** The last complete state. */
  revision: number
  trial: SentTrial
  trialAt?: number | undefined
  /** The ids of all trials that it has confirmed. */
  confirmed: Set<string>
  stream?: { node: SimNode, database: Database, lines: StreamTrial, trial: SentTrial }
  /** It reads nothing before this time, but still reports. */
  stalledUntil: number
}

const noTrial: SentTrial = { id: null, lines: [] }

/**
 * The processes that accept trials. They read them from the real delivery of a node, stall, crash and restart. Each of
 * their states is compared with a model. Times are on the clock of rollouts.
 */
export class TrialProcesses {
  readonly all: TrialProcess[] = []
  readonly programs: Program[]
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #workersOf: (node: SimNode) => NodeRollouts
  /** The changes of the parent and its children. */
  readonly #changes: Change[] = []
  /** By revision. */
  readonly #committedAt = [0]

  constructor (env: Environment, cluster: Cluster, workersOf: (node: SimNode) => NodeRollouts) {
    const { random } = env
    this.#env = env
    this.#cluster = cluster
    this.#workersOf = workersOf
    this.programs = [
      { name: 'web', tenant: `${parent}/web`, inherit: true, size: random.pick([3, 5, 9]) },
      { name: 'billing', tenant: `${parent}/billing`, inherit: true, size: random.pick([1, 2]) },
      { name: 'own', tenant: `${parent}/own`, inherit: true, size: 2 },
      { name: 'plain', tenant: `${parent}/web`, inherit: false, size: 1 },
    ]
    for (const program of this.programs) for (let at = 0; at < program.size; at++) this.#start(program, String(at))
  }

  /** After the last rollout, describes a process that lacks the committed values, or is null. */
  get blocker (): string | null {
    this.learn()
    const last = this.#changes.at(-1)?.revision ?? 0
    const running = this.all.filter(({ end }) => end === undefined)
    const behind = running.find(({ trial, revision }) => trial.id !== null || revision < last)
    return behind === undefined ? null : `${behind.pick} is at revision ${behind.revision} with the trial ${behind.trial.id}`
  }

  /** Notes the new changes of the feed. */
  learn (): void {
    for (const text of this.#cluster.committedLog.feed.slice(this.#committedAt.length)) {
      this.#committedAt.push(rolloutMillis(this.#env))
      if (text.includes(parent)) this.#changes.push(JSON.parse(text))
    }
  }

  ageMsOf (revision: number): number {
    return rolloutMillis(this.#env) - this.#committedAt[revision]!
  }

  hasKey (tenant: string, key: string): boolean {
    return valuesOf(this.#changes, { tenant, inherit: false }).has(`${collection}/${key}`)
  }

  members (catalog: Catalog, { includes = () => true }: Scope): Member[] {
    return this.all.flatMap((process): Member[] => {
      const { program, pick, instance, startedAt, end, revision, trial, trialAt, confirmed } = process
      const { name, tenant, inherit } = program
      const tenantId = catalog.tenant(tenant)!.id
      const sentTrial = trial.id ?? undefined
      const rejected = rejects(trial) ? { revision, reason: 'invalid', trial: trial.id! } : undefined
      const refused = rejected === undefined ? [] : [trial.id!]
      const reported = { key: instance, revision, rejected, refused, reportedAt: end?.at ?? rolloutMillis(this.#env) }
      const names = { tenant, tenantId, name, instance, program: `${tenantId} ${name}`, pick, inherit, collections: undefined }
      const trials = { trial: confirmed.has(trial.id!) ? sentTrial : undefined, sentTrial, trialAt }
      return includes(tenantId) ? [{ ...names, ...reported, ...trials, startedAt, end, values: 'applied', wasUnwell: false }] : []
    })
  }

  /** @param awake the nodes that can serve a stream */
  async tick (awake: SimNode[]): Promise<void> {
    const { random, faultsEnded } = this.#env
    const now = rolloutMillis(this.#env)
    this.learn()
    for (const process of this.all.filter(({ end, stalledUntil }) => end === undefined && stalledUntil <= now)) {
      const { node, database } = process.stream ?? {}
      const isLost = node?.isUp !== true || node.machine.database !== database || random.chance(0.1)
      if (isLost) this.#connect(process, awake)
      if (process.stream === undefined || !awake.includes(process.stream.node)) continue
      const canFail = !faultsEnded && process.trial.id !== null
      // A process that misses the end of a trial still reports it during the next one.
      const stalls = canFail && process.stream.lines.isDue() && random.chance(0.25)
      if (stalls) process.stalledUntil = now + random.between(1000, 20_000)
      else if (canFail && random.chance(0.005)) this.#end(process)
      else await this.#read(process)
    }
  }

  #start (program: Program, instance: string): void {
    const [pick, startedAt] = [`${program.name}-${this.all.length}`, rolloutMillis(this.#env)]
    const state = { revision: 0, trial: noTrial, confirmed: new Set<string>(), stalledUntil: 0 }
    this.all.push({ program, pick, instance, startedAt, ...state })
  }

  /** After a long pause, the place has moved, or the rollout has withdrawn its values. */
  #end (process: TrialProcess): void {
    const { random, events, counts } = this.#env
    const at = rolloutMillis(this.#env)
    process.end = { how: random.pick(['lost', 'left']), at, quietSince: at, awaitedUntil: at }
    counts.add('ended processes')
    logEvent(this.#env, process.pick, () => `is ${process.end!.how}`)
    events.after(random.pick([30_000, 800_000, 800_000]), () => this.#start(process.program, process.instance))
  }

  /** A node that is behind the process serves no stream. */
  #connect (process: TrialProcess, awake: SimNode[]): void {
    const { pick, program: { tenant, inherit }, revision } = process
    const nodes = awake.filter(({ machine: { database } }) => (
      database.revision >= revision && database.catalog.tenant(tenant) !== null))
    delete process.stream
    if (nodes.length === 0) return
    const node = this.#env.random.pick(nodes)
    const { database } = node.machine
    const { path } = database.catalog.tenant(tenant)!
    const lines = this.#workersOf(node).delivery.open({ pick, path, inherit, inTurn: (read) => read(), onTrial () {} })
    process.stream = { node, database, lines, trial: noTrial }
  }

  async #read (process: TrialProcess): Promise<void> {
    const { pick, program, stream } = process
    const { node, database, lines } = stream!
    const { random, counts, faultsEnded } = this.#env
    const bytes = lines.isDue() ? await lines.next() : null
    if (bytes !== null) stream!.trial = parseTrial(bytes)
    const { trial } = stream!
    const isNew = !isDeepStrictEqual(trial, process.trial)
    if (isNew && database.revision === process.revision) {
      throw new Violation('fresh revision', `the trial of ${pick} changes at the unchanged revision ${process.revision}`)
    }
    if (database.revision > process.revision) await this.#checkTrial(process, trial, database)
    process.revision = database.revision
    if (!isNew) return
    logEvent(this.#env, pick, () => `gets ${JSON.stringify(trial)} at revision ${process.revision}`)
    process.trial = trial
    process.trialAt = trial.id === null ? undefined : process.trialAt ?? rolloutMillis(this.#env)
    if (trial.id === null) return
    counts.add('trials')
    if (rejects(trial)) {
      const rejected = { revision: process.revision, reason: 'invalid', trial: trial.id }
      const tenants = database.catalog.tenant(program.tenant)!.path
      const report = { name: program.name, instance: process.instance, tenants, rejected }
      this.#workersOf(node).alarms.addRefusal(trial.id, report as Report)
    } else if (!faultsEnded && random.chance(program.size <= 2 ? 0.4 : 0.05)) this.#end(process)
    else process.confirmed.add(trial.id)
  }

  /** A picked process has exactly the differences that it could read after the write. Others have no trial. */
  async #checkTrial ({ pick, program }: TrialProcess, trial: SentTrial, database: Database): Promise<void> {
    const records = [...database.proposals.byId.values()]
    const record = records.find(({ rollout }) => picksOf(servedTrialOf(rollout)).has(pick))
    const assertId = (id: string | null): void => {
      if (trial.id !== id) throw new Violation('trials of picked processes', `${pick} has the trial ${trial.id} instead of ${id}`)
    }
    if (record === undefined) return assertId(null)
    const committed = this.#changes.filter(({ revision }) => revision <= database.revision)
    const { changes } = await readProposalContent(database.store, record.id)
    // A later write of a key wins, until the leader aborts the rollout.
    const later = committed.filter(({ revision }) => revision > record.events[0]!.revision)
    const pending = changes.filter(({ tenant, key }) => (
      key === undefined || !later.some((each) => each.tenant === tenant && each.key === key)))
    const canHideWrite = pending.length < changes.length || changes.some(({ key }) => key === undefined)
    const isAfterAbort = isWithdrawing(record) && database.revision > withdrawalStartOf(record).revision
    if (isAfterAbort && canHideWrite) return assertId(null)
    assertId(trialPartOf(record.id, servedTrialOf(record.rollout)!))
    const before = valuesOf(committed, program)
    const expected = differencesOf(before, valuesOf([...committed, ...pending.map(lineOf)], program))
    const found = describeLines(trial.lines, before)
    if (isDeepStrictEqual(found, expected)) return
    throw new Violation('readable differences', `${pick} gets ${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`)
  }
}

function parseTrial (bytes: Buffer): SentTrial {
  const [head, ...lines] = bytes.toString().trimEnd().split('\n').map((line) => JSON.parse(line))
  return { id: head.trial.id, lines }
}

function rejects ({ lines }: SentTrial): boolean {
  return lines.some(({ data }) => data === badValue)
}
