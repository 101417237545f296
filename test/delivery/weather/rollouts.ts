import { supportedClusterVersion } from '../../../model/cluster-version.ts'
import { listResults } from '../../../model/program-result.ts'
import { isRolling, type Creation, type ProposalRecord } from '../../../model/proposal-record.ts'
import type { ProgramRequests, Signal } from '../../../model/requests.ts'
import { hasStarted, type HealthTarget, type StageRequest } from '../../../model/rollout-record.ts'
import type { HealthResult } from '../../../model/rollout/health-log.ts'
import { refusedParts } from '../../../model/trial.ts'
import type { Command, CommandDraft, Operation, Outcome } from '../../../model/types.ts'
import type { Verdict } from '../../../model/verdict/types.ts'
import { Inquiries, type VerdictQuery } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import { pickOf, programOf } from '../../../plugins/features/delivery/consumers/sighting.ts'
import { Tail } from '../../../plugins/feed/tail.ts'
import type { LeaderContext } from '../../../plugins/features/delivery/proposals/keeper.ts'
import { finishedRollout } from '../../../plugins/features/delivery/proposals/stages.ts'
import { finalWrite } from '../../../plugins/features/delivery/proposals/step-writes.ts'
import { RolloutAlarms } from '../../../plugins/features/delivery/rollouts/alarms.ts'
import { RolloutDriver } from '../../../plugins/features/delivery/rollouts/driver.ts'
import { TrialDelivery } from '../../../plugins/features/delivery/trials/delivery.ts'
import { Effects } from '../../../plugins/features/delivery/trials/effects.ts'
import { viewOf, type ViewContext } from '../../../plugins/features/delivery/trials/reached.ts'
import { Database } from '../../../storage/database/database.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import { startProposal } from '../../support/database/start-proposal.ts'
import type { Random } from '../../support/random.ts'
import { MemoryStore } from '../../support/store/memory-store.ts'
import type { Cluster, Feed, Node, Reader, State, Stream } from './cluster.ts'

const tickMs = 250

/** The time for which a new process with a copy waits for the leader. See `admitToTrials`. */
const admissionMs = 1500

const place = { tenant: 'acme', collection: 'env' }

export const ring = 'canary'
const ringTenant = `${place.tenant}/${ring}`

export interface RolloutOptions {
  /** The processes read the ring instead of its parent. */
  isInRing?: boolean
  /** Returns a function that replaces `propose`, and sees each write of the cluster. */
  observe?: (context: LeaderContext) => LeaderContext['propose']
  /** Answers the health check `errors`, which `protect` registers. */
  healthOf?: (target: HealthTarget) => HealthResult
  /** Sees each verdict of the driver and the alarms. */
  onVerdict?: (now: number, verdict: Verdict) => void
}

/** The real driver, alarms, verdict and delivery of trials. All nodes share one database, and a write takes no time. */
export class Rollouts implements Feed {
  readonly #isInRing: boolean
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #database: Database
  readonly #tail: Tail
  readonly #delivery: TrialDelivery
  readonly #driver: RolloutDriver
  readonly #alarms: RolloutAlarms
  /** Each function updates one stream. */
  readonly #streams = new Set<(isWrite: boolean) => void>()
  #started = 0
  #applied: Promise<any> = Promise.resolve()

  private constructor (cluster: Cluster, random: Random, database: Database, options: RolloutOptions) {
    const { isInRing = false, observe = ({ propose }) => propose } = options
    const { now } = cluster.clock
    const effects = new Effects(database)
    this.#isInRing = isInRing
    this.#cluster = cluster
    this.#random = random
    this.#database = database
    this.#tail = new Tail(0, 1e7)
    this.#delivery = new TrialDelivery(database, effects)
    const leader: LeaderContext = {
      database,
      now,
      time: now,
      leaderTerm: () => cluster.leader && cluster.term,
      propose: (write) => this.#apply(write),
    }
    const observed = (verdict: Verdict): Verdict => {
      options.onVerdict?.(now(), verdict)
      return verdict
    }
    const context = {
      ...leader,
      propose: observe(leader),
      judge: (_: string, query: VerdictQuery) => this.#inquiries().judge(query).then(observed),
    }
    const viewContext: ViewContext = { database, time: now, members: (_, scope) => this.#inquiries().members(scope) }
    this.#alarms = new RolloutAlarms(context)
    this.#driver = new RolloutDriver({
      ...context,
      listConsumers: (_, query) => this.#inquiries().list(query),
      members: viewContext.members,
      async viewTrial ({ id, rollout }) {
        const view = await viewOf(viewContext, '', await effects.of(id), { id, trial: rollout!.trial })
        const judge = view.judge.bind(view)
        view.judge = (...args) => observed(judge(...args))
        return view
      },
      checkHealth: async (_, target) => options.healthOf?.(target) ?? { result: 'good' },
      authorRefusal: () => null,
      describe: ({ code }) => code,
    })
    database.onChanges((changes) => {
      this.#tail.push(changes)
      for (const update of this.#streams) update(changes.some(({ scope }) => scope.tenants.length > 0))
    })
  }

  /** Becomes the feed of the cluster. */
  static async open (cluster: Cluster, random: Random, options: RolloutOptions = {}): Promise<Rollouts> {
    const rollouts = cluster.feed = new Rollouts(cluster, random, await Database.open(new MemoryStore()), options)
    const then: Operation[] = [{ type: 'tenant-create', tenant: place.tenant }, { type: 'collection-create', ...place }, put('old')]
    if (options.isInRing) then.push({ type: 'tenant-create', tenant: ringTenant, ring: true })
    await rollouts.#apply({ kind: 'bootstrap', clusterId: 'weather' })
    await rollouts.#apply({ kind: 'cluster-version', version: supportedClusterVersion })
    await rollouts.#apply({ kind: 'write', compare: [], then })
    return rollouts
  }

  get source (): Feed['source'] {
    const tenant = this.#isInRing ? ringTenant : place.tenant
    return { tenants: [...this.#database.catalog.tenantByName(tenant)!.path], inherit: this.#isInRing }
  }

  /** Shares the key with `acme/staging` and `acme/production`, and protects the second. */
  async protect (stages: StageRequest[], requireTrial: boolean): Promise<void> {
    const tenants = ['acme/staging', 'acme/production'].map((tenant): Operation => ({ type: 'tenant-create', tenant }))
    const sharing: Operation = { type: 'collection-update', ...place, data: Buffer.from('{"shared":true}') }
    await this.#apply({ kind: 'write', compare: [], then: [...tenants, sharing] })
    const check = { name: 'errors', url: 'http://127.0.0.1/', type: 'http', headers: {}, timeoutMs: 1000 } as const
    await this.#apply({ kind: 'settings', settings: { healthChecks: [check] } })
    const change = { action: 'protect' as const, stages, exempt: [], ...requireTrial && { requireTrial } }
    await this.#apply({ kind: 'guard', tenant: 'acme/production', change })
  }

  pathOf (tenant: string): number[] {
    return [...this.#database.catalog.tenantByName(tenant)!.path]
  }

  /** The newest rollout. */
  get record (): ProposalRecord {
    return this.#database.proposals.byId.get(this.#started)!
  }

  /** Lists the events since the start, for a failure. */
  describeEvents (): string {
    const [start, ...events] = this.record.events
    return events.map(({ type, timestamp, reason }) => {
      const seconds = Math.round((timestamp - start!.timestamp) / 1000)
      return `${seconds} s ${type}${reason === undefined ? '' : ` (${reason})`}`
    }).join(', ')
  }

  async start (stages: StageRequest[], expect?: Signal[]): Promise<void> {
    const draft = await startProposal(this.#database, [put('new')], stages)
    if (expect !== undefined) (draft.step as Creation).proposal.rollout!.expect = expect
    this.#started++
    await this.#apply(draft)
    if (this.#started === 1) await this.#tick()
  }

  /** Starts a rollout of another key beside the first one. Returns a function that reads its record. */
  async startOther (stages: StageRequest[]): Promise<() => ProposalRecord> {
    await this.#apply(await startProposal(this.#database, [{ ...put('new'), key: 'OTHER' }], stages))
    const id = this.#database.proposals.counters.lastId
    return () => this.#database.proposals.byId.get(id)!
  }

  /** Makes the last write at once, like a person. */
  async finish (requests: ProgramRequests[]): Promise<void> {
    const { record } = this
    const content = await readProposalContent(this.#database.store, record.id)
    const rollout = { ...finishedRollout(this.#database, record.rollout!, listResults([])), requests }
    await this.#apply(finalWrite(record, content, { state: 'applied', event: { type: 'finished' }, rollout }))
  }

  /** Writes a value without a rollout. Returns a function that judges the write, like `--wait`. */
  async write (value: string): Promise<() => Promise<Verdict>> {
    const since = this.#database.revision
    const writtenAt = this.#cluster.clock.now()
    await this.#apply({ kind: 'write', compare: [], then: [put(value)] })
    const query = { tenant: 0, since, until: this.#database.revision, writtenAt, bakeMs: 0, watchedMs: 0 }
    return () => this.#inquiries().judge(query)
  }

  open (node: Node, { report, receive }: Reader): Stream {
    const { clock } = this.#cluster
    const { recorder } = node.exchange!
    const { tenants: path, inherit } = report
    const key = report.streamKey!
    const pick = pickOf(path.at(-1)!, key)
    const isNew = report.job !== true && recorder.announce({ ...report, intervalSeconds: 1 }, '', pick)
    let [state, trial, isClosed]: [State | null, string | undefined, boolean] = [null, undefined, false]
    let lines: ReturnType<TrialDelivery['open']> | undefined
    const onTrial = (id: string | undefined): void => {
      trial = id
      recorder.setTrial(key, id)
    }
    const read = async (): Promise<void> => {
      if (isClosed) return
      lines ??= this.#delivery.open({ pick, path, inherit, inTurn: (action) => action(), onTrial })
      while (lines.isDue()) await lines.next()
      state = { revision: this.#database.revision, trial, hasChange: trial !== undefined || this.#isChangeWritten }
      receive()
    }
    const update = (isWrite: boolean): void => {
      if (lines !== undefined && (isWrite || lines.isDue())) clock.after(this.#random.between(1, 50), read)
    }
    const admit = (afterMs: number): void => clock.after(afterMs, () => lines === undefined ? read() : undefined)
    const waits = isNew && this.#delivery.rolloutsIn(programOf(report)).length > 0
    if (waits && this.#cluster.leader !== null) void this.#driver.nextLook(1).then(() => admit(5))
    admit(waits ? admissionMs : 1)
    this.#streams.add(update)
    return {
      state: () => state,
      close: () => {
        isClosed = true
        this.#streams.delete(update)
      },
    }
  }

  onRejection (report: Report): void {
    const [part] = refusedParts(report)
    if (part === undefined) this.#alarms.add(report.tenants)
    else this.#alarms.addRefusal(part, { ...report })
  }

  /** True if the tenant of the processes has the new value, also as an override. */
  get #isChangeWritten (): boolean {
    const record = this.#database.proposals.byId.get(this.#started)
    if (record === undefined) return false
    return record.state === 'applied' || (this.#isInRing && isRolling(record) && record.rollout!.stages.some(hasStarted))
  }

  async #tick (): Promise<void> {
    this.#cluster.clock.after(tickMs, () => this.#tick())
    if (this.#cluster.leader !== null) await this.#alarms.tick()
    await this.#driver.tick()
  }

  #inquiries (): Inquiries {
    const { leader, nodes, clock: { now } } = this.#cluster
    return new Inquiries({
      exchange: leader!.exchange!,
      reading: { database: this.#database, tail: this.#tail, limits: { pageBytesMax: 1e6, pageScanMax: 1e4 } },
      nodeId: () => leader!.id,
      members: () => new Map(nodes.map(({ id }) => [id, id])),
      now,
      timeOf: ({ writtenAt }) => writtenAt,
    })
  }

  /** Two rollouts can write at the same time. */
  #apply (draft: CommandDraft): Promise<Outcome> {
    return (this.#applied = this.#applied.then(() => this.#applyNext(draft)))
  }

  async #applyNext (draft: CommandDraft): Promise<Outcome> {
    const { clock, term } = this.#cluster
    const command = { ...draft, timestamp: Math.floor(clock.now()) } as Command
    const [outcome] = await this.#database.apply([{ index: this.#database.applied.index + 1, term, command }])
    return outcome!
  }
}

function put (value: string): Operation {
  return { type: 'put', ...place, key: 'MODE', data: Buffer.from(JSON.stringify(value)) }
}
