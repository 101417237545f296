import { randomBytes } from 'node:crypto'
import { addTimestamp, encodeOwnCommand } from '../../../model/command.ts'
import { Problem } from '../../../model/problem.ts'
import { nextTurn } from '../../../lib/pacing/slices.ts'
import type { CommandDraft } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import {
  Core, encodeChange, entryTypes, type Configuration, type ConfigurationChange, type Message, type NodeId,
  type Snapshot, type SoftState, type Status, type TraceEvent,
} from '../core/index.ts'
import type { WriteAheadLog } from '../log/index.ts'
import type { ClusterClock } from '../cluster-clock.ts'
import type { RequestResult, WaitFor } from './request-result.ts'
import type { WriteTimer } from './write-timer.ts'
import { Applier, type AppliedOutcome } from './applier.ts'
import { CatchUpMonitor } from './catch-up-monitor.ts'
import { configurationOf } from './configuration-row.ts'
import { DiskWatch } from './disk-watch.ts'
import { Driver } from './driver.ts'
import { ExpiryClock, type LeaderTime } from './expiry-clock.ts'
import { IndexTimes } from './index-times.ts'
import { LogCompactor } from './log-compactor.ts'
import { CoreLogStorage } from './log-storage.ts'
import { MessageCoalescer } from './message-coalescer.ts'
import { Persister } from './persister.ts'
import { ReadBarriers } from './read-barriers.ts'
import { WriteQueue, type EntryResult } from './write-queue.ts'

export interface RuntimeOptions {
  nodeId: NodeId
  database: Database
  clock: ClusterClock
  log: WriteAheadLog
  idempotencySeconds: number
  /** Log size that triggers a flush of the database and a compaction of the log. */
  flushLogBytes: number
  /** Maximum size of all entries that wait for a quorum. Above this limit, new requests are refused. */
  uncommittedBytesMax: number
  /** A leader steps down if one write to the log takes longer. */
  diskSeconds: number
  /** How long a read barrier waits for a leader. */
  leaderWaitSeconds: number
  noLeaderReason: () => string
  send: (message: Message) => void
  /**
   * Returns a snapshot with an index of at least `since`. If no such snapshot exists, starts to create one and returns
   * undefined.
   */
  snapshot: (since: number) => Snapshot | undefined
  /** Replaces database and log with a downloaded snapshot. */
  install: (snapshot: Snapshot) => Promise<void>
  /** Entries after this index must stay in the log. */
  keepFrom: () => number
  onApplied?: (event: { commands: number, seconds: number }) => void
  /** Called on the leader for each batch of committed entries. */
  onCommitted?: (event: { quorumSeconds: number }) => void
  onSoftState?: (state: SoftState) => void
  onTrace?: (event: TraceEvent) => void
  /** Called with the error when the log rejects appends, and with null before each retry. */
  onDiskRefusal?: (error: Error | null) => void
  /** Called on each tick of a leader whose disk has hung for half of `diskSeconds`, unlike those of its followers. */
  onLeaderDiskHang?: () => void
  /** Called when storage fails. The node cannot write until it is restarted. */
  onFailure: (error: Error) => void
}

/** With the default heartbeat, two read-only replicas get about 80 writes per second without batching. */
const learnerAppendsMax = 32

/**
 * Runs the Raft core with a clock, the log, the database and the network. Work that arrives in one turn of the event
 * loop is batched: one log append, one message per peer, one database batch.
 */
export class Runtime {
  readonly #options: RuntimeOptions
  readonly #core: Core
  readonly #driver: Driver<AppliedOutcome>
  readonly #persister: Persister
  readonly #applier: Applier
  readonly #compactor: LogCompactor
  readonly #barriers: ReadBarriers
  readonly #catchUp: CatchUpMonitor
  readonly #coalescer: MessageCoalescer
  readonly #writes: WriteQueue
  readonly #expiryClock: ExpiryClock
  readonly #listeners = new Set<() => void>()
  /** The end of the log that is on the disk of this node. */
  readonly #durable = new IndexTimes()
  readonly #committed = new IndexTimes()
  readonly #diskWatch = new DiskWatch()
  #softState: SoftState = { leader: null, role: 'follower' }
  /** The term in which this node last became the leader. */
  #leaderTerm = 0
  #configuration: Configuration
  /** The highest commit index that a leader has reported to this node. */
  #leaderCommit = 0
  #clock: NodeJS.Timeout | null = null
  #tickMs = 0
  #electionTicks = 0
  #isTurnScheduled = false
  #failure: Error | null = null
  #closed = false

  constructor (options: RuntimeOptions) {
    const { nodeId, database, log } = options
    this.#options = options
    const onFailure = (error: Error): void => this.#fail(error)
    const wake = (): void => this.#scheduleTurn()
    const wakeIfNeeded = (): void => { if (this.#core.hasReady || this.#coalescer.hasPending) this.#scheduleTurn() }
    this.#coalescer = new MessageCoalescer(options.send)
    this.#expiryClock = new ExpiryClock(database, () => performance.now())
    this.#writes = new WriteQueue({
      idempotencySeconds: options.idempotencySeconds,
      timestamp: () => options.clock.timestamp,
      expiryClock: () => this.leaderTime?.clock ?? null,
      propose: (data, onResult, onAppended) => this.#proposeEntry(data, onResult, onAppended),
      wake,
    })
    this.#compactor = new LogCompactor({ ...options, onFailure })
    const storage = new CoreLogStorage({
      log,
      snapshot: options.snapshot,
      onFetched: () => {
        this.#core.fetched()
        this.#scheduleTurn()
      },
      onFailure,
    })
    const { heartbeatMs, electionMs } = database.settings
    this.#configuration = configurationOf(database.configuration)
    this.#core = new Core({
      id: nodeId,
      storage,
      hardState: log.hardState,
      configuration: this.#configuration,
      applied: database.applied.index,
      electionTicks: electionTicks(heartbeatMs, electionMs),
      uncommittedBytesMax: options.uncommittedBytesMax,
      learnerAppendsMax,
      random: (limit) => Math.floor(Math.random() * limit),
      incarnation: randomBytes(4).toString('hex'),
      trace: options.onTrace,
    })
    this.#barriers = new ReadBarriers({
      requestReadIndex: () => this.#core.readIndex(),
      isConfirmed: (context) => this.#driver.isConfirmed(context),
      wake,
      timeoutMs: options.leaderWaitSeconds * 1000,
      timeoutProblem: () => {
        const { lagReason } = this
        return lagReason === null
          ? new Problem('NO_LEADER', { reason: options.noLeaderReason() })
          : new Problem('NOT_READY', { reason: lagReason })
      },
    })
    this.#catchUp = new CatchUpMonitor({
      readBarrier: () => this.readBarrier(), timeoutMs: options.leaderWaitSeconds * 1000,
    })
    this.#persister = new Persister({
      log,
      install: async (snapshot) => {
        await this.#applier.idle()
        await options.install(snapshot)
        this.#configuration = configurationOf(database.configuration)
        this.#notifyListeners()
      },
      onDone: wakeIfNeeded,
      onRefused: (error) => options.onDiskRefusal?.(error),
      onFailure,
    })
    this.#applier = new Applier({
      database,
      onApplied: options.onApplied,
      onBatchDone: () => {
        this.#compactor.compactIfDue(!this.#isOnlyVoter || this.#configuration.learners.length > 0)
        wakeIfNeeded()
      },
      onFailure,
    })
    this.#driver = new Driver(this.#core, {
      persist: (request, done) => {
        const { entries, hardState } = request
        for (const { data } of entries) this.#compactor.appended(data.length)
        if (hardState !== null) this.#committed.reached(hardState.commit)
        this.#persister.persist(request, () => {
          if (entries.length > 0) this.#durable.reached(entries.at(-1)!.index)
          done()
        })
      },
      send: (message) => this.#coalescer.send(message),
      apply: (request, done) => {
        const { index } = request.entries.at(-1)!
        this.#committed.reached(index)
        this.#reportQuorum(index)
        this.#applier.apply(request, (outcomes) => {
          if (request.configuration !== null) this.#configuration = request.configuration
          done(outcomes)
          this.#durable.forget(index)
          this.#committed.forget(index)
          this.#campaignIfOnlyVoter()
          this.#notifyListeners()
        })
      },
      readConfirmed: (context) => this.#barriers.applied(context),
      readLost: (context) => this.#barriers.lost(context),
      softState: (state) => {
        this.#softState = state
        // The log of a new leader can be shorter than its log before the election.
        if (state.role === 'leader') {
          this.#durable.reset()
          this.#leaderTerm = this.#core.status.term
        }
        options.onSoftState?.(state)
        this.#notifyListeners()
      },
    }, { diskTicksMax: this.#diskTicksMax() })
  }

  /** Starts the clock. A sole voter becomes leader at once. */
  start (): void {
    this.#campaignIfOnlyVoter()
    this.#updateClock()
    this.#scheduleTurn()
    this.#catchUp.start()
  }

  /** Null if no leader is known. */
  get leader (): NodeId | null {
    return this.#failure === null ? this.#softState.leader : null
  }

  get isLeader (): boolean {
    return this.#failure === null && this.#softState.role === 'leader'
  }

  /** True if this node is the only voter. Such a node acknowledges a write only after applying it. */
  get isSoleLeader (): boolean {
    return this.isLeader && this.#isOnlyVoter
  }

  /** The expiry clock. Null unless this node is the leader and has applied all entries of earlier terms. */
  get leaderTime (): LeaderTime | null {
    return this.isLeader ? this.#expiryClock.read(this.#leaderTerm) : null
  }

  /** The newest configuration that this node has applied. */
  get configuration (): Configuration {
    return this.#configuration
  }

  get status (): Status {
    return this.#core.status
  }

  get failure (): Error | null {
    return this.#failure
  }

  /** True if the current write to the log takes longer than `diskSeconds`. */
  get diskHangs (): boolean {
    return this.#driver.isDiskStalled
  }

  /** The phase of the oldest write in the log that is not applied yet. */
  get delayedPhase (): 'disk' | 'quorum' | 'apply' {
    if (this.#options.database.applied.index < this.#committed.last) return 'apply'
    return this.#committed.last < this.#durable.last ? 'quorum' : 'disk'
  }

  /** False while this node is far behind the leader, and after a start until this node has caught up. */
  get isCaughtUp (): boolean {
    return this.#catchUp.isCaughtUp
  }

  /**
   * Describes how far this node is behind the leader. Null if this node has applied all entries that the leader has
   * reported as committed.
   */
  get lagReason (): string | null {
    const { index } = this.#options.database.applied
    if (this.leader === null || index >= this.#leaderCommit) return null
    return `the node is catching up and has applied ${index} of ${this.#leaderCommit} log entries`
  }

  /**
   * Calls the listener after each change of the leader, the configuration or the applied index. Returns a function that
   * removes the listener.
   */
  watch (listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => { this.#listeners.delete(listener) }
  }

  /** Resolves to true when the condition holds. Resolves to false on timeout, or if the runtime fails. */
  waitFor (condition: () => boolean, timeoutMs: number): Promise<boolean> {
    return waitFor(this, condition, timeoutMs)
  }

  /** Proposes a command on the leader. `onResult` may never be called, because the outcome can stay unknown. */
  propose (
    draft: CommandDraft, waitFor: WaitFor, timer: WriteTimer, onResult: (result: RequestResult) => void
  ): void {
    timer.enter('disk')
    const { database, clock } = this.#options
    if (draft.kind === 'write') {
      const { refusal } = clock
      if (refusal !== null) return onResult({ result: 'refused', problem: refusal })
      database.prefetch(draft)
      this.#writes.add({ draft, waitFor, timer, onResult })
    } else {
      const { timestamp } = clock
      this.#proposeEntry(encodeOwnCommand(addTimestamp(draft, timestamp, timestamp)), onResult)
    }
    this.#scheduleTurn()
  }

  #proposeEntry (data: Buffer, onResult: (result: EntryResult) => void, onAppended?: () => void): void {
    this.#driver.propose(data, (result) => {
      switch (result.result) {
        case 'applied': {
          const { index, outcome } = result
          // An entry with a command always has an outcome.
          return onResult({
            result: 'applied', index, outcome: outcome!, durableAt: this.#durable.timeOf(index), committedAt: this.#committed.timeOf(index),
          })
        }
        case 'unknown': return onResult({ result: 'unknown', reason: 'a snapshot replaced the log entry' })
        case 'refused': if (result.reason === 'too-much-uncommitted') {
          const { uncommittedBytesMax: limitBytes } = this.#options
          return onResult({ result: 'refused', problem: new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes }) })
        }
      }
      onResult({ result: 'not-leader' })
    }, entryTypes.command, onAppended)
  }

  /**
   * Proposes a configuration change on the leader. The property `configuration` contains the new configuration after
   * this node has applied the change.
   */
  proposeChange (change: ConfigurationChange): void {
    this.#driver.propose(encodeChange(change), () => {}, entryTypes.configuration)
    this.#scheduleTurn()
  }

  /** Resolves when the database contains every write that any node acknowledged before the call. */
  async readBarrier (): Promise<void> {
    if (!this.isSoleLeader) await this.#barriers.wait()
  }

  /** Handles a Raft message from a peer. */
  step (message: Message): void {
    if (this.#closed || this.#failure !== null) return
    if (message.type === 'append') this.#leaderCommit = Math.max(this.#leaderCommit, message.commit)
    try {
      this.#core.step(message)
    } catch (error) {
      return this.#fail(lostData(error as Error))
    }
    this.#scheduleTurn()
  }

  /** Reports that a caller of the peer waits for a write. The peer then gets new entries without batching. */
  reportBusy (id: NodeId): void {
    this.#core.reportBusy(id)
    if (this.#core.hasReady) this.#scheduleTurn()
  }

  /** Sends deferred entries and the commit index to a peer without delay. */
  flushNow (id: NodeId): void {
    this.reportBusy(id)
    this.#coalescer.flushNow(id)
  }

  /** Sends all deferred entries before a shutdown, because the only voter has no successor that would send them. */
  async flushLearners (): Promise<void> {
    const { learners } = this.#configuration
    if (!this.isLeader || learners.length === 0) return
    for (const id of learners) this.reportBusy(id)
    await nextTurn()
    for (const id of learners) this.#coalescer.flushNow(id)
    // The transport writes at the end of a turn.
    await nextTurn()
  }

  transferLeadership (to: NodeId): void {
    this.#core.transferLeadership(to)
    this.#scheduleTurn()
  }

  reportUnreachable (id: NodeId): void {
    this.#core.reportUnreachable(id)
    this.#scheduleTurn()
  }

  /** Reports that a peer has installed a snapshot, or that the transfer failed. */
  reportSnapshot (id: NodeId, isInstalled: boolean): void {
    this.#core.reportSnapshot(id, isInstalled)
    this.#scheduleTurn()
  }

  /** Finishes pending writes to disk and flushes the database, so that the next start replays no entries. */
  async close (): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    if (this.#clock !== null) clearInterval(this.#clock)
    this.#coalescer.close()
    this.#catchUp.close()
    this.#barriers.close(new Problem('DRAINING', { reason: 'the node is shutting down' }))
    // Compaction uses the log, so wait for the compaction before closing the log.
    await this.#compactor.close()
    this.#persister.close()
    await this.#options.log.close()
    await this.#applier.idle()
    if (this.#failure !== null) return
    await this.#options.database.storeValues()
    await this.#options.database.flush()
  }

  get #isOnlyVoter (): boolean {
    return this.#configuration.voters.length === 1 && this.#configuration.votersOutgoing.length === 0
  }

  #reportQuorum (index: number): void {
    const durableAt = this.#durable.timeOf(index)
    const committedAt = this.#committed.timeOf(index)
    if (!this.isLeader || durableAt === undefined || committedAt === undefined) return
    this.#options.onCommitted?.({ quorumSeconds: Math.max(0, committedAt - durableAt) / 1000 })
  }

  /** A sole voter does not have to wait for an election timeout. */
  #campaignIfOnlyVoter (): void {
    const { leader, role } = this.#softState
    if (leader !== null || role !== 'follower') return
    if (this.#isOnlyVoter && this.#configuration.voters[0] === this.#options.nodeId) this.#core.campaign()
  }

  /** Runs the driver once, after everything else in this turn of the event loop. */
  #scheduleTurn (): void {
    if (this.#isTurnScheduled || this.#closed) return
    this.#isTurnScheduled = true
    setImmediate(() => {
      this.#isTurnScheduled = false
      if (this.#failure !== null) return
      try {
        this.#barriers.request()
        this.#writes.proposeIfDue()
        this.#driver.processPending()
        this.#coalescer.endTurn()
      } catch (error) {
        this.#fail(error as Error)
      }
    })
  }

  #tick (): void {
    if (this.#failure !== null) return
    // The database also writes in the background, when no entry is being applied.
    const { failure } = this.#options.database
    if (failure !== null) return this.#fail(failure)
    this.#driver.tick()
    if (this.isLeader) this.#watchDisk()
    this.#barriers.tick()
    this.#updateClock()
    this.#scheduleTurn()
  }

  #watchDisk (): void {
    const { durableIndex, status: { lastIndex, commit } } = this.#core
    const hangs = this.#diskWatch.tick({ lastIndex, durableIndex, commit }, this.#diskTicksMax() / 2)
    if (hangs) this.#options.onLeaderDiskHang?.()
  }

  /** Heartbeat interval and election timeout are cluster settings, which can change while the node runs. */
  #updateClock (): void {
    const { heartbeatMs, electionMs } = this.#options.database.settings
    if (heartbeatMs !== this.#tickMs) {
      this.#tickMs = heartbeatMs
      this.#driver.setDiskTicksMax(this.#diskTicksMax())
      if (this.#clock !== null) clearInterval(this.#clock)
      this.#clock = setInterval(() => this.#tick(), heartbeatMs)
    }
    const ticks = electionTicks(heartbeatMs, electionMs)
    if (ticks === this.#electionTicks) return
    if (this.#electionTicks !== 0) this.#core.setTimeouts(ticks, 1)
    this.#electionTicks = ticks
  }

  #diskTicksMax (): number {
    const { database, diskSeconds } = this.#options
    return Math.max(2, Math.ceil(diskSeconds * 1000 / database.settings.heartbeatMs))
  }

  #notifyListeners (): void {
    this.#expiryClock.observe()
    for (const listener of this.#listeners) listener()
  }

  #fail (error: Error): void {
    if (this.#failure !== null) return
    this.#failure = error
    if (this.#clock !== null) clearInterval(this.#clock)
    this.#barriers.close(new Problem('STORAGE_FAILED', { reason: error.message }, { cause: error }))
    this.#options.onFailure(error)
    this.#notifyListeners()
  }
}

/** Implements `Runtime.waitFor`. */
export function waitFor (
  runtime: Pick<Runtime, 'watch' | 'failure'>, condition: () => boolean, timeoutMs: number
): Promise<boolean> {
  if (condition()) return Promise.resolve(true)
  return new Promise((resolve) => {
    const end = (result: boolean): void => {
      clearTimeout(timer)
      unwatch()
      resolve(result)
    }
    const timer = timeoutMs === Infinity ? undefined : setTimeout(() => end(condition()), timeoutMs)
    const unwatch = runtime.watch(() => {
      if (condition() || runtime.failure !== null) end(condition())
    })
  })
}

/** Explains the error that the core throws when a message contradicts the Raft log of this node. */
function lostData (error: Error): Error {
  return new Error(`${error.message}. Other members know entries that this node has lost. Possible causes: the disk lost ` +
    'data, an old copy of the data directory was restored, or a second process uses the same node id. Stop any second ' +
    'process, then start this node with an empty data directory', { cause: error })
}

/**
 * One tick is one heartbeat interval. An election timeout is at least two ticks, so that one late heartbeat does not
 * cause an election.
 */
function electionTicks (heartbeatMs: number, electionMs: number): number {
  return Math.max(2, Math.round(electionMs / heartbeatMs))
}
