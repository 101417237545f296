import { isRolling, type ProposalRecord } from '../../model/proposal-record.ts'
import { trialPartOf } from '../../model/trial.ts'
import { rejectionText } from '../../model/verdict/texts.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'
import type { Report } from '../consumers/reports.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import { Rounds } from '../proposals/rounds.ts'
import { abortWrite, assertApplied } from '../proposals/step-writes.ts'
import { canBlameOther } from './overlap.ts'
import { reasonOf, ringStagesOf, stageQuery, type Judge } from './queries.ts'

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
  /** By the id of the rollout: a picked process that rejects its trial and no other one. */
  readonly #refusals = new Map<number, { part: string, report: Report }>()

  constructor (context: AlarmContext) {
    this.#context = context
    this.#rounds = new Rounds(context)
  }

  /** @param tenants ids from the top level down to the tenant of a consumer that rejects a revision */
  add (tenants: number[]): void {
    for (const record of this.#context.database.proposals.active.values()) {
      const rings = isRolling(record) ? ringStagesOf(record).flatMap((stage) => stage.rings) : []
      if (rings.some(({ id }) => tenants.includes(id))) this.#alarmed.add(record.id)
    }
  }

  /** @param part the trial of one rollout, which has picked the consumer */
  addRefusal (part: string, report: Report): void {
    this.#refusals.set(parseInt(part), { part, report })
    this.#alarmed.add(parseInt(part))
  }

  /** Call this at short intervals. Calls can overlap. */
  async tick (): Promise<void> {
    if (this.#alarmed.size === 0) return
    const { active } = this.#context.database.proposals
    for (const id of this.#alarmed) if (!active.has(id)) this.#alarmed.delete(id)
    for (const id of this.#refusals.keys()) if (!active.has(id)) this.#refusals.delete(id)
    await this.#rounds.run([...this.#alarmed].map((id) => active.get(id)!), (record) => this.#check(record))
  }

  async #check (record: ProposalRecord): Promise<void> {
    const { database, judge, propose } = this.#context
    this.#alarmed.delete(record.id)
    try {
      const refusal = this.#refusalOf(record)
      if (refusal !== null) return assertApplied(await propose(abortWrite(record, refusal)))
      for (const stage of ringStagesOf(record)) {
        const query = { ...stageQuery(database.catalog, record, stage), isLocal: true }
        const verdict = await judge(ownerOfProposal(record), query)
        // Whether an unwell process counts depends on those of the other nodes.
        if (!['rejected', 'failed', 'doubt'].includes(verdict.cause ?? '') || verdict.keepsWrite) continue
        // The leader then tries the rollouts one after the other.
        if (verdict.cause === 'doubt' && canBlameOther(database, record, stage)) continue
        return assertApplied(await propose(abortWrite(record, reasonOf(verdict, record))))
      }
    } catch (error) {
      this.#alarmed.add(record.id)
      throw error
    }
  }

  #refusalOf (record: ProposalRecord): string | null {
    const { part, report } = this.#refusals.get(record.id) ?? {}
    const { trial } = record.rollout!
    if (report === undefined || trial === undefined || part !== trialPartOf(record.id, trial)) return null
    const { name, instance, tenants, rejected, failed } = report
    const tenant = this.#context.database.catalog.tenantById(tenants.at(-1)!)?.name ?? ''
    const instances = [{ tenant, name, instance, problem: rejectionText(rejected!, failed === true) }]
    return reasonOf({ suspects: { count: 1, instances }, summary: '' }, record)
  }
}
