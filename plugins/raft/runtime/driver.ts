import { entryTypes } from '../core/index.ts'
import type {
  Configuration, Core, Entry, HardState, Message, ProposeRefusal, ProposedEntry, Ready, Snapshot, SoftState,
} from '../core/index.ts'

/** State to persist atomically. */
export interface PersistRequest {
  hardState: HardState | null
  entries: readonly Entry[]
  /**
   * A snapshot to install after all earlier apply requests are complete. The snapshot replaces the log and the state
   * machine. Its data is already on this node.
   */
  snapshot: Snapshot | null
  /**
   * If true, sync the disk before calling `done`. If false, only the commit index can have changed, and this change may
   * be lost.
   */
  mustSync: boolean
}

/** Committed entries. If the last entry changes the configuration, `configuration` is the new configuration. */
export interface ApplyRequest {
  entries: readonly Entry[]
  configuration: Configuration | null
}

/** I/O of the driver. Each method must return before its callback runs. */
export interface DriverIo<Outcome> {
  /** Calls `done` once the request is durable, in the order of requests. */
  persist (request: PersistRequest, done: () => void): void
  send (message: Message): void
  /** Calls `done` with the outcome of each entry, in the order of requests. */
  apply (request: ApplyRequest, done: (outcomes: readonly Outcome[]) => void): void
  /** Called when the state machine contains everything that this read must see. */
  readConfirmed (context: string): void
  /** Called when the core can no longer confirm this read. The implementation must retry the read. */
  readLost (context: string): void
  softState (state: SoftState): void
}

/**
 * - `applied`: `outcome` is the result of the state machine.
 * - `lost`: another entry was committed at this index, so the proposed entry will never be committed.
 * - `refused`: the request had no effect.
 * - `unknown`: a snapshot replaced the log at this index. Only the state machine knows the outcome.
 */
export type EntryOutcome<Outcome> =
  { result: 'applied', outcome: Outcome, index: number } |
  { result: 'lost' } |
  { result: 'refused', reason: ProposeRefusal } |
  { result: 'unknown' }

type OutcomeCallback<Outcome> = (outcome: EntryOutcome<Outcome>) => void

interface QueuedEntry<Outcome> extends ProposedEntry {
  onOutcome: OutcomeCallback<Outcome>
  onAppended: (() => void) | undefined
}

export interface DriverOptions {
  /**
   * Timeout for disk writes. A leader steps down when a write exceeds this timeout. The node starts no election until
   * the write is complete.
   */
  diskTicksMax: number
}

/**
 * Processes the output of the core in the correct order and reports the outcome of each request. All I/O is behind
 * `DriverIo`, so the simulator runs the same code.
 */
export class Driver<Outcome> {
  readonly core: Core
  readonly #io: DriverIo<Outcome>
  #diskTicksMax: number
  #queue: QueuedEntry<Outcome>[] = []
  /**
   * Requests by log index. An index can have requests of several terms if this node lost its leadership and became
   * leader again.
   */
  readonly #requests = new Map<number, { term: number, onOutcome: OutcomeCallback<Outcome> }[]>()
  /** Confirmed reads whose index is not applied yet. */
  #reads: { context: string, index: number }[] = []
  #ticks = 0
  /** The term of the last persist request. */
  #term: number
  /** Start times of the persist requests in progress, in ticks. */
  readonly #persistStarts: number[] = []
  /**
   * Number of persist requests in progress that contain a new term. Messages must wait until these requests complete.
   */
  #pendingTerms = 0
  #heldMessages: Message[] = []

  constructor (core: Core, io: DriverIo<Outcome>, options: DriverOptions) {
    this.core = core
    this.#io = io
    this.#diskTicksMax = options.diskTicksMax
    this.#term = core.status.term
  }

  /** True if a disk write exceeds its timeout. */
  get isDiskStalled (): boolean {
    const oldest = this.#persistStarts[0]
    return oldest !== undefined && this.#ticks - oldest > this.#diskTicksMax
  }

  /** True if the leader has confirmed the read, but this node has not applied all entries up to the read index yet. */
  isConfirmed (context: string): boolean {
    return this.#reads.some((read) => read.context === context)
  }

  setDiskTicksMax (max: number): void {
    this.#diskTicksMax = max
  }

  tick (): void {
    this.#ticks++
    if (this.isDiskStalled) this.core.stepDown()
    else this.core.tick()
  }

  /**
   * Queues an entry for the next call of `processPending`. Calls `onAppended` when the entry is in the log of this
   * leader, and `onOutcome` later. `onOutcome` may never be called, because the outcome can stay unknown.
   */
  propose (
    data: Buffer, onOutcome: OutcomeCallback<Outcome>, type: number = entryTypes.command, onAppended?: () => void
  ): void {
    this.#queue.push({ type, data, onOutcome, onAppended })
  }

  /** Does all pending work. Call this method after every call of another method of the driver or the core. */
  processPending (): void {
    this.#proposeQueue()
    while (this.core.hasReady) this.#processReady(this.core.ready())
  }

  #proposeQueue (): void {
    if (this.#queue.length === 0) return
    const queue = this.#queue
    this.#queue = []
    const proposed = this.core.propose(queue.map(({ type, data }) => ({ type, data })))
    for (let offset = 0; offset < queue.length; offset++) {
      const { onOutcome, onAppended } = queue[offset]!
      if (proposed.result === 'appended') {
        this.#addProposal(proposed.index + offset, proposed.term, onOutcome)
        onAppended?.()
      } else if (proposed.result === 'refused') onOutcome(proposed)
    }
  }

  #addProposal (index: number, term: number, onOutcome: OutcomeCallback<Outcome>): void {
    const existing = this.#requests.get(index)
    if (existing === undefined) this.#requests.set(index, [{ term, onOutcome }])
    else existing.push({ term, onOutcome })
  }

  #processReady (ready: Ready): void {
    const { softState, committed, reads, lostReads } = ready
    if (softState !== null) this.#io.softState(softState)
    this.#persist(ready)
    this.#apply(committed)
    for (const context of lostReads) this.#io.readLost(context)
    this.#reads.push(...reads)
    this.#confirmReads()
  }

  /**
   * Sends `messages` while the disk write is in progress. If the write contains a new term, `messages` wait for the end
   * of the write, because no other node may see the term before it is durable.
   */
  #persist ({ hardState, entries, snapshot, mustSync, messages, responses, receipt }: Ready): void {
    const isNewTerm = hardState !== null && hardState.term !== this.#term
    if (isNewTerm) {
      this.#term = hardState.term
      this.#pendingTerms++
    }
    this.#heldMessages.push(...messages)
    this.#sendHeldMessages()
    if (hardState === null && entries.length === 0 && snapshot === null && responses.length === 0) return
    this.#persistStarts.push(this.#ticks)
    const request = {
      hardState: this.#limitCommit(hardState), entries, snapshot, mustSync: mustSync || snapshot !== null,
    }
    this.#io.persist(request, () => {
      this.#persistStarts.shift()
      if (isNewTerm) this.#pendingTerms--
      this.#sendHeldMessages()
      this.#sendAll(responses)
      if (receipt !== null) this.core.persisted(receipt)
      if (snapshot !== null) this.#restored(snapshot.index)
    })
  }

  /**
   * Limits the stored commit index to durable entries. Otherwise, a torn write could lose new entries but store their
   * commit index. The old entries at the same indexes would then count as committed.
   */
  #limitCommit (hardState: HardState | null): HardState | null {
    if (hardState === null) return null
    return { ...hardState, commit: Math.min(hardState.commit, this.core.durableIndex) }
  }

  #sendHeldMessages (): void {
    if (this.#pendingTerms > 0 || this.#heldMessages.length === 0) return
    const messages = this.#heldMessages
    this.#heldMessages = []
    this.#sendAll(messages)
  }

  /** The core also sends responses to itself, to confirm that the disk of this node has stored the state. */
  #sendAll (messages: readonly Message[]): void {
    const { id } = this.core
    for (const message of messages) {
      if (message.to === id) this.core.step(message)
      else this.#io.send(message)
    }
  }

  /** Splits the entries after each configuration change, because later entries belong to the new configuration. */
  #apply (committed: readonly Entry[]): void {
    for (let from = 0; from < committed.length;) {
      const change = committed.findIndex(({ type }, position) => position >= from && type === entryTypes.configuration)
      const to = change === -1 ? committed.length : change + 1
      const entries = committed.slice(from, to)
      const configuration = change === -1 ? null : this.core.applyConfiguration(committed[change]!)
      this.#io.apply({ entries, configuration }, (outcomes) => { this.#applied(entries, outcomes) })
      from = to
    }
  }

  #applied (entries: readonly Entry[], outcomes: readonly Outcome[]): void {
    this.core.applied(entries)
    if (this.#requests.size > 0) {
      for (let position = 0; position < entries.length; position++) {
        const { index, term } = entries[position]!
        const requests = this.#requests.get(index)
        if (requests === undefined) continue
        this.#requests.delete(index)
        for (const { term: proposedTerm, onOutcome } of requests) {
          onOutcome(proposedTerm === term ? { result: 'applied', outcome: outcomes[position]!, index } : { result: 'lost' })
        }
      }
    }
    this.#confirmReads()
  }

  #restored (snapshotIndex: number): void {
    for (const [index, requests] of this.#requests) {
      if (index > snapshotIndex) continue
      this.#requests.delete(index)
      for (const { onOutcome } of requests) onOutcome({ result: 'unknown' })
    }
    this.#confirmReads()
  }

  #confirmReads (): void {
    if (this.#reads.length === 0) return
    const applied = this.core.appliedIndex
    this.#reads = this.#reads.filter(({ context, index }) => {
      if (index <= applied) this.#io.readConfirmed(context)
      return index > applied
    })
  }
}
