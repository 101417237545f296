import type { Problem } from '../../../model/problem.ts'
import type { Proposal, WriteProposal } from '../../../model/types.ts'
import type { Replica } from '../runtime/runtime.ts'
import type { Origin } from './consensus.ts'
import type { ProposalResult, WaitFor } from './request-result.ts'
import { ProposedWrites } from './proposed-writes.ts'
import type { WriteTimer } from './write-timer.ts'

/**
 * The stages in their order, and the phases to which their times count. Hooks come before locks, so that a slow hook
 * holds no locks (docs/decisions/0043).
 */
const timedPhases = {
  schemas: 'hooks', hooks: 'hooks', locks: 'locks', 'new-schemas': 'locks', catalog: 'locks', uncommitted: 'locks',
} as const
const stageOrder = Object.keys(timedPhases)

/**
 * A step that each write passes on the leader, such as validation hooks or locks. A write that waits in a stage does
 * not block other writes.
 */
export interface WriteStage {
  /** Determines the position of the stage, and the phase to which its time counts. */
  phase: keyof typeof timedPhases
  /** Calls `pass` or `refuse` of the write once, now or later. */
  admit (write: StagedWrite): void
  /** Called when this node loses leadership or shuts down. Must call `refuse(null)` for each waiting write. */
  abandon (): void
}

export interface PipelineRequest {
  proposal: Proposal
  origin: Origin | undefined
  /** Returns false if the caller no longer waits. */
  isWanted: () => boolean
  waitFor: WaitFor
  timer: WriteTimer
  /** Called with the final result. If `waitFor` is `appended`, a call with the result `appended` comes first. */
  onResult: (result: ProposalResult) => void
}

/**
 * Passes each write through all stages on the leader, then proposes it. Before `open` and after `close`, a stage may be
 * missing. The pipeline then treats each proposal as if this node were not the leader, so that its sender retries.
 */
export class WritePipeline {
  readonly #stages: WriteStage[] = []
  #proposed = new ProposedWrites()
  #isLeader = false
  #isOpen = false

  add (stage: WriteStage): void {
    this.#stages.push(stage)
    this.#stages.sort((a, b) => stageOrder.indexOf(a.phase) - stageOrder.indexOf(b.phase))
  }

  /** Call this when all stages are added. */
  open (): void {
    this.#isOpen = true
  }

  /** Refuses the writes that wait in a stage, and all later proposals. */
  close (): void {
    this.#isOpen = false
    this.setLeader(false)
  }

  setLeader (isLeader: boolean): void {
    if (this.#isLeader && !isLeader) {
      for (const stage of this.#stages) stage.abandon()
      // The results of these writes may never arrive.
      this.#proposed = new ProposedWrites()
    }
    this.#isLeader = isLeader
  }

  propose (replica: Replica, request: PipelineRequest): void {
    const { proposal, waitFor, timer, onResult } = request
    if (!this.#isOpen) return onResult({ result: 'not-leader' })
    // Commands of the cluster itself, such as retention, contain no keys that a hook or lock could refer to.
    if (proposal.kind !== 'write') replica.propose(proposal, waitFor, timer, onResult)
    else new StagedWrite(this.#stages, this.#proposed, replica, proposal, request).start()
  }
}

/** A write on its way through the stages. */
export class StagedWrite {
  readonly proposal: WriteProposal
  readonly #stages: readonly WriteStage[]
  readonly #proposed: ProposedWrites
  readonly #replica: Replica
  readonly #request: PipelineRequest
  /** The number of the current stage. */
  #stage = 0
  #releases: Array<() => void> = []
  #checks: Array<(write: StagedWrite) => boolean> = []

  constructor (
    stages: readonly WriteStage[], proposed: ProposedWrites, replica: Replica, proposal: WriteProposal,
    request: PipelineRequest
  ) {
    this.#proposed = proposed
    this.proposal = proposal
    this.#stages = stages
    this.#replica = replica
    this.#request = request
  }

  get requestId (): string {
    return this.#request.origin?.requestId ?? ''
  }

  /** Returns false if the caller no longer waits. A stage then drops the write. */
  isWanted (): boolean {
    return this.#request.isWanted()
  }

  /** Resolves when all writes that have passed the last stage so far are applied or have failed. */
  earlierWrites (): Promise<void> {
    return this.#proposed.finished()
  }

  start (): void {
    this.#stage = 0
    this.#enter()
  }

  /**
   * Passes the write to the next stage.
   *
   * @param release called when the result of the write is known, for example to release its locks
   * @param isStillValid called just before the write is proposed. If this function returns false, the write starts
   * again at the first stage.
   */
  pass (release?: () => void, isStillValid?: (write: StagedWrite) => boolean): void {
    if (release !== undefined) this.#releases = withItem(this.#releases, release)
    if (isStillValid !== undefined) this.#checks = withItem(this.#checks, isStillValid)
    this.#stage++
    this.#enter()
  }

  /** Rejects the write. Pass null if this node is no longer the leader. The write is then sent to another node. */
  refuse (problem: Problem | null): void {
    this.#release()
    this.#request.onResult(problem === null ? { result: 'not-leader' } : { result: 'refused', problem })
  }

  #enter (): void {
    if (!this.isWanted()) return this.refuse(null)
    const { timer, waitFor, onResult } = this.#request
    const stage = this.#stages[this.#stage]
    if (stage !== undefined) {
      const phase = timedPhases[stage.phase]
      if (phase !== timer.phase) timer.enter(phase)
      return stage.admit(this)
    }
    if (!this.#checks.every((isStillValid) => isStillValid(this))) {
      this.#release()
      this.#checks = []
      return this.start()
    }
    const group = this.#proposed.add()
    this.#replica.propose(this.proposal, waitFor, timer, (result) => {
      if (result.result !== 'appended') {
        this.#proposed.remove(group)
        this.#release()
      }
      onResult(result)
    })
  }

  #release (): void {
    for (const release of this.#releases) release()
    this.#releases = []
  }
}

/** `push` would reserve room for 17 items, but most lists of a write have one. */
function withItem<Item> (list: Item[], item: Item): Item[] {
  return list.length === 0 ? [item] : [...list, item]
}
