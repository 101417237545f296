import type { Problem } from '../../../model/problem.ts'
import type { Expirer } from '../../../plugins/expiry/expirer.ts'
import type { ExpiryClock, LeaderTime } from '../../../plugins/raft/runtime/expiry-clock.ts'
import type { Database } from '../../../storage/database/database.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from './cluster.ts'
import type { SimNode } from './node.ts'
import { NodeTasks, tickMicros } from './tasks.ts'

/** The simulator's ticks are ten times as fast as those of a real node. So are the times of keys and leases. */
export function expiryMillis ({ events }: Environment): number {
  return events.now / 100
}

/** Runs the real `Expirer` and the real `ExpiryClock` on a node, from its start until it stops. */
export class NodeExpiry {
  readonly #env: Environment
  readonly #tasks: NodeTasks
  readonly #node: SimNode
  readonly #clock: ExpiryClock
  /** A snapshot replaces the database of a simulated node. */
  #current: { database: Database, expirer: Expirer } | null = null

  constructor (env: Environment, cluster: Cluster, node: SimNode) {
    this.#env = env
    this.#tasks = new NodeTasks(env, cluster, node, () => node.expiry === this)
    this.#node = node
    const { machine } = node
    const startedAt = expiryMillis(env)
    const database = {
      get expiryClock () { return machine.database.expiryClock },
      get applied () { return machine.database.applied },
    }
    this.#clock = new env.code.ExpiryClock(database, () => expiryMillis(env) - startedAt)
    this.#tickLater()
  }

  get leaderTime (): LeaderTime | null {
    const node = this.#node
    return node.expiry === this && node.status.role === 'leader' ? this.#clock.read(node.status.term) : null
  }

  /** Call this after the database has changed. */
  observe (): void {
    this.#clock.observe()
  }

  /** Calls `reply` with true if the lease was renewed, and with false if it has ended. Other results get no reply. */
  renew (id: string, reply: (isRenewed: boolean) => void): void {
    this.#tasks.run(() => {
      this.#expirer.renew(id, {}).then(() => reply(true), (error: Problem) => {
        if (error.code === 'LEASE_NOT_FOUND') reply(false)
        else this.#tasks.fail(error)
      })
    })
  }

  get #expirer (): Expirer {
    const { database } = this.#node.machine
    if (this.#current?.database === database) return this.#current.expirer
    const expirer = new this.#env.code.Expirer({
      database,
      leaderTime: () => this.leaderTime,
      propose: (proposal) => this.#tasks.propose(proposal),
      readBarrier: () => this.#tasks.request<void>((resolve, reject) => {
        if (!this.#node.requestRead((ready) => ready === null ? reject() : resolve())) reject()
      }),
    })
    this.#current = { database, expirer }
    return expirer
  }

  #tickLater (): void {
    this.#node.schedule(tickMicros, () => {
      if (this.leaderTime !== null) {
        this.#tasks.run(() => { this.#expirer.tick().catch((error) => this.#tasks.fail(error)) })
      }
      this.#tickLater()
    })
  }
}
