import { RaftLog } from './log.ts'
import type { Message } from './messages.ts'
import { resolveOptions } from './options.ts'
import type { CoreOptions, ResolvedOptions } from './options.ts'
import { Progress, restoreMembership } from './progress.ts'
import type { Membership } from './progress.ts'
import type { HardState, NodeId, ReadState, Role, SoftState, TraceEvent } from './types.ts'

type DistributiveOmit<Type, Key extends PropertyKey> = Type extends unknown ? Omit<Type, Key> : never

/** A message to send. `from` defaults to this node, `term` to its current term. */
export type Draft = DistributiveOmit<Message, 'from' | 'term'> & { from?: NodeId, term?: number }

export interface ReadRequest {
  /** This node, or the follower that forwarded the request. */
  from: NodeId
  context: string
}

export interface PendingRead extends ReadRequest {
  /** The commit index when the request arrived. The read must see all entries up to this index. */
  index: number
  /** In ticks. */
  startedAt: number
  acks: Map<NodeId, boolean>
}

/** The state of one node. The functions in this directory implement the algorithm. */
export class RaftState {
  readonly id: NodeId
  readonly options: ResolvedOptions
  readonly log: RaftLog
  electionTicks: number
  heartbeatTicks: number

  term: number
  vote: NodeId | null

  role: Role = 'follower'
  leader: NodeId | null = null
  membership: Membership
  /** Votes received in this election, and whether they were granted. */
  votes = new Map<NodeId, boolean>()

  /** Ticks since the last contact with the leader. On the leader: ticks since the last quorum check. */
  electionElapsed = 0
  heartbeatElapsed = 0
  /** Ticks since this node started. */
  ticks = 0
  /**
   * Tick of the last message from a leader. After a restart, the value is 0 (the tick of the restart), because the last
   * message may have arrived just before the restart.
   */
  leaderContactAt: number
  /** In ticks. Random, so that nodes rarely campaign at the same time (Raft paper, section 5.2). */
  electionTimeout: number

  // Leader only:

  /** Target of the leadership transfer in progress. */
  transferee: NodeId | null = null
  /** The next configuration change must wait until this index is applied. */
  pendingChangeIndex = 0
  /** Size of the proposed data that is not applied yet. */
  uncommittedBytes = 0
  /** Number of appends since the last heartbeat that count towards `learnerAppendsMax`. */
  learnerAppends = 0
  /** Reads that wait for a quorum to confirm this leader, oldest first (Raft thesis, section 6.4). */
  pendingReads: PendingRead[] = []
  /** Reads that arrived before this leader committed an entry of its own term. */
  postponedReads: ReadRequest[] = []
  /** No other node can become leader before this tick, if all clocks run at the same speed. */
  leaseUntil = 0
  /** True after this leader has asked another node to start an election, because this election ignores the lease. */
  leaseRevoked = false

  // The next `Ready` object contains these values:

  messages: Message[] = []
  /** Messages to send after the new state is durable, including messages to this node itself. */
  responses: Message[] = []
  readStates: ReadState[] = []
  lostReads: string[] = []

  /** @throws RangeError for invalid options */
  constructor (given: CoreOptions) {
    const options = resolveOptions(given)
    this.options = options
    this.id = options.id
    this.electionTicks = options.electionTicks
    this.heartbeatTicks = options.heartbeatTicks
    this.log = new RaftLog(options.storage, options.applied, options.applyingBytesMax)
    this.log.commitTo(options.hardState.commit)
    this.term = options.hardState.term
    this.vote = options.hardState.vote
    this.leaderContactAt = options.hardState.term > 0 ? 0 : -Infinity
    this.membership = restoreMembership(options.configuration, this.log.lastIndex, options)
    this.electionTimeout = this.randomElectionTimeout()
  }

  get hardState (): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed }
  }

  get softState (): SoftState {
    return { leader: this.leader, role: this.role }
  }

  /** Undefined unless this node is a member. */
  get ownProgress (): Progress | undefined {
    return this.membership.progress.get(this.id)
  }

  get isLeader (): boolean {
    return this.role === 'leader'
  }

  /** True if this node may campaign, that is, if it is a voter and is not installing a snapshot. */
  get promotable (): boolean {
    const own = this.ownProgress
    return own !== undefined && !own.learner && !this.log.restoring
  }

  /**
   * True if an entry of the current term is committed. Before that, a new leader does not know the latest commit
   * index (Raft paper, section 5.4.2).
   */
  get hasCommittedInTerm (): boolean {
    return this.log.term(this.log.committed) === this.term
  }

  randomElectionTimeout (): number {
    return this.electionTicks + this.options.random(this.electionTicks)
  }

  /** Adds the sender and the term to the message if they are missing, and queues the message. */
  send (draft: Draft): void {
    draft.from ??= this.id
    draft.term ??= this.term
    const message = draft as Message
    const needsDurability = message.type === 'append-response' || message.type === 'vote-response' ||
      message.type === 'pre-vote-response'
    if (needsDurability) this.responses.push(message)
    else this.messages.push(message)
  }

  /** Reports to the leader that both logs are equal up to `index`. Sent after the local log is durable. */
  acknowledge (to: NodeId, index: number): void {
    this.send({ type: 'append-response', to, index, reject: false, hint: 0, hintTerm: 0 })
  }

  trace (event: TraceEvent): void {
    this.options.trace?.(event)
  }

  traceProgress (member: NodeId, { state, match, next }: Progress): void {
    this.trace({ event: 'progress', member, state, match, next })
  }

  becomeFollower (term: number, leader: NodeId | null): void {
    this.reset(term)
    this.leader = leader
    this.enterRole('follower')
  }

  enterRole (role: Role): void {
    this.role = role
    this.trace({ event: 'role', role, term: this.term, leader: this.leader })
  }

  /** Clears all state that belongs to the old role or term. */
  reset (term: number): void {
    if (this.term !== term) {
      this.term = term
      this.vote = null
    }
    this.leader = null
    this.votes = new Map()
    this.electionElapsed = 0
    this.heartbeatElapsed = 0
    this.electionTimeout = this.randomElectionTimeout()
    this.transferee = null
    this.pendingChangeIndex = 0
    this.uncommittedBytes = 0
    this.leaseUntil = 0
    this.leaseRevoked = false
    this.#resetProgress()
    this.#dropReads()
  }

  #resetProgress (): void {
    const { configuration, progress } = this.membership
    const { lastIndex } = this.log
    const reset = new Map<NodeId, Progress>()
    for (const [id, { learner }] of progress) {
      const match = id === this.id ? lastIndex : 0
      reset.set(id, new Progress({ match, next: lastIndex + 1, learner, recentlyActive: false }, this.options))
    }
    this.membership = { configuration, progress: reset }
  }

  /** The next leader does not know these reads. The driver must retry the reads of this node. */
  #dropReads (): void {
    for (const { from, context } of [...this.pendingReads, ...this.postponedReads]) {
      if (from === this.id) this.lostReads.push(context)
    }
    this.pendingReads = []
    this.postponedReads = []
  }
}
