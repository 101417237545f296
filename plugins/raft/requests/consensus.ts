import type { Problem } from '../../../model/problem.ts'
import type { Outcome, CommandDraft, WriteDraft } from '../../../model/types.ts'
import type { WriteTimes } from '../../../model/write-phases.ts'

/**
 * Identifies the client request that caused a request. If another node forwards the request, the leader logs the
 * request id and the trace context.
 */
export interface Origin {
  requestId: string
  /** W3C trace context. */
  traceparent: string | undefined
  /** When the write entered the write queue of this node, as a `performance.now()` time. */
  queuedAt?: number
  /** Called with the duration of each phase of the write, just before `propose` or `append` settles. */
  onTimed?: ((times: Partial<WriteTimes>) => void) | undefined
  /**
   * Returns a problem if the write must no longer be made. It is asked until this node proposes the write or forwards
   * it to the leader.
   */
  refusal?: (() => Problem | null) | undefined
}

/** The interface between the API plugins and Raft. */
export interface Consensus {
  /**
   * Sends a command to the leader, which replicates it. Works on any node. Resolves to the outcome of the command once
   * a quorum has stored the command and this node has applied it.
   *
   * @throws Problem TOO_MANY_WRITES or NO_LEADER if nothing was done; WRITE_TIMEOUT or OUTCOME_UNKNOWN if the command
   * may still be applied; STORAGE_FAILED if this node can no longer write
   */
  propose (draft: CommandDraft, origin?: Origin): Promise<Outcome>
  /**
   * Resolves to a receipt once the command is in the leader's log. The command can still be lost if the leader fails.
   *
   * @throws Problem as `propose`
   */
  append (draft: WriteDraft, origin?: Origin): Promise<string>
  /**
   * Resolves when this node has applied every write that any node acknowledged before the call.
   *
   * @throws Problem NO_LEADER, or NOT_READY if this node is too far behind
   */
  readBarrier (): Promise<void>
  readonly status: ConsensusStatus
}

export interface ConsensusStatus {
  nodeId: string
  /** Null if no leader is known. */
  leader: string | null
  term: number
  lastIndex: number
  commitIndex: number
  appliedIndex: number
}
