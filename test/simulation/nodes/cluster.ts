import {
  allMembers, emptyConfiguration, type Configuration, type InstallSnapshot, type Message, type NodeId,
} from '../../../plugins/raft/core/index.ts'
import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import { Checks } from '../checks/checks.ts'
import { logEvent, type Environment } from '../environment/environment.ts'
import { describeMessage, shortId } from './describe.ts'
import { NodeExpiry } from './expiry.ts'
import { emptyState, initialState, nodeIdOf } from './initial-state.ts'
import { Network } from './network.ts'
import { SimNode, type ClusterServices } from './node.ts'
import { StateMachine, type SnapshotContents } from './state-machine.ts'

/** All nodes that have ever existed, and the network between them. */
export class Cluster implements ClusterServices {
  readonly nodes = new Map<NodeId, SimNode>()
  readonly network: Network
  readonly checks: Checks
  readonly #env: Environment
  readonly committedLog: CommittedLog

  constructor (env: Environment, committedLog: CommittedLog) {
    this.#env = env
    this.committedLog = committedLog
    this.checks = new Checks(env.plan, committedLog, this.nodes)
    this.network = new Network(env, (message) => { this.#deliver(message) })
  }

  /** Starts the first members. Each database already contains a collection for the writes of the clients. */
  async startMembers (voters: number, learners: number): Promise<void> {
    const ids = Array.from({ length: voters + learners }, (_, at) => nodeIdOf(at + 1))
    const configuration: Configuration = {
      ...emptyConfiguration, voters: ids.slice(0, voters), learners: ids.slice(voters),
    }
    const contents = await initialState(configuration, ({ revision, text }) => {
      this.committedLog.addChange(revision, text.toString(), 'the initial state')
    })
    const { index, term } = contents
    while (this.nodes.size < ids.length) await this.#add(contents, { term, vote: null, commit: index })
  }

  /** Starts a node with an empty disk and a new id. */
  async add (): Promise<SimNode> {
    return this.#add(await emptyState(emptyConfiguration), { term: 0, vote: null, commit: 0 })
  }

  async #add (contents: SnapshotContents, hardState: { term: number, vote: null, commit: number }): Promise<SimNode> {
    const id = nodeIdOf(this.nodes.size + 1)
    const { code: { Database }, plan: { pendingValuesMax } } = this.#env
    // With a small cache, the nodes must also read rows from their stores.
    const options = { pendingValuesMax, cacheBytes: pendingValuesMax === 0 ? 64 * 1024 : 1024 }
    const machine = await StateMachine.fromSnapshot(contents, (store) => Database.open(store, options))
    const { index, term } = contents
    const node = new SimNode(this.#env, this, id, shortId(id), { machine, hardState, before: { index, term } })
    this.nodes.set(id, node)
    node.start()
    return node
  }

  get up (): SimNode[] {
    return [...this.nodes.values()].filter(({ isUp }) => isUp)
  }

  /** The nodes that consider themselves the leader, newest term first. */
  get leaders (): SimNode[] {
    return this.up.filter(({ soft }) => soft.role === 'leader').sort((a, b) => b.status.term - a.status.term)
  }

  /** The configuration of the node that has applied the most entries. */
  get configuration (): Configuration {
    return this.ahead.machine.configuration
  }

  /** The node that has applied the most entries. This node may be down. */
  get ahead (): SimNode {
    const nodes = [...this.nodes.values()]
    return nodes.reduce((ahead, node) => node.machine.applied.index > ahead.machine.applied.index ? node : ahead)
  }

  isMember (id: NodeId): boolean {
    return allMembers(this.configuration).includes(id)
  }

  /** Returns whether any member has this node in its configuration. Some members may not have applied a removal yet. */
  isNeeded (id: NodeId): boolean {
    return allMembers(this.configuration).some((member) => {
      const { diskLost, machine } = this.nodes.get(member)!
      return member === id || (!diskLost && allMembers(machine.configuration).includes(id))
    })
  }

  startExpiry (node: SimNode): NodeExpiry | null {
    const { expires, rollsOut } = this.#env.plan
    return expires || rollsOut ? new NodeExpiry(this.#env, this, node) : null
  }

  send (message: Message): void {
    this.network.send(message)
  }

  #deliver (message: Message, contents?: SnapshotContents): void {
    const node = this.nodes.get(message.to)
    if (node === undefined || !node.isUp) return
    const { trace } = this.#env
    trace.mix(message.term * 31 + message.type.length)
    trace.mix('index' in message ? message.index : 0)
    if (trace.enabled) logEvent(this.#env, node.name, () => `receives ${describeMessage(message)}`)
    node.receive(message, contents)
  }

  /** Transfers a snapshot, which takes time and can fail. The sender always learns the result. */
  transfer (message: InstallSnapshot, contents: SnapshotContents, report: (arrived: boolean) => void): void {
    const { random, plan, events, counts, faultsEnded } = this.#env
    const { from, to } = message
    const fails = !faultsEnded && random.chance(plan.snapshotLoss)
    counts.add('snapshots')
    events.after(this.network.delay() * random.between(2, 30), () => {
      const arrived = !fails && this.nodes.get(to)?.isUp === true && !this.network.isCut(from, to)
      if (!arrived) counts.add('lost snapshots')
      logEvent(this.#env, shortId(from), () => (
        `sends the snapshot at ${message.snapshot.index} to ${shortId(to)}: ${arrived ? 'received' : 'lost'}`))
      if (arrived) this.#deliver(message, contents)
      events.after(this.network.delay(), () => { report(arrived) })
    })
  }
}
