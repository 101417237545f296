import type { Problem } from '../../../model/problem.ts'
import type { CommandDraft, WriteDraft } from '../../../model/types.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { Origin } from './consensus.ts'
import type { RequestResult, WaitFor } from '../runtime/request-result.ts'
import { ProposedWrites } from './proposed-writes.ts'
import type { WriteTimer } from '../runtime/write-timer.ts'

/**
 * The gates in their order, and the phases to which their times count. Hooks come before locks, so that a slow hook
 * holds no locks (docs/decisions/0042).
 */
const timedPhases = {
  schemas: 'hooks', hooks: 'hooks', locks: 'locks', 'new-schemas': 'locks', catalog: 'locks', uncommitted: 'locks',
} as const
const gateOrder = Object.keys(timedPhases)

/**
 * A step that each write passes on the leader, such as validation hooks or locks. A write that waits in a gate does
 * not block other writes.
 */
export interface WriteGate {
  /** Determines the position of the gate, and the phase to which its time counts. */
  phase: keyof typeof timedPhases
  /** Calls `pass` or `refuse` of the write once, now or later. */
  admit (write: GatedWrite): void
  /** Called when this node loses leadership or shuts down. Must call `refuse(null)` for each waiting write. */
  abandon (): void
}

export interface PipelineRequest {
  draft: CommandDraft
  origin: Origin | undefined
  /** Returns false if the caller no longer waits. */
  isWanted: () => boolean
  waitFor: WaitFor
  timer: WriteTimer
  /** Called with the final result. If `waitFor` is `appended`, a call with the result `appended` comes first. */
  onResult: (result: RequestResult) => void
}

/**
 * Passes each write through all gates on the leader, then proposes it. Before `open` and after `close`, a gate may be
 * missing. The pipeline then treats each request as if this node were not the leader, so that its sender retries.
 */
export class WritePipeline {
  readonly #gates: WriteGate[] = []
  #proposed = new ProposedWrites()
  #isLeader = false
  #isOpen = false

  add (gate: WriteGate): void {
    this.#gates.push(gate)
    this.#gates.sort((a, b) => gateOrder.indexOf(a.phase) - gateOrder.indexOf(b.phase))
  }

  /** Call this when all gates are added. */
  open (): void {
    this.#isOpen = true
  }

  /** Refuses the writes that wait in a gate, and all later requests. */
  close (): void {
    this.#isOpen = false
    this.setLeader(false)
  }

  setLeader (isLeader: boolean): void {
    if (this.#isLeader && !isLeader) {
      for (const gate of this.#gates) gate.abandon()
      // The results of these writes may never arrive.
      this.#proposed = new ProposedWrites()
    }
    this.#isLeader = isLeader
  }

  propose (runtime: Runtime, request: PipelineRequest): void {
    const { draft, waitFor, timer, onResult } = request
    if (!this.#isOpen) return onResult({ result: 'not-leader' })
    // Commands of the cluster itself, such as retention, contain no keys that a hook or lock could refer to.
    if (draft.kind !== 'write') runtime.propose(draft, waitFor, timer, onResult)
    else new GatedWrite(this.#gates, this.#proposed, runtime, draft, request).start()
  }
}

/** A write on its way through the gates. */
export class GatedWrite {
  readonly draft: WriteDraft
  readonly #gates: readonly WriteGate[]
  readonly #proposed: ProposedWrites
  readonly #runtime: Runtime
  readonly #request: PipelineRequest
  /** The number of the current gate. */
  #gate = 0
  #releases: Array<() => void> = []
  #checks: Array<(write: GatedWrite) => boolean> = []

  constructor (
    gates: readonly WriteGate[], proposed: ProposedWrites, runtime: Runtime, draft: WriteDraft,
    request: PipelineRequest
  ) {
    this.#proposed = proposed
    this.draft = draft
    this.#gates = gates
    this.#runtime = runtime
    this.#request = request
  }

  get requestId (): string {
    return this.#request.origin?.requestId ?? ''
  }

  /** Returns false if the caller no longer waits. A gate then drops the write. */
  isWanted (): boolean {
    return this.#request.isWanted()
  }

  /** Resolves when all writes that have passed the last gate so far are applied or have failed. */
  earlierWrites (): Promise<void> {
    return this.#proposed.finished()
  }

  start (): void {
    this.#gate = 0
    this.#enter()
  }

  /**
   * Passes the write to the next gate.
   *
   * @param release called when the result of the write is known, for example to release its locks
   * @param isStillValid called just before the write is proposed. If this function returns false, the write starts
   * again at the first gate.
   */
  pass (release?: () => void, isStillValid?: (write: GatedWrite) => boolean): void {
    if (release !== undefined) this.#releases.push(release)
    if (isStillValid !== undefined) this.#checks.push(isStillValid)
    this.#gate++
    this.#enter()
  }

  /** Rejects the write. Pass null if this node is no longer the leader. The write is then sent to another node. */
  refuse (problem: Problem | null): void {
    this.#release()
    this.#request.onResult(problem === null ? { result: 'not-leader' } : { result: 'refused', problem })
  }

  #enter (): void {
    if (!this.isWanted()) return this.refuse(null)
    const gate = this.#gates[this.#gate]
    if (gate === undefined) return this.#propose()
    const { timer } = this.#request
    const phase = timedPhases[gate.phase]
    if (phase !== timer.phase) timer.enter(phase)
    gate.admit(this)
  }

  /** Separate from `#enter`, because V8 would allocate the variables of these closures for each gate. */
  #propose (): void {
    if (!this.#checks.every((isStillValid) => isStillValid(this))) {
      this.#release()
      this.#checks = []
      return this.start()
    }
    const { timer, waitFor, onResult } = this.#request
    const group = this.#proposed.add()
    this.#runtime.propose(this.draft, waitFor, timer, (result) => {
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
