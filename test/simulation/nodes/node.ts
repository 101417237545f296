import { encodeCommand } from '../../../model/command.ts'
import type { Outcome, SingleCommand, WriteCommand } from '../../../model/types.ts'
import {
  allMembers, type Configuration, type Core, type EntryId, type HardState, type Message, type NodeId, type
  ProposeResult, type ProposedEntry, type Snapshot, type SoftState, type Status, type TraceEvent,
} from '../../../plugins/raft/core/index.ts'
import type {
  ApplyRequest, Driver, DriverIo, PersistRequest, EntryOutcome,
} from '../../../plugins/raft/runtime/driver.ts'
import type { Checks } from '../checks/checks.ts'
import { jitter, logEvent, type Environment } from '../environment/environment.ts'
import { Applier, type ApplyCallback } from './applier.ts'
import { describeEvent } from './describe.ts'
import { Disk, type DiskOwner } from './disk.ts'
import type { NodeExpiry } from './expiry.ts'
import { LogImage } from './log-image.ts'
import type { SnapshotContents, StateMachine } from './state-machine.ts'

/** The parts of the cluster that a node uses. */
export interface ClusterServices {
  checks: Checks
  /** Returns null if this run has no leases. */
  startExpiry (node: SimNode): NodeExpiry | null
  send (message: Message): void
  /** Transfers the contents of a snapshot, then delivers the message. */
  transfer (message: Extract<Message, { type: 'snapshot' }>, contents: SnapshotContents, report: (arrived: boolean) => void): void
}

export type WriteCallback = (outcome: EntryOutcome<Outcome | null>) => void

/** Called with the node when its database is ready for the read, or with null if the read must be retried. */
export type ReadCallback = (node: SimNode | null) => void | Promise<void>

/** The initial contents of a node's disk. */
export interface NodeStart {
  machine: StateMachine
  hardState: HardState
  before: EntryId
}

interface RunningNode {
  core: Core
  driver: Driver<Outcome | null>
  applier: Applier
  expiry: NodeExpiry | null
}

/** Number of created snapshots to keep for transfers in progress. */
const createdSnapshotsMax = 4

/** Number of received snapshots to keep. Many snapshots can arrive while a slow disk writes the first one. */
const receivedSnapshotsMax = 50

/** A simulated process and its disk. It runs the real Raft core and the real driver. */
export class SimNode implements DriverIo<Outcome | null>, DiskOwner {
  readonly id: NodeId
  readonly name: string
  readonly disk: Disk
  readonly machine: StateMachine
  /** Role and leader as last reported by the driver. */
  soft: SoftState = { leader: null, role: 'follower' }
  /** All configurations that were active since the previous turn, oldest first. */
  configurations: Configuration[] = []
  /** Ticks since the node started. */
  ticks = 0
  /** Whether the disk is permanently lost. */
  diskLost = false
  diskFull = false
  /** Called when the node next writes to its disk. */
  onWrite: (() => void) | null = null
  tickMicros: number
  /** Difference between the clock of the node and the virtual time. */
  readonly skewMillis: number
  readonly #env: Environment
  readonly #cluster: ClusterServices
  #running: RunningNode | null = null
  /** Counts starts and stops, to ignore callbacks from an earlier run. */
  #runs = 0
  #hasBeenMember = false
  #turnScheduled = false
  #failing = false
  #pausedUntil = 0
  /** Start of each pending disk write, in ticks. */
  #writes: number[] = []
  readonly #reads = new Map<string, ReadCallback>()
  /** Commands that the next turn proposes. */
  #requested: Array<{ command: SingleCommand, callback: WriteCallback }> = []
  #created: SnapshotContents[] = []
  #received: SnapshotContents[] = []

  constructor (env: Environment, cluster: ClusterServices, id: NodeId, name: string, start: NodeStart) {
    this.#env = env
    this.#cluster = cluster
    this.id = id
    this.name = name
    this.machine = start.machine
    this.disk = new Disk(env, this, new LogImage(start.hardState, start.before))
    const { tickMicros, tickSpread } = env.plan
    this.tickMicros = Math.round(tickMicros * (1 + env.random.between(-tickSpread, tickSpread) / 100))
    if (this.tickMicros !== tickMicros) env.counts.add('clock rate errors')
    this.skewMillis = env.random.between(-500, 500)
  }

  get isUp (): boolean {
    return this.#running !== null
  }

  /** Available only while the node is up. */
  get core (): Core {
    return this.#running!.core
  }

  get status (): Status {
    return this.core.status
  }

  get expiry (): NodeExpiry | null {
    return this.#running?.expiry ?? null
  }

  get isPaused (): boolean {
    return this.#env.events.now < this.#pausedUntil
  }

  /** Stops the process for a while, as SIGSTOP does. Its monotonic clock continues, but it misses its ticks. */
  pause (micros: number): void {
    this.#pausedUntil = this.#env.events.now + micros
  }

  /** Whether the node has ever applied a configuration that contains the node itself. */
  get wasMember (): boolean {
    return this.#hasBeenMember
  }

  /** Ticks since the start of the oldest pending disk write. */
  get writingTicks (): number {
    return this.ticks - (this.#writes[0] ?? this.ticks)
  }

  /** Calls the core, for example to transfer leadership, and schedules a turn of the driver. */
  callCore (call: (core: Core) => void): void {
    call(this.core)
    this.scheduleTurn()
  }

  start (): void {
    const { plan, code } = this.#env
    this.#runs++
    const core = new code.Core(this.#coreOptions())
    const driver = new code.Driver<Outcome | null>(core, this, { diskTicksMax: plan.electionTicks })
    const schedule = (action: () => Promise<void>): void => {
      this.schedule(jitter(this.#env, plan.applyMicros), action)
    }
    const applier = new Applier(schedule, (request) => this.#applyNow(request))
    this.#running = { core, driver, applier, expiry: this.#cluster.startExpiry(this) }
    this.ticks = 0
    this.soft = { leader: null, role: 'follower' }
    this.configurations = [this.machine.configuration]
    const { disk: { firstIndex, lastIndex, durable }, machine: { applied } } = this
    logEvent(this.#env, this.name, () => `starts: log ${firstIndex} to ${lastIndex}, applied ${applied.index}, ` +
      `term ${durable.hardState.term}, commit ${durable.hardState.commit}`)
    this.#cluster.checks.started(this)
    this.#tick()
    this.#scheduleFlush()
    this.scheduleTurn()
  }

  #coreOptions (): ConstructorParameters<typeof Core>[0] {
    const { plan, random, faultsEnded } = this.#env
    return {
      id: this.id,
      storage: this.disk,
      hardState: this.disk.durable.hardState,
      configuration: this.machine.configuration,
      applied: this.machine.applied.index,
      electionTicks: plan.electionTicks,
      heartbeatTicks: plan.heartbeatTicks,
      preVote: plan.preVote || faultsEnded,
      checkQuorum: plan.checkQuorum,
      leaseReads: plan.leaseReads,
      appendBytesMax: plan.appendBytesMax,
      inflightMessagesMax: plan.inflightMessagesMax,
      inflightBytesMax: plan.inflightBytesMax,
      learnerAppendsMax: plan.learnerAppendsMax,
      uncommittedBytesMax: plan.uncommittedBytesMax,
      applyingBytesMax: plan.applyingBytesMax,
      random: (limit) => random.below(limit),
      incarnation: `${this.name}.${this.#runs}`,
      trace: (event) => { this.#onTrace(event) },
    }
  }

  /** Simulates a power loss or a kill. `start` starts the node again. */
  async crash (reason: string): Promise<void> {
    if (this.#running === null) return
    this.#running = null
    this.#runs++
    this.#turnScheduled = false
    this.#failing = false
    this.#pausedUntil = 0
    this.#writes = []
    this.#requested = []
    this.#created = []
    for (const context of [...this.#reads.keys()]) this.readLost(context)
    const snapshot = this.disk.crash()
    if (snapshot === null) {
      if (this.machine.crash(this.#env.random) > 0) this.#env.counts.add('state machine rollbacks')
    } else await this.machine.install(this.#contentsOf(snapshot))
    this.#received = []
    await this.machine.open()
    logEvent(this.#env, this.name, () => `stops (${reason}): keeps log ${this.disk.firstIndex} to ${this.disk.lastIndex}, ` +
      `applied ${this.machine.applied.index}`)
  }

  receive (message: Message, contents?: SnapshotContents): void {
    // After a pause, timers run before the node reads its connections.
    const pausedMicros = this.#pausedUntil - this.#env.events.now
    if (pausedMicros > 0) return this.schedule(pausedMicros + 1, () => this.receive(message, contents))
    if (contents !== undefined) this.#received = [...this.#received.slice(1 - receivedSnapshotsMax), contents]
    this.#cluster.checks.received(this, message)
    this.core.step(message)
    this.scheduleTurn()
  }

  /** The callback may never be called, so the calling code needs a timeout. */
  requestWrite (command: SingleCommand, callback: WriteCallback): void {
    this.#requested.push({ command, callback })
    this.scheduleTurn()
  }

  /** Returns false when no leader is known. Otherwise the callback is called later, or never. */
  requestRead (callback: ReadCallback): boolean {
    const context = this.core.readIndex()
    if (context !== null) {
      this.#cluster.checks.reading(this, context)
      this.#reads.set(context, callback)
    }
    this.scheduleTurn()
    return context !== null
  }

  propose (entries: readonly ProposedEntry[]): ProposeResult {
    const result = this.core.propose(entries)
    this.scheduleTurn()
    return result
  }

  /** Schedules a turn of the driver. */
  scheduleTurn (): void {
    const { plan } = this.#env
    if (plan.turnMicros === 0 && !this.isPaused) {
      this.#turn()
    } else if (!this.#turnScheduled) {
      this.#turnScheduled = true
      this.schedule(plan.turnMicros, () => {
        this.#turnScheduled = false
        this.#turn()
      })
    }
  }

  /** Combines the writes of a turn into one entry, as `WriteQueue` does. */
  #proposeRequested (): void {
    const requested = this.#requested
    this.#requested = []
    const writes: WriteCommand[] = []
    const callbacks: WriteCallback[] = []
    for (const { command, callback } of requested) {
      if (command.kind === 'write' && requested.length > 1) {
        writes.push(command)
        callbacks.push(callback)
      } else this.#running!.driver.propose(encodeCommand(command), callback)
    }
    if (writes.length === 0) return
    this.#env.counts.add('combined writes')
    const timestamp = Math.max(...writes.map((write) => write.timestamp))
    this.#running!.driver.propose(encodeCommand({ kind: 'writes', timestamp, writes }), (outcome) => {
      const parts = outcome.result === 'applied' ? (outcome.outcome as Outcome & { ok: true }).parts! : null
      for (const [at, callback] of callbacks.entries()) {
        callback(outcome.result === 'applied' ? { ...outcome, outcome: parts![at]! } : outcome)
      }
    })
  }

  #turn (): void {
    this.#proposeRequested()
    this.#running!.driver.processPending()
    if (this.#failing) {
      this.schedule(0, () => this.crash('disk full'))
      return
    }
    this.#cluster.checks.turned(this)
    if (this.configurations.length > 1) this.configurations = this.configurations.slice(-1)
  }

  #tick (): void {
    this.ticks++
    this.#running!.driver.tick()
    this.scheduleTurn()
    this.schedule(this.tickMicros, () => { this.#tick() })
  }

  /** Runs the action after the delay and after any pause, unless the node stops before. */
  schedule (micros: number, action: () => void | Promise<void>): void {
    const { events } = this.#env
    const run = this.#runs
    events.after(micros, () => {
      if (run !== this.#runs) return
      return this.isPaused ? this.schedule(this.#pausedUntil - events.now, action) : action()
    })
  }

  // The driver calls the following methods.

  persist (request: PersistRequest, done: () => void): void {
    if (this.#failing) return
    this.#cluster.checks.persisting(this, request)
    if (this.diskFull) {
      this.#failing = true
      return
    }
    this.onWrite?.()
    this.#writes.push(this.ticks)
    this.disk.append(request, () => {
      this.#writes.shift()
      done()
      this.scheduleTurn()
    })
  }

  send (message: Message): void {
    if (this.#failing) return
    this.#cluster.checks.sending(this, message)
    if (message.type !== 'snapshot') {
      this.#cluster.send(message)
      return
    }
    const run = this.#runs
    this.#cluster.transfer(message, this.#contentsOf(message.snapshot), (arrived) => {
      if (run !== this.#runs) return
      this.core.reportSnapshot(message.to, arrived)
      this.scheduleTurn()
    })
  }

  apply (request: ApplyRequest, done: ApplyCallback): void {
    this.#running!.applier.add(request, (outcomes) => {
      done(outcomes)
      this.scheduleTurn()
    })
  }

  async #applyNow (request: ApplyRequest): Promise<Array<Outcome | null>> {
    this.#cluster.checks.applying(this, request.entries)
    const outcomes = await this.machine.apply(request)
    this.expiry?.observe()
    this.#cluster.checks.applied(this, request, outcomes)
    return outcomes
  }

  readConfirmed (context: string): void {
    this.#completeRead(context, this)
  }

  readLost (context: string): void {
    this.#completeRead(context, null)
  }

  #completeRead (context: string, node: SimNode | null): void {
    const callback = this.#reads.get(context)
    this.#reads.delete(context)
    if (callback !== undefined) this.#env.events.after(0, () => callback(node?.isUp === true ? node : null))
  }

  softState (state: SoftState): void {
    this.soft = state
  }

  #onTrace (event: TraceEvent): void {
    if (event.event === 'configuration') {
      this.configurations.push(event.configuration)
      this.#hasBeenMember ||= allMembers(event.configuration).includes(this.id)
    }
    if (event.event === 'role' && event.role === 'leader') this.#env.counts.add('elections')
    logEvent(this.#env, this.name, () => describeEvent(event))
  }

  // The disk calls the following methods.

  snapshot (): Snapshot | undefined {
    const { random, faultsEnded } = this.#env
    if (!faultsEnded && random.chance(0.1)) return undefined
    const { applied: { index, term }, configuration } = this.machine
    if (this.#created.at(-1)?.index !== index) {
      this.#created = [...this.#created.slice(1 - createdSnapshotsMax), this.machine.contents()]
    }
    return { index, term, configuration }
  }

  fetched (): void {
    this.core.fetched()
    this.scheduleTurn()
  }

  async install (snapshot: Snapshot): Promise<void> {
    await this.machine.install(this.#contentsOf(snapshot))
    this.expiry?.observe()
    this.#cluster.checks.installed(this)
  }

  whenApplied (then: () => Promise<void>): void | Promise<void> {
    return this.#running!.applier.whenIdle(then)
  }

  #contentsOf ({ index, term }: Snapshot): SnapshotContents {
    const contents = [...this.#created, ...this.#received].find((it) => it.index === index && it.term === term)
    if (contents === undefined) throw new Error(`${this.name} has no contents of the snapshot at ${index}`)
    return contents
  }

  #scheduleFlush (): void {
    const { plan, counts } = this.#env
    this.schedule(jitter(this.#env, plan.flushMicros), async () => {
      await this.machine.flush()
      if (this.disk.compact(this.machine.flushedIndex - plan.keepEntries)) counts.add('compactions')
      this.#scheduleFlush()
    })
  }
}
