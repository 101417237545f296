import { campaign, handleVoteRequest, handleVoteResponse, learnCommitted } from './election.ts'
import { stepFollower } from './follower.ts'
import {
  applyConfiguration, handleReadIndex, handleSnapshotReport, handleUnreachable, leaveJointIfReady, propose,
  startTransfer, stepLeader, tickLeader,
} from './leader.ts'
import type { ProposeRefusal, ProposeResult } from './leader.ts'
import { markBusy } from './learner-batching.ts'
import { totalBytes } from './log.ts'
import type { Message, MessageType } from './messages.ts'
import { resolveOptions } from './options.ts'
import type { CoreOptions } from './options.ts'
import { releaseUncommitted, sendDeferred, sendEntries } from './replication.ts'
import { RaftState } from './state.ts'
import type {
  Configuration, Entry, EntryId, HardState, MemberStatus, NodeId, ProposedEntry, ReadState, Snapshot, SoftState, Status,
} from './types.ts'

/**
 * Work for the driver. Persisting, sending and applying can run in parallel, with these rules:
 *
 * - Send `responses` only after `hardState`, `entries` and `snapshot` are durable.
 * - Process each kind of work in the order in which the core returned it.
 * - Install `snapshot` after the state machine has applied the entries of earlier Readys.
 */
export interface Ready {
  /** Null if unchanged. */
  softState: SoftState | null
  /** State to persist. Null if unchanged. */
  hardState: HardState | null
  /** If true, the term, the vote or the log has changed. Sync the disk before sending `responses`. */
  mustSync: boolean
  /** Entries to persist. The first entry replaces the stored entry with the same index and all later stored entries. */
  entries: readonly Entry[]
  /** Snapshot to install. The snapshot replaces the log and the state machine. */
  snapshot: Snapshot | null
  /** Messages to send. If this or an earlier Ready contains a new term, first wait until that term is durable. */
  messages: readonly Message[]
  /**
   * Messages to send after `hardState`, `entries` and `snapshot` are durable. If a message is addressed to this node,
   * pass it to `Core.step`.
   */
  responses: readonly Message[]
  /** Pass this to `Core.persisted` after `hardState`, `entries` and `snapshot` are durable. */
  receipt: PersistReceipt | null
  /** Entries to apply in order. Pass the applied entries to `Core.applied`. */
  committed: readonly Entry[]
  /** Confirmed reads. Serve each read after its index is applied. */
  reads: readonly ReadState[]
  /** Contexts of reads that this node can no longer confirm, because it lost leadership. Retry these reads. */
  lostReads: readonly string[]
}

/** Identifies the state to persist, and the term in which the core created the Ready. */
export interface PersistReceipt {
  term: number
  last: EntryId | null
  snapshot: Snapshot | null
}

/**
 * Raft as a pure state machine. It performs no I/O and has no clock and no randomness of its own, so equal inputs
 * always produce equal outputs.
 *
 * The driver runs a loop: pass inputs to the core, take a `Ready`, process it, and report the results.
 */
export class Core {
  readonly #raft: RaftState
  #softState: SoftState
  #hardState: HardState
  #reads = 0

  /** @throws RangeError for invalid options */
  constructor (options: CoreOptions) {
    this.#raft = new RaftState(options)
    this.#softState = this.#raft.softState
    this.#hardState = options.hardState
  }

  get id (): NodeId {
    return this.#raft.id
  }

  get appliedIndex (): number {
    return this.#raft.log.applied
  }

  /** The log is durable up to this index. */
  get durableIndex (): number {
    return this.#raft.log.durable
  }

  get status (): Status {
    const { id, log, membership, transferee, hardState, softState, isLeader } = this.#raft
    const members = new Map<NodeId, MemberStatus>()
    for (const [member, progress] of isLeader ? membership.progress : []) {
      const { state, match, next, learner, recentlyActive, blocked, pendingSnapshot, inflights } = progress
      const { count: inflight, full: inflightFull } = inflights
      members.set(member, {
        state, match, next, learner, recentlyActive, blocked, pendingSnapshot, inflight, inflightFull,
      })
    }
    const { applied, firstIndex, lastIndex } = log
    const { configuration } = membership
    return { ...hardState, ...softState, id, transferee, members, applied, firstIndex, lastIndex, configuration }
  }

  /** Advances the clock. Call it at a constant interval. */
  tick (): void {
    const raft = this.#raft
    raft.ticks++
    raft.electionElapsed++
    if (raft.isLeader) tickLeader(raft)
    else if (raft.promotable && raft.electionElapsed >= raft.electionTimeout) {
      raft.electionElapsed = 0
      campaign(raft)
    }
  }

  /** Handles a message. Returns the reason if the core refuses the message, otherwise null. */
  step (message: Message): StepRefusal | null {
    return step(this.#raft, message)
  }

  /** Proposes entries. The core accepts either all entries or none. */
  propose (entries: readonly ProposedEntry[]): ProposeResult {
    return propose(this.#raft, entries, this.#raft.id)
  }

  /**
   * Requests the index that a linearizable read must wait for. Returns the context of the request, or null if no leader
   * is known. `Ready.reads` later contains this context with the index. The response can get lost, so retry after a
   * timeout.
   */
  readIndex (): string | null {
    const { id, leader, isLeader, options } = this.#raft
    if (leader === null) return null
    const context = `${id}.${options.incarnation}.${++this.#reads}`
    if (isLeader) handleReadIndex(this.#raft, { from: id, context })
    else this.#raft.send({ type: 'read-index', to: leader, term: 0, context })
    return context
  }

  /** Starts an election now. */
  campaign (): void {
    campaign(this.#raft)
  }

  /** Becomes a follower if this node is the leader. The next leader may still commit earlier requests. */
  stepDown (): void {
    if (this.#raft.isLeader) this.#raft.becomeFollower(this.#raft.term, null)
  }

  /** Starts a leadership transfer. Has no effect if no leader is known or `to` is not a voter. */
  transferLeadership (to: NodeId): void {
    const { isLeader, leader, membership, role } = this.#raft
    const progress = membership.progress.get(to)
    if (isLeader && progress !== undefined) startTransfer(this.#raft, to, progress)
    else if (role === 'follower' && leader !== null) this.#raft.send({ type: 'transfer-leader', from: to, to: leader })
  }

  /**
   * Call this when another component knows that the leader is down. A follower then grants votes without waiting for
   * the election timeout. Has no effect with `leaseReads`, because a lease is safe only while followers reject vote
   * requests.
   */
  forgetLeader (): void {
    if (this.#raft.role === 'follower' && !this.#raft.options.leaseReads) this.#raft.leader = null
  }

  /** Reports that messages to the member were lost. */
  reportUnreachable (id: NodeId): void {
    const progress = this.#raft.membership.progress.get(id)
    if (this.#raft.isLeader && progress !== undefined) handleUnreachable(this.#raft, id, progress)
  }

  /** Reports that a caller of the member waits for a write, so that the leader defers no appends for the member. */
  reportBusy (id: NodeId): void {
    const progress = this.#raft.membership.progress.get(id)
    if (!this.#raft.isLeader || progress === undefined) return
    markBusy(this.#raft, progress)
    sendDeferred(this.#raft, id, progress)
  }

  /** Reports whether a snapshot transfer to the member succeeded. */
  reportSnapshot (id: NodeId, arrived: boolean): void {
    const progress = this.#raft.membership.progress.get(id)
    if (this.#raft.isLeader && progress !== undefined) handleSnapshotReport(this.#raft, id, progress, arrived)
  }

  /** @throws RangeError for invalid timeouts */
  setTimeouts (electionTicks: number, heartbeatTicks: number): void {
    resolveOptions({ ...this.#raft.options, electionTicks, heartbeatTicks })
    this.#raft.electionTicks = electionTicks
    this.#raft.heartbeatTicks = heartbeatTicks
    this.#raft.electionTimeout = this.#raft.randomElectionTimeout()
  }

  /** True if `ready` would return any work. */
  get hasReady (): boolean {
    const { log, messages, responses, readStates, lostReads, options } = this.#raft
    return messages.length > 0 || responses.length > 0 || readStates.length > 0 || lostReads.length > 0 ||
      log.hasNewUnstable || log.newSnapshot !== null || log.hasCommittedToApply(options.applyUnstable) ||
      this.#newSoftState() !== null || this.#newHardState() !== null
  }

  /**
   * Returns all pending work. Committed entries that are not in memory follow in a later Ready, after a call to
   * `fetched`.
   */
  ready (): Ready {
    const raft = this.#raft
    const { log, options, messages, responses } = raft
    const hardState = this.#newHardState()
    const softState = this.#newSoftState()
    const entries = log.newUnstable
    const snapshot = log.newSnapshot
    const committed = log.committedToApply(options.applyUnstable)
    const mustSync = entries.length > 0 ||
      (hardState !== null && (hardState.term !== this.#hardState.term || hardState.vote !== this.#hardState.vote))
    const receipt = log.hasUnstable || snapshot !== null
      ? { term: raft.term, last: log.hasUnstable ? log.lastId : null, snapshot }
      : null
    const { readStates: reads, lostReads } = raft

    raft.messages = []
    raft.responses = []
    raft.readStates = []
    raft.lostReads = []
    this.#hardState = hardState ?? this.#hardState
    this.#softState = softState ?? this.#softState
    log.acceptUnstable()
    log.acceptApplying(committed, options.applyUnstable)
    return {
      softState, hardState, mustSync, entries, snapshot, messages, responses, receipt, committed, reads, lostReads,
    }
  }

  /** Reports that the content of a Ready is durable. Report Readys in the order in which the core created them. */
  persisted ({ term, last, snapshot }: PersistReceipt): void {
    const { log } = this.#raft
    // Ignore a `PersistReceipt` from an earlier term. Other entries may have replaced the persisted entries since then.
    // A later leader can append the same entries again, but their second disk write may not be complete yet.
    if (last !== null && term === this.#raft.term) log.stableTo(last)
    if (snapshot !== null) {
      log.stableSnapshot(snapshot.index)
      this.#appliedTo(snapshot.index, 0)
    }
  }

  /** Applies a committed configuration entry, in log order. Returns the new configuration for the driver to store. */
  applyConfiguration (entry: Pick<Entry, 'data'>): Configuration {
    return applyConfiguration(this.#raft, entry)
  }

  /** Reports that the state machine applied these entries of `Ready.committed`. */
  applied (entries: readonly Entry[]): void {
    const last = entries.at(-1)
    if (last === undefined) return
    this.#appliedTo(last.index, totalBytes(entries))
    releaseUncommitted(this.#raft, entries)
  }

  /** Reports that storage loaded the missing entries into memory. */
  fetched (): void {
    this.#raft.log.fetched()
    if (!this.#raft.isLeader) return
    for (const [id, progress] of this.#raft.membership.progress) {
      if (id === this.#raft.id) continue
      while (sendEntries(this.#raft, id, progress));
    }
  }

  #appliedTo (index: number, bytes: number): void {
    this.#raft.log.appliedTo(index, bytes)
    leaveJointIfReady(this.#raft)
  }

  #newSoftState (): SoftState | null {
    const { leader, role } = this.#raft
    return leader === this.#softState.leader && role === this.#softState.role ? null : { leader, role }
  }

  #newHardState (): HardState | null {
    const { term, vote, log: { committed: commit } } = this.#raft
    const { term: oldTerm, vote: oldVote, commit: oldCommit } = this.#hardState
    return term === oldTerm && vote === oldVote && commit === oldCommit ? null : { term, vote, commit }
  }
}

/** 'unknown-member': a response from a node that is not a member. */
export type StepRefusal = 'unknown-member' | ProposeRefusal

/** Handles a message from another node, or a message in `Ready.responses` from this node to itself. */
function step (raft: RaftState, message: Message): StepRefusal | null {
  if (isResponse(message) && !raft.membership.progress.has(message.from)) return 'unknown-member'
  if ('committed' in message) learnCommitted(raft, message)
  if (!checkTerm(raft, message)) return null
  if (message.type === 'vote' || message.type === 'pre-vote') {
    handleVoteRequest(raft, message)
    return null
  }
  if (message.type === 'propose') {
    const outcome = propose(raft, message.entries, message.from)
    return outcome.result === 'refused' ? outcome.reason : null
  }
  // Another node won the election of this term.
  if (isCandidate(raft) && isFromLeader(message)) raft.becomeFollower(message.term, message.from)
  if (raft.isLeader) stepLeader(raft, message)
  else if (raft.role === 'follower') stepFollower(raft, message)
  else if (message.type === (raft.role === 'pre-candidate' ? 'pre-vote-response' : 'vote-response')) {
    handleVoteResponse(raft, message)
  }
  return null
}

/** Adopts a higher term (Raft paper, section 5.1). Returns false if the message needs no further handling. */
function checkTerm (raft: RaftState, message: Message): boolean {
  const { type, from, term } = message
  if (isForwarded(message) || term === raft.term) return true
  if (term < raft.term) {
    respondToOldTerm(raft, message)
    return false
  }
  if (type === 'vote' || type === 'pre-vote') {
    if (raft.options.checkQuorum && hasLeaderContact(raft) && !message.transfer) {
      raft.trace({ event: 'vote-ignored', candidate: from, term })
      return false
    }
  }
  // A pre-vote request, and a response that grants it, carry the term of a future election.
  if (type === 'pre-vote' || (type === 'pre-vote-response' && !message.reject)) return true
  raft.becomeFollower(term, isFromLeader(message) ? from : null)
  return true
}

function isCandidate ({ role }: RaftState): boolean {
  return role === 'candidate' || role === 'pre-candidate'
}

function isFromLeader ({ type }: Message): boolean {
  return type === 'append' || type === 'heartbeat' || type === 'snapshot'
}

function hasLeaderContact (raft: RaftState): boolean {
  const { leader, electionElapsed, electionTicks, options, ticks, leaderContactAt } = raft
  if (leader !== null && electionElapsed < electionTicks) return true
  // The read lease of the leader may depend on this node, even if this node no longer knows the leader.
  return options.leaseReads && ticks - leaderContactAt < electionTicks
}

/** Forwarded requests and reads have no term: any leader may handle them. */
function isForwarded ({ type, term }: Message): boolean {
  return term === 0 && (type === 'propose' || type === 'read-index')
}

/**
 * Sends the term of this node to a node with a lower term. With `preVote` or `checkQuorum`, that node might never learn
 * the higher term from vote requests. The response makes an old leader step down, and makes a pre-candidate adopt the
 * term.
 */
function respondToOldTerm (raft: RaftState, { type, from }: Message): void {
  const { checkQuorum, preVote } = raft.options
  if ((checkQuorum || preVote) && (type === 'heartbeat' || type === 'append')) {
    raft.acknowledge(from, 0)
  } else if (type === 'pre-vote') {
    raft.send({ type: 'pre-vote-response', to: from, reject: true })
  }
}

const responses: ReadonlySet<MessageType> = new Set<MessageType>([
  'append-response', 'vote-response', 'pre-vote-response', 'heartbeat-response', 'read-index-response'])

function isResponse ({ type }: Message): boolean {
  return responses.has(type)
}
