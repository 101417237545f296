import { emptyConfiguration, encodeChange, entryTypes } from '../../../plugins/raft/core/index.ts'
import type {
  ConfigurationChange, MemberChange, Message, MessageType, NodeId, ProposeResult, Status,
} from '../../../plugins/raft/core/index.ts'
import { Node } from './node.ts'
import type { InitialState, Tuning } from './node.ts'

/** Selects messages by sender, receiver and, optionally, type. */
type Path = [from: NodeId, to: NodeId, type?: MessageType]

/**
 * Several cores with a simulated network and simulated disks. Messages and writes stay pending until the test delivers
 * or persists them. `settle` delivers all messages and persists all writes in a fixed order.
 */
export class Cluster {
  readonly #nodes = new Map<NodeId, Node>()
  readonly #tuning: Tuning
  /** Nodes without a network connection. */
  #isolated = new Set<NodeId>()
  /** Messages in transit, oldest first. */
  wire: Message[] = []

  /** Creates voters with empty logs and a common configuration. */
  constructor (voters: readonly NodeId[], tuning: Tuning = {}) {
    this.#tuning = tuning
    for (const id of voters) this.add(id, { configuration: { ...emptyConfiguration, voters } })
  }

  /** Adds a node. By default, the node has no log entries and no configuration. */
  add (id: NodeId, initial: InitialState = { configuration: emptyConfiguration }, tuning: Tuning = {}): Node {
    const node = new Node(id, initial, { ...this.#tuning, ...tuning }, (message) => { this.wire.push(message) })
    this.#nodes.set(id, node)
    return node
  }

  node (id: NodeId): Node {
    const node = this.#nodes.get(id)
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  status (id: NodeId): Status {
    return this.node(id).core.status
  }

  get ids (): NodeId[] {
    return [...this.#nodes.keys()]
  }

  tick (id: NodeId, times = 1): void {
    for (let n = 0; n < times; n++) this.node(id).run((core) => { core.tick() })
  }

  campaign (id: NodeId): void {
    this.node(id).run((core) => { core.campaign() })
  }

  /** Makes these followers forget their leader, so they grant votes at once. */
  forgetLeader (...ids: NodeId[]): void {
    for (const id of ids) this.node(id).run((core) => { core.forgetLeader() })
  }

  propose (id: NodeId, ...texts: string[]): ProposeResult {
    const entries = texts.map((text) => ({ type: entryTypes.command, data: Buffer.from(text) }))
    return this.node(id).run((core) => core.propose(entries))
  }

  change (id: NodeId, changes: MemberChange[], transition: ConfigurationChange['transition'] = 'auto'): ProposeResult {
    const data = encodeChange({ transition, changes })
    return this.node(id).run((core) => core.propose([{ type: entryTypes.configuration, data }]))
  }

  /** Requests a read and returns its context. The confirmed read appears in `node(id).reads` under this context. */
  read (id: NodeId): string | null {
    return this.node(id).run((core) => core.readIndex())
  }

  transfer (id: NodeId, to: NodeId): void {
    this.node(id).run((core) => { core.transferLeadership(to) })
  }

  persist (...ids: NodeId[]): void {
    for (const id of ids) this.node(id).persist()
  }

  crash (id: NodeId): void {
    this.node(id).crash()
  }

  /** Restarts a node with its durable state. */
  restart (id: NodeId): void {
    this.node(id).start()
  }

  /** Returns the matching messages in transit. */
  sent (...path: Path): Message[] {
    return this.wire.filter((message) => isOn(message, path))
  }

  /**
   * Delivers the matching messages.
   *
   * @throws Error when there are none
   */
  deliver (...path: Path): Message[] {
    const messages = this.drop(...path)
    for (const message of messages) this.node(message.to).step(message)
    return messages
  }

  /**
   * Drops the matching messages.
   *
   * @throws Error when there are none
   */
  drop (...path: Path): Message[] {
    const messages = this.sent(...path)
    if (messages.length === 0) throw new Error(`no message in transit: ${path.join(' ')}`)
    this.wire = this.wire.filter((message) => !isOn(message, path))
    return messages
  }

  /** Disconnects these nodes from the network and connects all others. */
  isolate (...ids: NodeId[]): void {
    this.#isolated = new Set(ids)
  }

  heal (): void {
    this.isolate()
  }

  /** Completes all writes and delivers all messages until none are left. No time passes. */
  settle (): void {
    for (let round = 0; round < 1000; round++) {
      for (const node of this.#up) node.persist()
      const wire = this.wire.splice(0)
      for (const message of wire) {
        const { from, to } = message
        if (this.#isolated.has(from) || this.#isolated.has(to)) continue
        const receiver = this.#nodes.get(to)
        if (receiver?.isUp === true) receiver.step(message)
      }
      if (this.wire.length === 0 && this.#up.every(({ writes }) => writes.length === 0)) return
    }
    throw new Error('the cluster does not settle')
  }

  /** Advances the clocks of these nodes. Calls `settle` after each tick. */
  advance (ticks: number, ids: readonly NodeId[] = this.ids): void {
    for (let n = 0; n < ticks; n++) {
      for (const id of ids) if (this.node(id).isUp) this.tick(id)
      this.settle()
    }
  }

  /** @throws Error when the node does not become leader */
  elect (id: NodeId): void {
    this.campaign(id)
    this.settle()
    const { role, term } = this.status(id)
    if (role !== 'leader') throw new Error(`node ${id} is a ${role} in term ${term}`)
  }

  get #up (): Node[] {
    return [...this.#nodes.values()].filter(({ isUp }) => isUp)
  }
}

function isOn ({ from, to, type }: Message, [pathFrom, pathTo, pathType]: Path): boolean {
  return from === pathFrom && to === pathTo && (pathType === undefined || type === pathType)
}
