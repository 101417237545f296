import { isRolling, type ProposalRecord } from '../../../model/proposal-record.ts'
import { hasStarted } from '../../../model/rollout.ts'
import { ownerOfProposal } from '../../../storage/rows/proposals.ts'
import type { LeaderContext } from '../keeper.ts'
import { Rounds } from '../rounds.ts'
import { abortWrite, assertApplied } from '../step-writes.ts'
import { reasonOf, stageQuery, type Judge } from './queries.ts'

export interface AlarmContext extends LeaderContext {
  judge: Judge
}

/**
 * On every node, aborts a rollout as soon as a consumer reports a rejection to this node. The time to the abort then
 * depends neither on the next look of the leader nor on a node that does not respond.
 */
export class RolloutAlarms {
  readonly #context: AlarmContext
  readonly #rounds: Rounds
  /** The ids of the rollouts with a new rejection in one of their rings. */
  readonly #alarmed = new Set<number>()

  constructor (context: AlarmContext) {
    this.#context = context
    this.#rounds = new Rounds(context)
  }

  /** @param tenants ids from the top level down to the tenant of a consumer that rejects a revision */
  add (tenants: number[]): void {
    for (const record of this.#context.database.proposals.active.values()) {
      const rings = isRolling(record) ? record.rollout!.stages.filter(hasStarted).flatMap((stage) => stage.rings) : []
      if (rings.some(({ id }) => tenants.includes(id))) this.#alarmed.add(record.id)
    }
  }

  /** Call this at short intervals. Calls can overlap. */
  async tick (): Promise<void> {
    if (this.#alarmed.size === 0) return
    const { active } = this.#context.database.proposals
    for (const id of this.#alarmed) if (!active.has(id)) this.#alarmed.delete(id)
    await this.#rounds.run([...this.#alarmed].map((id) => active.get(id)!), (record) => this.#check(record))
  }

  async #check (record: ProposalRecord): Promise<void> {
    const { database, judge, propose } = this.#context
    this.#alarmed.delete(record.id)
    try {
      for (const stage of record.rollout!.stages.filter(hasStarted)) {
        const query = { ...stageQuery(database.catalog, record, stage), isLocal: true }
        const verdict = await judge(ownerOfProposal(record), query)
        // Whether an unwell process counts depends on those of the other nodes.
        if (!['rejected', 'failed', 'doubt'].includes(verdict.cause ?? '') || verdict.keepsWrite) continue
        return assertApplied(await propose(abortWrite(record, reasonOf(verdict, record))))
      }
    } catch (error) {
      this.#alarmed.add(record.id)
      throw error
    }
  }
}
