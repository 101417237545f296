import { setImmediate as turn } from 'node:timers/promises'
import { Problem } from '../../../model/problem.ts'
import type { Outcome, CommandDraft, SingleCommand } from '../../../model/types.ts'
import { forwardCommand } from '../clients/forward.ts'
import { clockOf } from '../clients/receipts.ts'
import { logEvent, type Environment } from '../environment/environment.ts'
import type { Cluster } from './cluster.ts'
import type { SimNode } from './node.ts'

export const tickMicros = 5_000
const timeoutMicros = 300_000

/** On a slow machine, a task can end a slice at each of its few keys. Each new slice takes two turns. */
const turnsPerStep = 12

/** Runs background work of a node, which uses promises, in virtual time. */
export class NodeTasks {
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #node: SimNode
  readonly #isAlive: () => boolean
  #failure: Error | null = null

  /** @param isAlive returns false after the work has ended with its process */
  constructor (env: Environment, cluster: Cluster, node: SimNode, isAlive: () => boolean) {
    this.#env = env
    this.#cluster = cluster
    this.#node = node
    this.#isAlive = isAlive
  }

  /** Like the router, sends a refused command to the next leader. */
  propose (draft: CommandDraft): Promise<Outcome> {
    const { events, counts } = this.#env
    const command = (leader: SimNode): SingleCommand => (
      { ...draft, timestamp: clockOf(leader, events.now) } as SingleCommand)
    logEvent(this.#env, this.#node.name, () => `decides ${JSON.stringify(draft)}`)
    return this.request((resolve) => {
      const send = (attemptsLeft: number): void => {
        forwardCommand(this.#env, this.#cluster, this.#node, command, (result) => {
          if (result.result === 'applied') {
            if (!result.outcome!.ok) counts.add(`outdated ${draft.kind} commands`)
            resolve(result.outcome!)
          } else if (result.result !== 'unknown' && attemptsLeft > 0) {
            events.after(tickMicros, () => { if (this.#isAlive()) send(attemptsLeft - 1) })
          }
        })
      }
      send(timeoutMicros / tickMicros)
    })
  }

  /** Turns a request with callbacks into a promise with a timeout. */
  request<Result> (send: (resolve: (result: Result) => void, reject: () => void) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = (): void => this.run(() => reject(new Problem('NO_LEADER', { reason: 'the request has failed' })))
      send((result) => this.run(() => resolve(result)), fail)
      this.#env.events.after(timeoutMicros, fail)
    })
  }

  /** Runs an action in its own step. The step lasts until all promises have settled that need no further step. */
  run (action: () => void): void {
    if (!this.#isAlive()) return
    this.#node.schedule(0, async () => {
      action()
      for (let turns = 0; turns < turnsPerStep; turns++) await turn()
      if (this.#failure !== null) throw this.#failure
    })
  }

  /** Ends the run, unless the error only says that another leader or another step was first. */
  fail (error: Error): void {
    if (!['NO_LEADER', 'PROPOSAL_CHANGED'].includes((error as Problem).code)) this.#failure ??= error
  }
}
