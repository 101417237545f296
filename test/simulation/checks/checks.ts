import type { Outcome } from '../../../model/types.ts'
import type { Entry, Message } from '../../../plugins/raft/core/index.ts'
import type { ApplyRequest, PersistRequest } from '../../../plugins/raft/runtime/driver.ts'
import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import type { Plan } from '../environment/plan.ts'
import type { SimNode } from '../nodes/node.ts'
import type { Check } from './check.ts'
import { durability, monotonicState } from './durability.ts'
import { electionSafety, oneVote, quorumContact, roles, stalledDisk } from './elections.ts'
import { commitment, committedEntriesKept, leaderCompleteness, logMatching, matchIndex } from './log.ts'
import { databaseClock, indexOrder, stateMachineSafety, uniqueReadContexts } from './state-machine.ts'

type Hook = keyof Check

/** Runs all invariant checks. */
export class Checks implements Required<Check> {
  readonly #checks: Check[]
  readonly #turned: readonly Check[]
  readonly #received: readonly Check[]

  /** `nodes` contains every node that has ever existed. */
  constructor (plan: Plan, committedLog: CommittedLog, nodes: ReadonlyMap<string, SimNode>) {
    this.#checks = [
      electionSafety(), oneVote(), durability(), logMatching(), committedEntriesKept(committedLog),
      leaderCompleteness(committedLog), commitment(committedLog, nodes), stateMachineSafety(committedLog), indexOrder(),
      monotonicState(), roles(), quorumContact(plan), stalledDisk(plan), matchIndex(nodes), uniqueReadContexts(),
      databaseClock(),
    ]
    this.#turned = this.#with('turned')
    this.#received = this.#with('received')
  }

  /** Adds a check that runs after the others. */
  add (check: Pick<Check, 'applied'>): void {
    this.#checks.push(check)
  }

  started (node: SimNode): void {
    for (const check of this.#checks) check.started?.(node)
  }

  turned (node: SimNode): void {
    const { status } = node
    for (const check of this.#turned) check.turned!(node, status)
  }

  received (node: SimNode, message: Message): void {
    for (const check of this.#received) check.received!(node, message)
  }

  persisting (node: SimNode, request: PersistRequest): void {
    for (const check of this.#checks) check.persisting?.(node, request)
  }

  reading (node: SimNode, context: string): void {
    for (const check of this.#checks) check.reading?.(node, context)
  }

  sending (node: SimNode, message: Message): void {
    for (const check of this.#checks) check.sending?.(node, message)
  }

  applying (node: SimNode, entries: readonly Entry[]): void {
    for (const check of this.#checks) check.applying?.(node, entries)
  }

  applied (node: SimNode, request: ApplyRequest, outcomes: ReadonlyArray<Outcome | null>): void {
    for (const check of this.#checks) check.applied?.(node, request, outcomes)
  }

  installed (node: SimNode): void {
    for (const check of this.#checks) check.installed?.(node)
  }

  #with (hook: Hook): Check[] {
    return this.#checks.filter((check) => check[hook] !== undefined)
  }
}
