import { isRolling, type ProposalRecord } from '../../../model/proposal-record.ts'
import { Rounds } from '../rounds.ts'
import { RolloutRun, type RolloutContext } from './run.ts'
import { currentStageOf } from '../stages.ts'

/** The state of the leader in one term. */
interface Term {
  term: number
  rounds: Rounds
  /** For blocked rollouts. Each of their attempts can wait for a hook, which must not delay the other rollouts. */
  retries: Rounds
  /** The ids of the rollouts with a look in progress. */
  busy: Set<number>
  /** By the id of the rollout. */
  runs: Map<number, RolloutRun>
}

/**
 * On the leader, takes each rollout through its stages. Each step is conditional on the record, so a new leader
 * continues. Has no clock, timer or network of its own, so the simulator can run it.
 */
export class RolloutDriver {
  readonly #context: RolloutContext
  #term: Term | null = null

  constructor (context: RolloutContext) {
    this.#context = context
  }

  /**
   * Call this at short intervals on every node. Calls can overlap.
   *
   * @throws the error of a read or a write. A later call tries again.
   */
  async tick (): Promise<void> {
    const { database, leaderTerm } = this.#context
    const term = leaderTerm()
    const { active } = database.proposals
    if (term === null || active.size === 0) {
      this.#term = null
      return
    }
    if (this.#term?.term !== term) {
      const [rounds, retries] = [new Rounds(this.#context), new Rounds(this.#context)]
      this.#term = { term, rounds, retries, busy: new Set(), runs: new Map() }
    }
    const { rounds, retries, busy, runs } = this.#term
    for (const id of runs.keys()) if (!active.has(id)) runs.delete(id)
    const due = [...active.values()].filter((record) => (
      isRolling(record) && runs.get(record.id)?.isDue(record) !== false))
    const look = async ({ id }: ProposalRecord): Promise<void> => {
      const record = await database.betweenBatches(() => database.proposals.active.get(id))
      if (record === undefined || !isRolling(record) || leaderTerm() !== term || busy.has(id)) return
      if (!runs.has(id)) runs.set(id, new RolloutRun(this.#context, term, record))
      busy.add(id)
      await runs.get(id)!.look(record).finally(() => busy.delete(id))
    }
    await Promise.all([
      rounds.run(due.filter((record) => !isBlocked(record)), look), retries.run(due.filter(isBlocked), look),
    ])
  }
}

/** Returns true if a rollout has paused before its next write. */
function isBlocked ({ state, rollout }: ProposalRecord): boolean {
  return state === 'paused' && currentStageOf(rollout!) === undefined
}
