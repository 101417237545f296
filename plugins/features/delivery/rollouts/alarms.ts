import { rejectionText } from '../../../../model/consumer.ts'
import { isRolling, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Stage } from '../../../../model/rollout-record.ts'
import { failureOf, type Failure } from '../../../../model/rollout/reasons.ts'
import { trialPartOf } from '../../../../model/trial.ts'
import type { Verdict } from '../../../../model/verdict/types.ts'
import { ownerOfProposal } from '../../../../storage/rows/proposals.ts'
import type { Report } from '../consumers/reports.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import { Rounds } from '../proposals/rounds.ts'
import { abortWrite, assertApplied } from '../proposals/step-writes.ts'
import type { Judge } from './context.ts'
import { canBlameOther } from './overlap.ts'
import { ringStagesOf, stageQuery } from './queries.ts'

export interface AlarmContext extends LeaderContext {
  judge: Judge
}

/**
 * On every node, aborts a rollout as soon as a consumer reports a rejection to this node. The time
 * to the abort then depends neither on the next look of the leader nor on a node that does not
 * respond.
 */
export class RolloutAlarms {
  readonly #context: AlarmContext
  readonly #rounds: Rounds
  /** The ids of the rollouts with a new rejection, in one of their rings or of their trial. */
  readonly #alarmed = new Set<number>()
  /** By the id of the rollout: a picked process that rejects its trial and no other one. */
  readonly #refusals = new Map<number, { part: string, report: Report }>()

  constructor (context: AlarmContext) {
    this.#context = context
    this.#rounds = new Rounds(context)
  }

  /**
   * Notes that a consumer rejects a revision.
   *
   * @param tenants the ids from the top level down to its tenant
   */
  add (tenants: number[]): void {
    for (const record of this.#context.database.proposals.active.values()) {
      if (!isRolling(record)) continue
      const rings = ringStagesOf(record).flatMap((stage) => stage.rings)
      if (rings.some(({ id }) => tenants.includes(id))) this.#alarmed.add(record.id)
    }
  }

  /**
   * Notes that a consumer rejects a trial.
   *
   * @param part the trial of one rollout, which has picked the consumer
   */
  addRefusal (part: string, report: Report): void {
    // Only the leader knows whether the cluster was well meanwhile.
    if (report.rejected!.cutOff === true) return
    // A part starts with the id of its rollout.
    const id = parseInt(part)
    this.#refusals.set(id, { part, report })
    this.#alarmed.add(id)
  }

  /** Call this at short intervals. Calls can overlap. */
  async tick (): Promise<void> {
    if (this.#alarmed.size === 0) return
    const { active } = this.#context.database.proposals
    for (const id of this.#alarmed) if (!active.has(id)) this.#alarmed.delete(id)
    for (const id of this.#refusals.keys()) if (!active.has(id)) this.#refusals.delete(id)
    const records = [...this.#alarmed].map((id) => active.get(id)!)
    await this.#rounds.run(records, (record) => this.#check(record))
  }

  async #check (record: ProposalRecord): Promise<void> {
    const { database, judge, propose } = this.#context
    this.#alarmed.delete(record.id)
    try {
      const refusal = this.#refusalOf(record)
      if (refusal !== null) {
        assertApplied(await propose(abortWrite(record, refusal)))
        return
      }
      for (const stage of ringStagesOf(record)) {
        const query = { ...stageQuery(database.catalog, record, stage), isLocal: true }
        const verdict = await judge(ownerOfProposal(record), query)
        if (!this.#justifiesAbort(verdict, record, stage)) continue
        assertApplied(await propose(abortWrite(record, failureOf(verdict, record))))
        return
      }
    } catch (error) {
      // The next tick tries again.
      this.#alarmed.add(record.id)
      throw error
    }
  }

  /** Returns true if a verdict on the consumers of this node alone is enough for an abort. */
  #justifiesAbort (verdict: Verdict, record: ProposalRecord, stage: Stage): boolean {
    // Whether an unwell process counts depends on those of the other nodes.
    if (verdict.keepsWrite) return false
    if (verdict.cause === 'rejected' || verdict.cause === 'failed') return true
    // If another rollout can be the cause, the leader tries them one after the other.
    return verdict.cause === 'doubt' && !canBlameOther(this.#context.database, record, stage)
  }

  /** Returns the reason for an abort, or null if no process has rejected the present trial. */
  #refusalOf (record: ProposalRecord): Failure | null {
    const refusal = this.#refusals.get(record.id)
    const { trial } = record.rollout!
    if (refusal === undefined || trial === undefined) return null
    // A retry has a new trial, and an earlier refusal says nothing about it.
    if (refusal.part !== trialPartOf(record.id, trial)) return null

    const { name, instance, tenants, rejected, failed } = refusal.report
    const tenant = this.#context.database.catalog.tenantById(tenants.at(-1)!)?.name ?? ''
    const problem = rejectionText(rejected!, failed === true)
    const suspects = { count: 1, instances: [{ tenant, name, instance, problem }] }
    return failureOf({ suspects, summary: '' }, record)
  }
}
