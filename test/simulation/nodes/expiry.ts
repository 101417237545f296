import { setImmediate as turn } from 'node:timers/promises'
import { Problem } from '../../../model/problem.ts'
import type { Outcome, Proposal, SingleCommand } from '../../../model/types.ts'
import type { Expirer } from '../../../plugins/expiry/expirer.ts'
import type { ExpiryClock, LeaderTime } from '../../../plugins/raft/replica/expiry-clock.ts'
import type { Database } from '../../../storage/database/database.ts'
import { forwardCommand } from '../clients/forward.ts'
import { clockOf } from '../clients/receipts.ts'
import { logEvent, type Environment } from '../environment/environment.ts'
import type { Cluster } from './cluster.ts'
import type { SimNode } from './node.ts'

/** The simulator's ticks are ten times as fast as those of a real node. So are the times of keys and leases. */
export function expiryMillis ({ events }: Environment): number {
  return events.now / 100
}

const tickMicros = 5_000
const timeoutMicros = 300_000

/** Runs the real `Expirer` and the real `ExpiryClock` on a node, from its start until it stops. */
export class NodeExpiry {
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #node: SimNode
  readonly #clock: ExpiryClock
  /** A snapshot replaces the database of a simulated node. */
  #current: { database: Database, expirer: Expirer } | null = null
  #failure: Error | null = null

  constructor (env: Environment, cluster: Cluster, node: SimNode) {
    this.#env = env
    this.#cluster = cluster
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
    this.#run(() => {
      this.#expirer.renew(id, {}).then(() => reply(true), (error: Problem) => {
        if (error.code === 'LEASE_NOT_FOUND') reply(false)
        else this.#fail(error)
      })
    })
  }

  get #expirer (): Expirer {
    const { database } = this.#node.machine
    if (this.#current?.database === database) return this.#current.expirer
    const expirer = new this.#env.code.Expirer({
      database,
      leaderTime: () => this.leaderTime,
      propose: (proposal) => this.#propose(proposal),
      readBarrier: () => this.#request<void>((resolve, reject) => {
        if (!this.#node.requestRead((ready) => ready === null ? reject() : resolve())) reject()
      }),
    })
    this.#current = { database, expirer }
    return expirer
  }

  #tickLater (): void {
    this.#node.schedule(tickMicros, () => {
      if (this.leaderTime !== null) this.#run(() => { this.#expirer.tick().catch((error) => this.#fail(error)) })
      this.#tickLater()
    })
  }

  /** Like the router, sends a refused command to the next leader. */
  #propose (proposal: Proposal): Promise<Outcome> {
    const { events, counts } = this.#env
    const command = (leader: SimNode): SingleCommand => (
      { ...proposal, timestamp: clockOf(leader, events.now) } as SingleCommand)
    logEvent(this.#env, this.#node.name, () => `decides ${JSON.stringify(proposal)}`)
    return this.#request((resolve) => {
      const send = (attemptsLeft: number): void => {
        forwardCommand(this.#env, this.#cluster, this.#node, command, (result) => {
          if (result.result === 'applied') {
            if (!result.outcome!.ok) counts.add('outdated expiry commands')
            resolve(result.outcome!)
          } else if (result.result !== 'unknown' && attemptsLeft > 0) {
            events.after(tickMicros, () => { if (this.#node.expiry === this) send(attemptsLeft - 1) })
          }
        })
      }
      send(timeoutMicros / tickMicros)
    })
  }

  /** Turns a request with callbacks into a promise with a timeout. */
  #request<Result> (send: (resolve: (result: Result) => void, reject: () => void) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = (): void => this.#run(() => reject(new Problem('NO_LEADER', { reason: 'the request has failed' })))
      send((result) => this.#run(() => resolve(result)), fail)
      this.#env.events.after(timeoutMicros, fail)
    })
  }

  /** Runs an action in its own step. The step lasts until all promises have settled that need no further step. */
  #run (action: () => void): void {
    if (this.#node.expiry !== this) return
    this.#node.schedule(0, async () => {
      action()
      await turn()
      if (this.#failure !== null) throw this.#failure
    })
  }

  #fail (error: Error): void {
    if ((error as Problem).code !== 'NO_LEADER') this.#failure ??= error
  }
}
