import { allMembers, isJoint } from '../../../plugins/raft/core/index.ts'
import { families } from '../../../storage/rows/store.ts'
import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { Client } from '../clients/client.ts'
import type { Environment } from '../environment/environment.ts'
import type { Operator } from '../faults/operator.ts'
import type { Cluster } from '../nodes/cluster.ts'
import { shortId } from '../nodes/describe.ts'
import type { SimNode } from '../nodes/node.ts'
import type { Auditor } from './receipt-auditor.ts'

/** Timeout for the recovery. The timeout is long, because with small limits the leader sends one entry at a time. */
const timeoutMicros = 30_000_000

const checkMicros = 20_000

/** The parts of a simulation that must finish before a run ends. */
export interface Participants {
  clients: readonly Client[]
  operator: Operator
  auditor: Auditor
  /** Describes the leases or rollouts that the leader must still end. */
  background: { blocker: string | null } | null
}

/** After the last fault, checks that the cluster recovers by itself and that all databases are equal. */
export class Recovery {
  readonly #env: Environment
  readonly #committedLog: CommittedLog
  readonly #cluster: Cluster
  readonly #clients: readonly Client[]
  readonly #operator: Operator
  readonly #auditor: Auditor
  readonly #background: Participants['background']
  readonly #deadline: number
  #completed: { writes: number, reads: number }[] = []
  /**
   * - `idle`: clients are paused until all nodes have applied the same entries.
   * - `serving`: each client completes a read and a write.
   * - `draining`: clients complete their last requests.
   * - `receipts`: each receipt gets an outcome.
   */
  #stage: 'idle' | 'serving' | 'draining' | 'receipts'

  /** Whether all checks have passed. */
  isComplete = false

  constructor (
    env: Environment, committedLog: CommittedLog, cluster: Cluster,
    { clients, operator, auditor, background }: Participants
  ) {
    this.#env = env
    this.#committedLog = committedLog
    this.#cluster = cluster
    this.#clients = clients
    this.#operator = operator
    this.#auditor = auditor
    this.#background = background
    this.#deadline = env.events.now + timeoutMicros
    this.#stage = env.plan.pauseClients ? 'idle' : 'serving'
    if (this.#stage === 'idle') for (const client of clients) client.pause()
    this.#recordProgress()
  }

  get #lastStage (): 'draining' | 'receipts' {
    return this.#env.plan.receipts ? 'receipts' : 'draining'
  }

  async check (): Promise<void> {
    await this.#startNodes()
    const blocker = this.#blocker()
    if (blocker === null && this.#stage !== this.#lastStage) {
      this.#startNextStage()
      this.#env.events.after(checkMicros, () => this.check())
    } else if (blocker === null) {
      this.#compareDatabases()
      this.isComplete = true
    } else if (this.#env.events.now > this.#deadline) {
      throw new Violation('recovery', `not recovered ${timeoutMicros / 1_000_000} s after the last fault: ${blocker}`)
    } else {
      this.#env.events.after(checkMicros, () => this.check())
    }
  }

  #startNextStage (): void {
    if (this.#stage === 'idle') {
      this.#stage = 'serving'
      this.#recordProgress()
      for (const client of this.#clients) client.resume()
    } else if (this.#stage === 'serving') {
      this.#stage = 'draining'
      for (const client of this.#clients) client.stop()
    } else {
      this.#stage = 'receipts'
      this.#auditor.finish()
    }
  }

  #recordProgress (): void {
    this.#completed = this.#clients.map(({ completed }) => ({ ...completed }))
  }

  /** Starts each node that a member lists in its configuration. Stops other nodes if they could disturb elections. */
  async #startNodes (): Promise<void> {
    for (const node of this.#cluster.nodes.values()) {
      if (this.#cluster.isNeeded(node.id)) {
        if (!node.isUp && !node.diskLost) node.start()
      } else if (!this.#env.plan.checkQuorum) {
        await node.crash('no longer needed')
      }
    }
  }

  get members (): SimNode[] {
    return allMembers(this.#cluster.configuration).map((id) => this.#cluster.nodes.get(id)!)
  }

  /** Describes what the current stage still waits for. Null when the stage is complete. */
  #blocker (): string | null {
    const { configuration, leaders: [leader] } = this.#cluster
    if (isJoint(configuration)) return 'the configuration is joint'
    if (!this.#operator.isDone) return 'membership changes are pending'
    if (leader === undefined) return 'there is no leader'
    const unaware = this.members.find(({ soft, id }) => id !== leader.id && soft.leader !== leader.id)
    if (unaware !== undefined) return `${unaware.name} does not follow ${leader.name}`
    if (this.#stage === 'serving') return this.#unservedClient()
    const busy = this.#clients.find(({ isBusy }) => isBusy)
    if (busy !== undefined) return `${busy.name} waits for its last response`
    if (this.#auditor.blocker !== null) return this.#auditor.blocker
    if (this.#background?.blocker != null) return this.#background.blocker
    const { lastIndex } = leader.disk.appended
    const behind = this.members.find(({ machine }) => machine.applied.index < lastIndex)
    if (behind !== undefined) return `${behind.name} has applied ${behind.machine.applied.index} of ${lastIndex}`
    return null
  }

  #unservedClient (): string | null {
    const unserved = this.#clients.find(({ completed }, at) => (
      completed.writes === this.#completed[at]!.writes || completed.reads === this.#completed[at]!.reads))
    return unserved === undefined ? null : `${unserved.name} has not completed both a read and a write`
  }

  /** Checks that the databases contain every change and are equal byte for byte. */
  #compareDatabases (): void {
    for (const { machine } of this.members) machine.storeValues()
    const [first, ...others] = this.members
    const { revision } = first!.machine.database
    if (revision !== this.#committedLog.feed.length - 1) {
      throw new Violation('acknowledged writes',
        `${first!.name} ends at revision ${revision}, but the feed ends at ${this.#committedLog.feed.length - 1}`)
    }
    for (const other of others) {
      for (const family of families) {
        const expected = first!.machine.rows.families.get(family)!.held
        const found = other.machine.rows.families.get(family)!.held
        const differs = expected.size !== found.size ||
          [...expected].some(([key, { value }]) => found.get(key)?.value.equals(value) !== true)
        if (differs) {
          throw new Violation('equal databases', `${shortId(first!.id)} and ${other.name} differ in family ${family}`)
        }
      }
    }
  }
}
