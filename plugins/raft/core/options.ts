import type { LogStorage } from './log.ts'
import type { Configuration, HardState, NodeId, TraceEvent } from './types.ts'

/** Options with defaults. Limits in bytes use the entry size that `entryBytes` returns. */
export interface CoreSettings {
  /** Minimum election timeout. Each timeout is random, from `electionTicks` to `2 * electionTicks - 1`. */
  electionTicks: number
  heartbeatTicks: number
  /** Before an election, a node asks the voters whether it could win (thesis, section 9.6). */
  preVote: boolean
  /**
   * A leader that loses contact with a quorum steps down. A node in contact with a leader rejects vote requests
   * (thesis, section 6.2).
   */
  checkQuorum: boolean
  /**
   * After a quorum confirmed a read, the leader serves further reads without asking the quorum, until an election
   * timeout has passed. Assumes that clocks run at the same speed on all nodes. Requires `checkQuorum`. `leaseReads`
   * must have the same value on every node.
   */
  leaseReads: boolean
  /** Followers forward requests to the leader instead of refusing them. */
  forwardToLeader: boolean
  /**
   * A leader that is no longer a voter steps down at once. If this option is false, the removed leader continues until
   * another node becomes leader.
   */
  stepDownOnRemoval: boolean
  /**
   * Rejects membership changes that do not fit the current Raft configuration. Without this check, a node throws an
   * error when it applies such a change.
   */
  checkChanges: boolean
  /**
   * If true, a node with an empty log and no configuration may vote. Off by default: a node that lost its disk also
   * lost the record of its votes, so it could vote twice in one term. While this option is off, a new member must
   * receive the log before it becomes a voter.
   */
  emptyMayVote: boolean
  /**
   * `Ready.committed` may contain entries that are not durable on this node. The driver must then complete all `Ready`
   * objects in the order in which the core returned them.
   */
  applyUnstable: boolean
  /** Maximum size of the entries in one append. */
  appendBytesMax: number
  /** Limits for appends that one follower has not acknowledged. */
  inflightMessagesMax: number
  inflightBytesMax: number
  /**
   * After about this many appends to all learners together, further ones wait for the next heartbeat. With Infinity,
   * learners get the same messages as voters.
   */
  learnerAppendsMax: number
  /** Limit for proposed data that is not applied yet. Further requests are refused. */
  uncommittedBytesMax: number
  /** Maximum size of the entries that are being applied. */
  applyingBytesMax: number
}

export interface CoreOptions extends Partial<CoreSettings> {
  id: NodeId
  storage: LogStorage
  /** The stored hard state. A new node has term 0 and no vote. */
  hardState: HardState
  /** The configuration after the entry at index `applied`. */
  configuration: Configuration
  /** Index of the last entry that the state machine contains. 0 for none. */
  applied: number
  /** Returns a random integer from 0 to `limit - 1`. The core has no other source of randomness. */
  random: (limit: number) => number
  /**
   * A value that is unique for each start of this node. Read contexts contain this value. After a restart, a late
   * response to an earlier read therefore matches no current read.
   */
  incarnation: string
  /** Receives each state transition. */
  trace?: ((event: TraceEvent) => void) | undefined
}

export type ResolvedOptions = CoreOptions & CoreSettings

const defaults: CoreSettings = {
  electionTicks: 10,
  heartbeatTicks: 1,
  preVote: true,
  checkQuorum: true,
  leaseReads: false,
  forwardToLeader: false,
  stepDownOnRemoval: true,
  checkChanges: true,
  emptyMayVote: false,
  applyUnstable: false,
  appendBytesMax: 1024 * 1024,
  inflightMessagesMax: 256,
  inflightBytesMax: 16 * 1024 * 1024,
  learnerAppendsMax: Infinity,
  uncommittedBytesMax: Infinity,
  applyingBytesMax: 16 * 1024 * 1024,
}

/** @throws RangeError for invalid options */
export function resolveOptions (given: CoreOptions): ResolvedOptions {
  const options = { ...defaults, ...given }
  if (options.id === '') throw new RangeError('id must not be empty')
  if (!(options.heartbeatTicks >= 1)) throw new RangeError('heartbeatTicks must be at least 1')
  if (!(options.electionTicks > options.heartbeatTicks)) {
    throw new RangeError('electionTicks must be greater than heartbeatTicks')
  }
  if (!(options.inflightMessagesMax >= 1)) throw new RangeError('inflightMessagesMax must be at least 1')
  if (!(options.applyingBytesMax > 0)) throw new RangeError('applyingBytesMax must be greater than 0')
  if (options.leaseReads && !options.checkQuorum) throw new RangeError('leaseReads requires checkQuorum')
  return options
}
