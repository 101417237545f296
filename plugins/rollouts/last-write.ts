import { Problem, type ProblemCode } from '../../model/problem.ts'
import { writeOf, type NewEvent, type ProposalRecord } from '../../model/proposal-record.ts'
import { noReach, type GuardReach } from '../../model/protection.ts'
import type { Rollout } from '../../model/rollout.ts'
import type { WriteDraft } from '../../model/types.ts'
import type { Habit, Verdict } from '../../model/verdict/types.ts'
import { planUndo } from '../../storage/plan/undo.ts'
import { readWholeWrite } from '../../storage/plan/whole-write.ts'
import { Guards } from '../../storage/rows/guards.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'
import type { VerdictQuery } from '../consumers/inquiries.ts'
import { assertApplied, conflictCodes, shortText, stepWrite } from '../proposals/step-writes.ts'
import { Patience, seenMsMax } from './patience.ts'
import { queryFor, reasonOf } from './queries.ts'
import { uncertainCodes, type RolloutContext } from './run.ts'

const lookMs = 1000

/** The time for all consumers to confirm, or to miss three reports at the longest interval. */
const confirmMs = 180_000

/** A new plan of the undo can succeed after these errors. */
const temporaryCodes: readonly ProblemCode[] = [...conflictCodes, 'WRITE_TIMEOUT', 'HOOK_FAILED']

type Outcome = NonNullable<Rollout['outcome']>

/** Watches the last write of a rollout under the leader of one term, and undoes it if it is bad. */
export class LastWriteWatch {
  readonly #context: RolloutContext
  readonly #term: number
  readonly #patience = new Patience()
  #habits: Habit[] | undefined
  #lookAt = 0
  /** The time since all consumers have confirmed the write, as of the last look. */
  #watched: { ms: number, at: number } | null = null
  /** The ids of the guarded tenants that the undo would change, as of one state of the guards. */
  #reached: { guards: Guards, holders: Set<number> } | undefined

  constructor (context: RolloutContext, term: number) {
    this.#context = context
    this.#term = term
  }

  isDue (): boolean {
    return this.#context.now() >= this.#lookAt
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const { database: { catalog, clusterId }, judge, now } = this.#context
    const lookedAt = now()
    const watched = this.#watched
    this.#lookAt = lookedAt + lookMs
    if (record.rollout!.clusterId !== clusterId) return await this.#leave(record, 'unknown', 'the cluster was restored or recovered')
    if (watched !== null) this.#watched = { ms: watched.ms + Math.min(lookedAt - watched.at, seenMsMax), at: lookedAt }
    const bakeMs = record.rollout!.watchSeconds! * 1000
    const tenants = record.tenants.flatMap((name) => catalog.tenantByName(name)?.id ?? [])
    const query: VerdictQuery = {
      ...queryFor(catalog, tenants, writeOf(record)!),
      habits: this.#habits,
      ...this.#watched !== null && { bakeMs, watchedMs: this.#watched.ms },
    }
    const overall = await judge(ownerOfProposal(record), query)
    const verdict = overall.result === 'bad' ? await this.#judgeGuarded(record, query) ?? overall : overall
    this.#habits = overall.habits
    this.#patience.count(lookedAt, verdict.isReturning)
    const isOverdue = this.#patience.waitedMs > confirmMs + 3 * bakeMs
    if (verdict.result === 'bad') return await this.#takeBack(record, verdict, isOverdue)
    if (verdict.cause === 'replaced') return await this.#end(record, { result: 'unknown', summary: 'a later write has replaced its values' })
    if (verdict.result === 'unknown' && !isOverdue) return
    if (verdict.result === 'good' && watched === null && bakeMs > 0) {
      this.#watched = { ms: 0, at: lookedAt }
      return
    }
    if (overall.result === 'bad') {
      return await this.#leave(record, 'bad', `not undone, because this failure is outside the protection or the freeze: ${reasonOf(overall, record)}`)
    }
    if (verdict.result === 'unknown') return await this.#leave(record, 'unknown', verdict.summary)
    await this.#end(record, { result: 'good', summary: verdict.summary })
  }

  /**
   * An undo passes protections and freezes, and any reader can invent a failure. Returns the verdict of only the
   * consumers inside the freezes that the undo would reach, or else inside the protections. Returns null without both.
   */
  async #judgeGuarded (record: ProposalRecord, query: VerdictQuery): Promise<Verdict | null> {
    const { database, judge } = this.#context
    const guards = Guards.of(database.settings)
    if (guards === null) return null
    if (this.#reached?.guards !== guards) {
      const { protections, freezes } = await this.#reachOfUndo(record)
      const entries = freezes.length > 0 ? freezes : protections
      if (entries.length === 0) return null
      this.#reached = { guards, holders: new Set(entries.map(({ path }) => path.at(-1)!)) }
    }
    const { holders } = this.#reached
    const includes = (id: number): boolean => query.includes!(id) && guards.isUnder(database.catalog, id, holders)
    return await judge(ownerOfProposal(record), { ...query, includes })
  }

  async #reachOfUndo (record: ProposalRecord): Promise<GuardReach> {
    try {
      const { repair, ...write } = await this.#undoWrite(record, '')
      return await this.#context.database.reachOf(write)
    } catch (error) {
      if (!(error instanceof Problem) || uncertainCodes.includes(error.code)) throw error
      // The undo itself fails in the same way.
      return noReach
    }
  }

  async #takeBack (record: ProposalRecord, verdict: Verdict, isOverdue: boolean): Promise<void> {
    const reason = reasonOf(verdict, record)
    if (verdict.keepsWrite) return await this.#leave(record, 'bad', `not undone, because the earlier values were bad too: ${reason}`)
    try {
      assertApplied(await this.#context.propose(await this.#undoWrite(record, reason)))
    } catch (error) {
      if (!(error instanceof Problem) || uncertainCodes.includes(error.code)) throw error
      if (temporaryCodes.includes(error.code) && !isOverdue) return
      await this.#leave(record, 'bad', `the undo has failed with ${error.code}: ${reason}`)
    }
  }

  /** @throws Problem UNDO_CONFLICT, UNDO_TOO_LARGE, REVISION_TRIMMED */
  async #undoWrite (record: ProposalRecord, reason: string): Promise<WriteDraft> {
    const { database } = this.#context
    const rollout = withOutcome(record, { result: 'bad', summary: reason })
    const step = stepWrite(record, { state: 'undone', event: { type: 'undone', reason }, rollout, term: this.#term })
    const whole = await readWholeWrite(database, writeOf(record)!.revision, () => {})
    const undo = await planUndo(database, whole, { authored: step, assertAllowed: () => {} })
    // A hook can demand something in the message, such as a ticket.
    const message = `Undo rollout ${record.id}${record.message === undefined ? '' : `: ${record.message}`}`
    return {
      ...step,
      compare: undo.compare,
      then: undo.changes.map(({ before, inherited, newest, ...operation }) => ({ ...operation, message })),
      expectedTenantNames: undo.expectedTenantNames,
      expectedCollections: undo.expectedCollections,
      skipsSchemas: true,
      repair: { aborts: [] },
      attribution: { ...step.attribution, review: { undoneProposal: record.id } },
    }
  }

  /** Leaves the write in place, and tells people. */
  #leave (record: ProposalRecord, result: Outcome['result'], reason: string): Promise<void> {
    return this.#end(record, { result, summary: reason }, { type: 'unconfirmed', reason })
  }

  async #end (record: ProposalRecord, outcome: Outcome, event?: NewEvent): Promise<void> {
    const rollout = withOutcome(record, outcome)
    const transition = { state: record.state, rollout, term: this.#term, ...event && { event } }
    assertApplied(await this.#context.propose(stepWrite(record, transition)))
  }
}

function withOutcome ({ rollout }: ProposalRecord, { result, summary }: Outcome): Rollout {
  return { ...rollout!, outcome: { result, summary: shortText(summary) } }
}
