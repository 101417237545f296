import { Core, entryTypes } from '../../../plugins/raft/core/index.ts'
import type {
  Configuration, CoreOptions, Entry, HardState, LogStorage, Message, NodeId, ReadState, Ready, StepRefusal, TraceEvent,
} from '../../../plugins/raft/core/index.ts'
import { MemoryLog } from '../support/memory-log.ts'

/** Storage that may need to load entries into memory. */
export type Disk = Omit<MemoryLog, 'entries'> & LogStorage

export type Tuning = Partial<Omit<CoreOptions, 'id' | 'storage' | 'hardState' | 'configuration' | 'applied'>>

/** Initial content of the disk. */
export interface InitialState {
  configuration: Configuration
  /** Terms of the log entries, starting at index 1. */
  terms?: readonly number[]
  hardState?: Partial<HardState>
  disk?: Disk
}

/** The state machine, which stores all applied entries. A snapshot is a copy of the state machine. */
interface Machine {
  entries: readonly Entry[]
  configuration: Configuration
}

/** Maps each snapshot to its content. The core does not need the content. */
const snapshots = new WeakMap<object, Machine>()

/** A core with its disk and state machine. Data reaches the disk only when the test calls `persist`. */
export class Node {
  readonly id: NodeId
  readonly disk: Disk
  /** Writes that are not durable yet, oldest first. */
  writes: Ready[] = []
  reads: ReadState[] = []
  lostReads: string[] = []
  events: TraceEvent[] = []
  /** If true, committed entries wait until the test calls `apply`. */
  holdsApplies = false
  readonly #tuning: Tuning
  readonly #send: (message: Message) => void
  readonly #first: Machine
  #core: Core | null = null
  #machine: Machine
  #toApply: Entry[] = []
  #starts = 0

  constructor (
    id: NodeId, { configuration, terms = [], hardState, disk = new MemoryLog() }: InitialState, tuning: Tuning,
    send: (message: Message) => void
  ) {
    this.id = id
    this.disk = disk
    this.#tuning = tuning
    this.#send = send
    this.#first = { entries: [], configuration }
    this.#machine = this.#first
    this.disk.append(terms.map((term, at) => (
      { index: at + 1, term, type: entryTypes.command, data: Buffer.from(`entry ${at + 1} of term ${term}`) })))
    this.disk.hardState = { term: terms.at(-1) ?? 0, vote: null, commit: 0, ...hardState }
    this.start()
  }

  get core (): Core {
    if (this.#core === null) throw new Error(`node ${this.id} is not running`)
    return this.#core
  }

  get isUp (): boolean {
    return this.#core !== null
  }

  /** All applied entries. */
  get applied (): readonly Entry[] {
    return this.#machine.entries
  }

  /** The data of all applied commands as text. */
  get texts (): string[] {
    return this.applied.filter(({ type, data }) => type === entryTypes.command && data.length > 0)
      .map(({ data }) => data.toString())
  }

  start (): void {
    const kept = this.#kept
    this.#machine = kept
    this.#core = new Core({
      forwardToLeader: true,
      random: () => 0,
      incarnation: `life-${++this.#starts}`,
      trace: (event) => { this.events.push(event) },
      ...this.#tuning,
      id: this.id,
      storage: this.disk,
      hardState: this.disk.hardState,
      configuration: kept.configuration,
      applied: kept.entries.length,
    })
    this.take()
  }

  /** Drops all state that is not durable. */
  crash (): void {
    this.#core = null
    this.writes = []
    this.#toApply = []
  }

  /** Calls the core and processes its output. */
  run<Result> (action: (core: Core) => Result): Result {
    const result = action(this.core)
    this.take()
    return result
  }

  step (message: Message): StepRefusal | null {
    return this.run((core) => core.step(message))
  }

  take (): void {
    const { core } = this
    while (core.hasReady) {
      const ready = core.ready()
      for (const message of ready.messages) this.#send(message)
      this.writes.push(ready)
      this.reads.push(...ready.reads)
      this.lostReads.push(...ready.lostReads)
      this.#toApply.push(...ready.committed)
      if (!this.holdsApplies) this.#apply()
    }
  }

  apply (): void {
    this.#apply()
    this.take()
  }

  /** Completes all pending writes. */
  persist (): void {
    for (const ready of this.writes.splice(0)) this.#persist(ready)
    this.take()
  }

  /** Takes a snapshot at the applied index and compacts the log. The last `keep` applied entries stay in the log. */
  compact (keep = 0): void {
    const { applied: index, configuration } = this.core.status
    const snapshot = { index, term: this.disk.term(index), configuration }
    snapshots.set(snapshot, this.#machine)
    this.disk.saveSnapshot(snapshot)
    this.disk.compact(index - keep)
  }

  get #kept (): Machine {
    const snapshot = this.disk.snapshot()
    return snapshot === undefined ? this.#first : snapshots.get(snapshot)!
  }

  #persist ({ hardState, entries, snapshot, responses, receipt }: Ready): void {
    if (snapshot !== null) {
      this.disk.applySnapshot(snapshot)
      this.#machine = this.#kept
    }
    this.disk.append(entries)
    if (hardState !== null) this.disk.hardState = hardState
    for (const message of responses) {
      if (message.to === this.id) this.core.step(message)
      else this.#send(message)
    }
    if (receipt !== null) this.core.persisted(receipt)
  }

  #apply (): void {
    const entries = this.#toApply.splice(0)
    for (const entry of entries) {
      const { type } = entry
      const configuration = type === entryTypes.configuration
        ? this.core.applyConfiguration(entry)
        : this.#machine.configuration
      this.#machine = { entries: [...this.#machine.entries, entry], configuration }
    }
    this.core.applied(entries)
  }
}
