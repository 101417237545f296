import { Core, emptyConfiguration, entryTypes } from '../../../plugins/raft/core/index.ts'
import type { Configuration, Message, NodeId } from '../../../plugins/raft/core/index.ts'
import { Driver } from '../../../plugins/raft/runtime/driver.ts'
import type { ApplyRequest, DriverIo, PersistRequest, EntryOutcome } from '../../../plugins/raft/runtime/driver.ts'
import type { Tuning } from '../core/node.ts'
import { MemoryLog } from '../support/memory-log.ts'

/** An I/O operation that a driver has started or completed. */
export type IoEvent =
  { type: 'persist', request: PersistRequest } |
  { type: 'persisted', request: PersistRequest } |
  { type: 'send', message: Message } |
  { type: 'apply', texts: string[] } |
  { type: 'applied', texts: string[] } |
  { type: 'read', context: string } |
  { type: 'lost', context: string }

interface Waiting { begin: () => void, finish: () => void }

/**
 * A driver for tests. Each disk or state machine operation runs only when the test requests it. The state machine
 * returns each command as its outcome.
 */
export class DrivenNode implements DriverIo<string> {
  readonly id: NodeId
  readonly disk = new MemoryLog()
  readonly driver: Driver<string>
  events: IoEvent[] = []
  /** Applied commands. */
  texts: string[] = []
  readonly #send: (message: Message) => void
  readonly #persists: Waiting[] = []
  readonly #applies: Waiting[] = []

  constructor (id: NodeId, configuration: Configuration, send: (message: Message) => void, tuning: Tuning = {}) {
    this.id = id
    this.#send = send
    const core = new Core({
      preVote: false,
      checkQuorum: false,
      random: () => 0,
      incarnation: 'life',
      ...tuning,
      id,
      storage: this.disk,
      hardState: this.disk.hardState,
      configuration,
      applied: 0,
    })
    this.driver = new Driver(core, this, { diskTicksMax: 5 })
  }

  persist (request: PersistRequest, done: () => void): void {
    this.events.push({ type: 'persist', request })
    this.#persists.push({
      begin: () => {
        const { snapshot, entries, hardState } = request
        if (snapshot !== null) this.disk.applySnapshot(snapshot)
        this.disk.append(entries)
        if (hardState !== null) this.disk.hardState = hardState
        this.events.push({ type: 'persisted', request })
      },
      finish: done,
    })
  }

  send (message: Message): void {
    this.events.push({ type: 'send', message })
    this.#send(message)
  }

  apply ({ entries }: ApplyRequest, done: (outcomes: readonly string[]) => void): void {
    const texts = entries.map(({ type, data }) => type === entryTypes.command ? data.toString() : 'change')
    this.events.push({ type: 'apply', texts })
    this.#applies.push({
      begin: () => {
        this.texts.push(...texts)
        this.events.push({ type: 'applied', texts })
      },
      finish: () => { done(texts) },
    })
  }

  readConfirmed (context: string): void {
    this.events.push({ type: 'read', context })
  }

  readLost (context: string): void {
    this.events.push({ type: 'lost', context })
  }

  softState (): void {}

  /** Calls the driver and processes its output. */
  run (action: (driver: Driver<string>) => void): void {
    action(this.driver)
    this.driver.processPending()
  }

  propose (text: string): EntryOutcome<string>[] {
    const outcomes: EntryOutcome<string>[] = []
    this.run((driver) => { driver.propose(Buffer.from(text), (outcome) => { outcomes.push(outcome) }) })
    return outcomes
  }

  /** Completes the next disk write. Returns false if no write is pending. */
  persistOne (): boolean {
    return this.#one(this.#persists)
  }

  applyOne (): boolean {
    return this.#one(this.#applies)
  }

  get busy (): boolean {
    return this.#persists.length > 0 || this.#applies.length > 0
  }

  #one (queue: Waiting[]): boolean {
    const next = queue.shift()
    if (next === undefined) return false
    next.begin()
    this.run(next.finish)
    return true
  }
}

/** Three drivers with a simulated network. */
export class Drivers {
  readonly nodes: DrivenNode[]
  wire: Message[] = []
  /** A node without a network connection. */
  isolated: NodeId | null = null

  constructor (tuning: Tuning = {}) {
    const voters = ['1', '2', '3']
    this.nodes = voters.map((id) => (
      new DrivenNode(id, { ...emptyConfiguration, voters }, (message) => { this.wire.push(message) }, tuning)))
  }

  node (id: NodeId): DrivenNode {
    return this.nodes.find((node) => node.id === id)!
  }

  /** Delivers the message at this position. */
  deliver (at = 0): void {
    const [message] = this.wire.splice(at, 1)
    if (message === undefined || message.from === this.isolated || message.to === this.isolated) return
    this.nodes.find(({ id }) => id === message.to)?.run(({ core }) => { core.step(message) })
  }

  settle (): void {
    for (let steps = 0; this.wire.length > 0 || this.nodes.some(({ busy }) => busy); steps++) {
      if (steps === 10_000) throw new Error('the drivers do not settle')
      for (const node of this.nodes) {
        node.persistOne()
        node.applyOne()
      }
      if (this.wire.length > 0) this.deliver()
    }
  }

  elect (id: NodeId): void {
    this.node(id).run(({ core }) => { core.campaign() })
    this.settle()
    if (this.node(id).driver.core.status.role !== 'leader') throw new Error(`node ${id} is not the leader`)
  }
}
