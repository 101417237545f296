import type { Consumer } from '../../../model/consumer.ts'
import { isRolling, type ProposalRecord } from '../../../model/proposal-record.ts'
import { hasStarted, type Stage } from '../../../model/rollout.ts'
import type { Report } from '../../consumers/reports.ts'
import type { LeaderContext } from '../keeper.ts'
import { Rounds } from '../rounds.ts'
import { abortWrite, assertApplied } from '../step-writes.ts'
import { judge, stageWriteOf, type StageWrite } from './verdict.ts'

export interface AlarmContext extends LeaderContext {
  survey: (reports: Report[], write: StageWrite) => Promise<Consumer[]>
}

/** The leader finds further reports when it lists the consumers. */
const reportsMax = 16

/**
 * On every node, aborts a rollout as soon as a consumer reports a rejection to this node. The time to the abort then
 * depends neither on the number of consumers nor on a node that does not respond.
 */
export class RolloutAlarms {
  readonly #context: AlarmContext
  readonly #rounds: Rounds
  /** By the id of the rollout. */
  readonly #reports = new Map<number, Report[]>()

  constructor (context: AlarmContext) {
    this.#context = context
    this.#rounds = new Rounds(context)
  }

  add (report: Report): void {
    for (const record of this.#context.database.proposals.active.values()) {
      if (!isRolling(record) || !record.rollout!.stages.some((stage) => concerns(stage, report))) continue
      this.#reports.set(record.id, [report, ...this.#reports.get(record.id) ?? []].slice(0, reportsMax))
    }
  }

  /** Call this at short intervals. Calls can overlap. */
  async tick (): Promise<void> {
    if (this.#reports.size === 0) return
    const { active } = this.#context.database.proposals
    for (const id of this.#reports.keys()) if (!active.has(id)) this.#reports.delete(id)
    await this.#rounds.run([...this.#reports.keys()].map((id) => active.get(id)!), (record) => this.#check(record))
  }

  async #check (record: ProposalRecord): Promise<void> {
    const reports = this.#reports.get(record.id) ?? []
    this.#reports.delete(record.id)
    try {
      const rejection = await this.#findRejection(record, reports)
      if (rejection !== null) assertApplied(await this.#context.propose(abortWrite(record, rejection)))
    } catch (error) {
      // A restarted program replaces its report, so the next leader might never learn of the failure.
      this.#reports.set(record.id, reports)
      throw error
    }
  }

  async #findRejection (record: ProposalRecord, reports: Report[]): Promise<string | null> {
    const { survey, time } = this.#context
    for (const stage of record.rollout!.stages.filter(hasStarted)) {
      const write = stageWriteOf(record, stage)
      const consumers = await survey(reports.filter((report) => concerns(stage, report)), write)
      const { rejection } = judge(consumers, stage, write, time())
      if (rejection !== null) return rejection
    }
    return null
  }
}

function concerns (stage: Stage, { tenants }: Report): boolean {
  return hasStarted(stage) && stage.rings.some(({ id }) => tenants.includes(id))
}
