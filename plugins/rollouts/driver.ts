import { isRolling } from '../../model/proposal-record.ts'
import { Rounds } from '../proposals/rounds.ts'
import { RolloutRun, type RolloutContext } from './run.ts'

/** The state of the leader in one term. */
interface Term {
  term: number
  rounds: Rounds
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
    if (this.#term?.term !== term) this.#term = { term, rounds: new Rounds(this.#context), runs: new Map() }
    const { rounds, runs } = this.#term
    for (const id of runs.keys()) if (!active.has(id)) runs.delete(id)
    const due = [...active.values()].filter((record) => (
      isRolling(record) && runs.get(record.id)?.isDue(record) !== false))
    await rounds.run(due, async ({ id }) => {
      const record = await database.betweenBatches(() => database.proposals.active.get(id))
      if (record === undefined || !isRolling(record) || leaderTerm() !== term) return
      if (!runs.has(id)) runs.set(id, new RolloutRun(this.#context, term, record))
      await runs.get(id)!.look(record)
    })
  }
}
