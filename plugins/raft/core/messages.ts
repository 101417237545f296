import type { Entry, EntryId, NodeId, ProposedEntry, Snapshot } from './types.ts'

interface Envelope {
  from: NodeId
  to: NodeId
  /** Term of the sender. Vote messages carry the term of the election. In forwarded requests, the term is 0. */
  term: number
}

/** AppendEntries of the Raft paper. The entries follow the entry at `index`, which has term `logTerm`. */
export interface Append extends Envelope {
  type: 'append'
  index: number
  logTerm: number
  commit: number
  entries: readonly Entry[]
}

/**
 * If `reject` is false, the follower has durably stored the leader's log up to `index`. If `reject` is true, the logs
 * differ at `index`. The last entry that may match is the entry at `hint`, which has term `hintTerm`.
 */
export interface AppendResponse extends Envelope {
  type: 'append-response'
  index: number
  reject: boolean
  hint: number
  hintTerm: number
}

/** `commit` never exceeds the last index at which the logs are known to match. */
export interface Heartbeat extends Envelope {
  type: 'heartbeat'
  commit: number
  /** Context of the newest read that waits for a quorum. Null if no read waits. */
  context: string | null
}

export interface HeartbeatResponse extends Envelope {
  type: 'heartbeat-response'
  context: string | null
}

/**
 * RequestVote of the Raft paper, or a pre-vote (thesis, section 9.6). `index` and `logTerm` identify the last entry of
 * the candidate's log.
 */
export interface VoteRequest extends Envelope {
  type: 'vote' | 'pre-vote'
  index: number
  logTerm: number
  /**
   * True if the leader requested this election. Voters then respond even if they have a leader (thesis, section
   * 4.2.3).
   */
  transfer: boolean
  /** The last entry that the candidate knows to be committed. The voter's commit index can be lower. */
  committed?: EntryId
}

export interface VoteResponse extends Envelope {
  type: 'vote-response' | 'pre-vote-response'
  reject: boolean
  /**
   * Set in rejections: the last entry that the voter knows to be committed. The candidate may not know yet that this
   * entry is committed.
   */
  committed?: EntryId
}

/** InstallSnapshot of the Raft paper. The driver transfers the content first, then delivers this message. */
export interface InstallSnapshot extends Envelope {
  type: 'snapshot'
  snapshot: Snapshot
}

/** Requests an election for a leadership transfer (thesis, section 3.10). */
export interface TimeoutNow extends Envelope {
  type: 'timeout-now'
}

/** Asks the leader to transfer leadership to `from`. A follower may forward this request. */
export interface TransferLeader extends Envelope {
  type: 'transfer-leader'
}

/** A request forwarded to the leader. */
export interface Propose extends Envelope {
  type: 'propose'
  entries: readonly ProposedEntry[]
}

/** Asks the leader for the index that a linearizable read must wait for (thesis, section 6.4). */
export interface ReadIndex extends Envelope {
  type: 'read-index'
  context: string
}

export interface ReadIndexResponse extends Envelope {
  type: 'read-index-response'
  index: number
  context: string
}

export type Message =
  Append | AppendResponse | Heartbeat | HeartbeatResponse | VoteRequest | VoteResponse | InstallSnapshot |
  TimeoutNow | TransferLeader | Propose | ReadIndex | ReadIndexResponse

export type MessageType = Message['type']
