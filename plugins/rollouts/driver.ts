import { isRolling, isWatched, type ProposalRecord } from '../../model/proposal-record.ts'
import { Rounds } from '../proposals/rounds.ts'
import { LastWriteWatch } from './last-write.ts'
import { RolloutRun, type RolloutContext } from './run.ts'
import { currentStageOf } from '../proposals/stages.ts'

/** The state of the leader in one term. */
interface Term {
  term: number
  rounds: Rounds
  /** For blocked rollouts. Each of their attempts can wait for a hook, which must not delay the other rollouts. */
  retries: Rounds
  /** For the looks that new processes wait for. */
  admissions: Rounds
  /** The ids of the rollouts with a look in progress. */
  busy: Set<number>
  /** By the id of the rollout. */
  runs: Map<number, RolloutRun>
  watches: Map<number, LastWriteWatch>
}

/**
 * On the leader, takes each rollout through its stages, and watches its last write. Each step is conditional on the
 * record, so a new leader continues. Has no clock, timer or network of its own, so the simulator can run it.
 */
export class RolloutDriver {
  readonly #context: RolloutContext
  #term: Term | null = null

  constructor (context: RolloutContext) {
    this.#context = context
  }

  /** Resolves after a look at a rollout that starts from now on. Never resolves if this node loses its leadership. */
  nextLook (id: number): Promise<void> {
    return this.#term?.runs.get(id)?.nextLook() ?? Promise.resolve()
  }

  /**
   * Call this at short intervals on every node. Calls can overlap.
   *
   * @throws the error of a read or a write. A later call tries again.
   */
  async tick (): Promise<void> {
    const { database, leaderTerm } = this.#context
    const term = leaderTerm()
    const { active, watched } = database.proposals
    if (term === null || active.size + watched.size === 0) {
      this.#term = null
      return
    }
    if (this.#term?.term !== term) {
      const share = (): Rounds => new Rounds(this.#context)
      const shares = { rounds: share(), retries: share(), admissions: share() }
      this.#term = { term, ...shares, busy: new Set(), runs: new Map(), watches: new Map() }
    }
    const { rounds, retries, admissions, busy, runs, watches } = this.#term
    for (const id of watches.keys()) if (!watched.has(id)) watches.delete(id)
    for (const id of runs.keys()) if (!active.has(id)) runs.delete(id)
    const due = [...active.values()].filter((record) => (
      isRolling(record) && runs.get(record.id)?.isDue(record) !== false))
    due.push(...[...watched.values()].filter(({ id }) => watches.get(id)?.isDue() !== false))
    const look = async ({ id }: ProposalRecord): Promise<void> => {
      const record = await database.betweenBatches(() => database.proposals.byId.get(id))
      if (record === undefined || !(isRolling(record) || isWatched(record))) return
      if (leaderTerm() !== term || busy.has(id)) return
      if (isRolling(record) && !runs.has(id)) runs.set(id, new RolloutRun(this.#context, term, record))
      if (isWatched(record) && !watches.has(id)) watches.set(id, new LastWriteWatch(this.#context, term))
      busy.add(id)
      await (isRolling(record) ? runs : watches).get(id)!.look(record).finally(() => busy.delete(id))
    }
    await Promise.all([
      rounds.run(due.filter((record) => !isBlocked(record)), look),
      retries.run(due.filter(isBlocked), look),
      admissions.run([...active.values()].filter(({ id }) => runs.get(id)?.isAwaited && !busy.has(id)), look),
    ])
  }
}

/** Returns true if a rollout has paused before its next write. */
function isBlocked ({ state, rollout }: ProposalRecord): boolean {
  return state === 'paused' && currentStageOf(rollout!) === undefined
}
