import {
  isRolling, isWatched, isWithdrawing, type ProposalRecord,
} from '../../../../model/proposal-record.ts'
import type { ProgramRequests } from '../../../../model/requests.ts'
import { currentStageOf } from '../../../../model/rollout-record.ts'
import { Rounds } from '../proposals/rounds.ts'
import { Budget } from './budget.ts'
import type { RolloutContext } from './context.ts'
import { LastWriteRun } from './last-write.ts'
import { RolloutRun } from './run.ts'
import { WithdrawalRun } from './withdrawal.ts'

/** The state of the leader in one term. */
interface Term {
  term: number
  budget: Budget
  rounds: Rounds
  /** For rollouts that repeat a write. It can wait for a hook, which must not delay the others. */
  retries: Rounds
  /** For the looks that new processes wait for. */
  admissions: Rounds
  /** The ids of the rollouts with a look in progress. */
  busy: Set<number>
  /** By the id of the rollout: before its last write, and after it. */
  runs: Map<number, RolloutRun>
  lastWrites: Map<number, LastWriteRun>
  /** A rollout with a withdrawal gets no other looks. */
  withdrawals: Map<number, WithdrawalRun>
}

/**
 * On the leader, gives each rollout its looks. Each step is conditional on the record, so a new
 * leader continues. Has no clock, timer or network of its own, so the simulator can run it.
 */
export class RolloutDriver {
  readonly #context: RolloutContext
  #term: Term | null = null

  constructor (context: RolloutContext) {
    this.#context = context
  }

  /**
   * Resolves after a look at a rollout that starts from now on. Never resolves if this node loses
   * its leadership.
   */
  nextLook (id: number): Promise<void> {
    return this.#term?.runs.get(id)?.nextLook() ?? Promise.resolve()
  }

  /** Returns the figures of a rollout that runs or is watched, as of its last look. */
  requestsOf (id: number): ProgramRequests[] | undefined {
    const record = this.#context.database.proposals.byId.get(id)
    const run = this.#term?.lastWrites.get(id) ?? this.#term?.runs.get(id)
    return record && run?.requestsOf(record)
  }

  /**
   * Call this at short intervals on every node. Calls can overlap.
   *
   * @throws the error of a read or a write. A later call tries again.
   */
  async tick (): Promise<void> {
    const { active, watched, withdrawing } = this.#context.database.proposals
    const leaderTerm = this.#context.leaderTerm()
    if (leaderTerm === null || active.size + watched.size + withdrawing.size === 0) {
      this.#term = null
      return
    }
    if (this.#term?.term !== leaderTerm) this.#term = this.#startTerm(leaderTerm)
    const term = this.#term
    const { runs, lastWrites, withdrawals, busy } = term
    for (const id of runs.keys()) if (!active.has(id)) runs.delete(id)
    for (const id of lastWrites.keys()) if (!watched.has(id)) lastWrites.delete(id)
    for (const id of withdrawals.keys()) if (!withdrawing.has(id)) withdrawals.delete(id)

    const rolling = [...active.values()].filter(isRolling).filter((each) => !isWithdrawing(each))
    const due = [
      ...rolling.filter((record) => runs.get(record.id)?.isDue(record) ?? true),
      ...[...watched.values()].filter(({ id }) => lastWrites.get(id)?.isDue() ?? true),
      ...[...withdrawing.values()].filter(({ id }) => withdrawals.get(id)?.isDue() ?? true),
    ]
    const awaited = rolling.filter(({ id }) => runs.get(id)?.isAwaited && !busy.has(id))
    const look = ({ id }: ProposalRecord): Promise<void> => this.#look(term, id)
    await Promise.all([
      term.rounds.run(due.filter((record) => !repeatsWrite(record)), look),
      term.retries.run(due.filter(repeatsWrite), look),
      term.admissions.run(awaited, look),
    ])
  }

  #startTerm (term: number): Term {
    return {
      term,
      budget: new Budget(this.#context),
      rounds: new Rounds(this.#context),
      retries: new Rounds(this.#context),
      admissions: new Rounds(this.#context),
      busy: new Set(),
      runs: new Map(),
      lastWrites: new Map(),
      withdrawals: new Map(),
    }
  }

  async #look (term: Term, id: number): Promise<void> {
    const { database, leaderTerm } = this.#context
    const record = await database.betweenBatches(() => database.proposals.byId.get(id))
    if (record === undefined || leaderTerm() !== term.term || term.busy.has(id)) return
    const run = this.#runOf(term, record)
    if (run === undefined) return
    term.busy.add(id)
    await run.look(record).finally(() => term.busy.delete(id))
  }

  /** Returns undefined if the rollout has ended. */
  #runOf (state: Term, record: ProposalRecord): Pick<RolloutRun, 'look'> | undefined {
    const { term, budget, runs, lastWrites, withdrawals } = state
    const { id } = record
    if (isWithdrawing(record)) {
      if (!withdrawals.has(id)) withdrawals.set(id, new WithdrawalRun(this.#context, term, budget))
      return withdrawals.get(id)
    }
    if (isRolling(record)) {
      if (!runs.has(id)) runs.set(id, new RolloutRun(this.#context, term, budget, record))
      return runs.get(id)
    }
    if (!isWatched(record)) return undefined
    if (!lastWrites.has(id)) lastWrites.set(id, new LastWriteRun(this.#context, term, record))
    return lastWrites.get(id)
  }
}

/** Returns true if a rollout has paused before its next write. */
function repeatsWrite ({ state, rollout }: ProposalRecord): boolean {
  return state === 'paused' && currentStageOf(rollout!) === undefined
}
