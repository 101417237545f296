import type { ProblemCode } from '../../../../model/problem.ts'
import {
  writeOf, type NewEvent, type ProposalRecord, type Transition,
} from '../../../../model/proposal-record.ts'
import { noReach, type GuardReach } from '../../../../model/protection.ts'
import type { ProgramRequests } from '../../../../model/requests.ts'
import type { Rollout } from '../../../../model/rollout-record.ts'
import { decideLastWrite, type LastWriteVerdicts } from '../../../../model/rollout/decide.ts'
import { HealthLog } from '../../../../model/rollout/health-log.ts'
import { shortText, type Failure } from '../../../../model/rollout/reasons.ts'
import type { WriteDraft } from '../../../../model/types.ts'
import type { Baseline, Verdict } from '../../../../model/verdict/types.ts'
import { Watch } from '../../../../model/verdict/watch.ts'
import { planUndo } from '../../../../storage/plan/undo.ts'
import { readWholeWrite } from '../../../../storage/plan/whole-write.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import { ownerOfProposal } from '../../../../storage/rows/proposals.ts'
import type { VerdictQuery } from '../consumers/inquiries.ts'
import { assertApplied, conflictCodes, stepWrite } from '../proposals/step-writes.ts'
import type { RolloutContext } from './context.ts'
import { LastRequests } from './last-requests.ts'
import { lastTargetsOf } from './last-targets.ts'
import { queryFor } from './queries.ts'
import { updateHealth } from './stage-health.ts'
import { isRefusal } from './write-errors.ts'

const lookMs = 1000

/** The interval between two calls of a health check. */
const healthMs = 5000

/** The interval between two readings of the request counters. */
const requestsMs = 3000

/** A new plan of the undo can succeed after these errors. */
const temporaryCodes: readonly ProblemCode[] = [...conflictCodes, 'WRITE_TIMEOUT', 'HOOK_FAILED']

type WatchOutcome = NonNullable<Rollout['outcome']>

/** Drives the watch of the last write of a rollout, under the leader of one term. */
export class LastWriteRun {
  readonly #context: RolloutContext
  readonly #term: number
  readonly #watch: Watch
  readonly #health: HealthLog | null
  readonly #requests = new LastRequests()
  #checkedAt = -Infinity
  #countedAt = -Infinity
  #habits: Baseline[] | undefined
  #lookAt = 0
  /** The ids of the guarded tenants that the undo would change, as of one state of the guards. */
  #reached: { guards: Guards, holders: Set<number> } | undefined

  constructor (context: RolloutContext, term: number, record: ProposalRecord) {
    this.#context = context
    this.#term = term
    this.#watch = new Watch('last-write', { bakeMs: record.rollout!.watchSeconds! * 1000 })
    this.#health = HealthLog.afterStages(record.rollout!)
  }

  isDue (): boolean {
    return this.#context.now() >= this.#lookAt
  }

  requestsOf (record: ProposalRecord): ProgramRequests[] | undefined {
    return this.#requests.figures(record)
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const watch = this.#watch
    const lookedAt = this.#context.now()
    this.#lookAt = lookedAt + lookMs
    const isRestored = record.rollout!.clusterId !== this.#context.database.clusterId
    if (isRestored) {
      const summary = 'the cluster was restored or recovered'
      return await this.#warn(record, { result: 'unknown', summary })
    }

    watch.countBaking(lookedAt)
    const verdicts = await this.#judge(record, lookedAt)
    watch.countWaiting(lookedAt, verdicts.guarded)
    if (verdicts.guarded.result === 'good') watch.pass(lookedAt)

    const action = decideLastWrite(record, verdicts, watch)
    switch (action.type) {
      case 'wait':
        return
      case 'undo':
        return await this.#undo(record, action)
      case 'warn':
        return await this.#warn(record, action)
      case 'end':
        return await this.#end(record, { rollout: this.#withOutcome(record, action) })
    }
  }

  async #judge (record: ProposalRecord, lookedAt: number): Promise<LastWriteVerdicts> {
    const { database: { catalog }, judge } = this.#context
    const tenants = record.tenants.flatMap((name) => catalog.tenantByName(name)?.id ?? [])
    const query: VerdictQuery = {
      ...queryFor(catalog, tenants, writeOf(record)!),
      ...this.#watch.timing(lookedAt),
      habits: this.#habits,
    }
    const overall = await judge(ownerOfProposal(record), query)
    const guarded = overall.result === 'bad' ? await this.#judgeGuarded(record, query) : null
    this.#habits = overall.habits
    if (this.#isHealthDue(overall, lookedAt)) {
      this.#checkedAt = lookedAt
      void updateHealth(this.#context, this.#health, async (stage, check) => {
        const narrowed = await this.#narrowToGuards(record, query) ?? query
        return await lastTargetsOf(this.#context, record, narrowed, stage, check)
      })
    }
    await this.#countRequests(record, query, lookedAt)
    const requests = this.#requests.facts
    return { overall, guarded: guarded ?? overall, health: this.#health, requests }
  }

  async #countRequests (record: ProposalRecord, query: VerdictQuery, now: number): Promise<void> {
    if (record.rollout!.requests === undefined || now < this.#countedAt + requestsMs) return
    const scope = await this.#narrowToGuards(record, query) ?? query
    this.#requests.read(record, await this.#context.members(ownerOfProposal(record), scope))
    this.#countedAt = now
  }

  #isHealthDue ({ cause }: Verdict, now: number): boolean {
    // Instances can fail a check while they restart.
    if (this.#health === null || cause === 'starting') return false
    const needsLastResult = this.#checkedAt < (this.#watch.endedAt ?? -Infinity)
    return needsLastResult || now >= this.#checkedAt + healthMs
  }

  /** Returns null if all consumers can cause an undo. */
  async #judgeGuarded (record: ProposalRecord, query: VerdictQuery): Promise<Verdict | null> {
    const guarded = await this.#narrowToGuards(record, query)
    return guarded && await this.#context.judge(ownerOfProposal(record), guarded)
  }

  /**
   * An undo passes protections and freezes, and any reader can invent a failure. Returns a query
   * for only the consumers inside the freezes that the undo would reach, or else inside the
   * protections. Returns null without both.
   */
  async #narrowToGuards (
    record: ProposalRecord, query: VerdictQuery
  ): Promise<VerdictQuery | null> {
    const { database } = this.#context
    const guards = Guards.of(database.settings)
    if (guards === null) return null
    if (this.#reached?.guards !== guards) {
      const { protections, freezes } = await this.#reachOfUndo(record)
      const entries = freezes.length > 0 ? freezes : protections
      if (entries.length === 0) return null
      this.#reached = { guards, holders: new Set(entries.map(({ path }) => path.at(-1)!)) }
    }
    const { holders } = this.#reached
    const includes = (id: number): boolean => (
      query.includes!(id) && guards.isUnder(database.catalog, id, holders))
    return { ...query, includes }
  }

  async #reachOfUndo (record: ProposalRecord): Promise<GuardReach> {
    try {
      const { repair, ...write } = await this.#undoWrite(record, { reason: '' })
      return await this.#context.database.reachOf(write)
    } catch (error) {
      if (!isRefusal(error)) throw error
      // The undo itself fails in the same way.
      return noReach
    }
  }

  async #undo (record: ProposalRecord, failure: Failure): Promise<void> {
    try {
      assertApplied(await this.#context.propose(await this.#undoWrite(record, failure)))
    } catch (error) {
      if (!isRefusal(error)) throw error
      const triesAgain = temporaryCodes.includes(error.code) && !this.#watch.isOverdue()
      if (triesAgain) return
      const summary = `the undo has failed with ${error.code}: ${failure.reason}`
      await this.#warn(record, { result: 'bad', summary })
    }
  }

  /** @throws Problem UNDO_CONFLICT, UNDO_TOO_LARGE, REVISION_TRIMMED */
  async #undoWrite (record: ProposalRecord, failure: Failure): Promise<WriteDraft> {
    const { reason, failedTenant } = failure
    const { database } = this.#context
    const rollout = this.#withOutcome(record, { result: 'bad', summary: reason })
    const event: NewEvent = { type: 'undone', reason, ...failedTenant && { failedTenant } }
    const step = stepWrite(record, { state: 'undone', event, rollout, term: this.#term })
    const whole = await readWholeWrite(database, writeOf(record)!.revision, () => {})
    const undo = await planUndo(database, whole, { authored: step, assertAllowed: () => {} })
    // A hook can demand something in the message, such as a ticket.
    const original = record.message === undefined ? '' : `: ${record.message}`
    const message = `Undo rollout ${record.id}${original}`
    return {
      ...step,
      compare: undo.compare,
      then: undo.changes.map(({ before, inherited, newest, ...rest }) => ({ ...rest, message })),
      expectedTenantNames: undo.expectedTenantNames,
      expectedCollections: undo.expectedCollections,
      skipsSchemas: true,
      repair: { aborts: [] },
      attribution: { ...step.attribution, review: { undoneProposal: record.id } },
    }
  }

  /** Leaves the write in place, and tells people. */
  #warn (record: ProposalRecord, outcome: WatchOutcome): Promise<void> {
    const event = { type: 'unconfirmed', reason: outcome.summary } as const
    return this.#end(record, { rollout: this.#withOutcome(record, outcome), event })
  }

  async #end (record: ProposalRecord, end: Pick<Transition, 'rollout' | 'event'>): Promise<void> {
    const transition = { state: record.state, term: this.#term, ...end }
    assertApplied(await this.#context.propose(stepWrite(record, transition)))
  }

  #withOutcome (record: ProposalRecord, { result, summary }: WatchOutcome): Rollout {
    const requests = this.requestsOf(record)
    const outcome = { result, summary: shortText(summary) }
    return { ...record.rollout!, outcome, ...requests && { requests } }
  }
}
