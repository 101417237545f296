import { changeConfiguration, decodeChange, isJoint, isVoter } from './configuration.ts'
import { canDefer, recordRead } from './learner-batching.ts'
import type { AppendResponse, HeartbeatResponse, Message } from './messages.ts'
import { applyChange } from './progress.ts'
import type { Progress } from './progress.ts'
import { voteResult } from './quorum.ts'
import {
  advanceCommit, appendProposed, broadcastAppend, broadcastEntries, broadcastHeartbeat, broadcastProposed,
  requestConfirmation, sendAppend, sendDeferred, sendEntries,
} from './replication.ts'
import type { RaftState, ReadRequest } from './state.ts'
import { entryTypes } from './types.ts'
import type { Configuration, Entry, NodeId, ProposedEntry } from './types.ts'

/**
 * Makes this node the leader and appends a no-op entry. A leader can commit entries of earlier terms only together with
 * an entry of its own term (Raft paper, section 5.4.2).
 */
export function becomeLeader (raft: RaftState): void {
  raft.reset(raft.term)
  raft.leader = raft.id
  raft.enterRole('leader')
  const own = raft.ownProgress!
  own.becomeReplicate()
  own.recentlyActive = true
  // The log may contain a configuration change that is not applied yet. The next change must wait for that change.
  raft.pendingChangeIndex = raft.log.lastIndex
  appendProposed(raft, [{ type: entryTypes.command, data: Buffer.alloc(0) }])
}

export function tickLeader (raft: RaftState): void {
  raft.heartbeatElapsed++
  if (raft.electionElapsed >= raft.electionTicks) {
    raft.electionElapsed = 0
    if (raft.options.checkQuorum) checkQuorum(raft)
    if (!raft.isLeader) return
    abortTransfer(raft)
    leaveJointIfReady(raft)
  }
  if (raft.heartbeatElapsed >= raft.heartbeatTicks) {
    raft.heartbeatElapsed = 0
    broadcastHeartbeat(raft, raft.pendingReads.at(-1)?.context ?? null)
  }
}

/** Steps down if no quorum responded during the last election timeout (Raft thesis, section 6.2). */
function checkQuorum (raft: RaftState): void {
  const active = new Map<NodeId, boolean>()
  for (const [id, progress] of raft.membership.progress) active.set(id, progress.recentlyActive || id === raft.id)
  if (voteResult(raft.membership.configuration, active) !== 'won') {
    raft.trace({ event: 'quorum-lost', term: raft.term })
    raft.becomeFollower(raft.term, null)
  }
  for (const [id, progress] of raft.membership.progress) progress.recentlyActive = id === raft.id
}

export function stepLeader (raft: RaftState, message: Message): void {
  if (message.type === 'read-index') {
    handleReadIndex(raft, message)
    return
  }
  const progress = raft.membership.progress.get(message.from)
  if (progress === undefined) return
  if (message.type === 'append-response') handleAppendResponse(raft, message, progress)
  else if (message.type === 'heartbeat-response') handleHeartbeatResponse(raft, message, progress)
  else if (message.type === 'transfer-leader') startTransfer(raft, message.from, progress)
}

/**
 * A refused request had no effect and can be retried.
 *
 * - no-leader: no leader is known, or an election is in progress
 * - not-leader: another node is the leader, and `forwardToLeader` is off
 * - removed: this leader is no longer a member
 * - transferring: a leadership transfer is in progress
 * - too-much-uncommitted: `uncommittedBytesMax` is reached
 */
export type ProposeRefusal = 'no-leader' | 'not-leader' | 'removed' | 'transferring' | 'too-much-uncommitted'

/**
 * - `appended`: the log contains the entries from `index` on, but they are not committed yet. A proposed entry is
 *   committed if the applied entry at its index has the same term. The proposed entry is lost if the applied entry has
 *   another term.
 * - `forwarded`: the request was sent to the leader. The core does not report its outcome.
 * - `refused`: the request had no effect.
 */
export type ProposeResult =
  { result: 'appended', term: number, index: number } |
  { result: 'forwarded', to: NodeId } |
  { result: 'refused', reason: ProposeRefusal }

/** Appends the entries if this node is the leader. A follower forwards the entries if `forwardToLeader` is true. */
export function propose (raft: RaftState, entries: readonly ProposedEntry[], from: NodeId): ProposeResult {
  if (raft.isLeader) return proposeAsLeader(raft, entries)
  if (raft.role !== 'follower' || raft.leader === null) return refused('no-leader')
  if (!raft.options.forwardToLeader) return refused('not-leader')
  raft.send({ type: 'propose', from, to: raft.leader, term: 0, entries })
  return { result: 'forwarded', to: raft.leader }
}

function proposeAsLeader (raft: RaftState, entries: readonly ProposedEntry[]): ProposeResult {
  if (raft.ownProgress === undefined) return refused('removed')
  if (raft.transferee !== null) return refused('transferring')
  const index = raft.log.lastIndex + 1
  const { pendingChangeIndex } = raft
  if (!appendProposed(raft, replaceInvalidChanges(raft, entries))) {
    raft.pendingChangeIndex = pendingChangeIndex
    return refused('too-much-uncommitted')
  }
  broadcastProposed(raft)
  return { result: 'appended', term: raft.term, index }
}

function refused (reason: ProposeRefusal): ProposeResult {
  return { result: 'refused', reason }
}

function handleAppendResponse (raft: RaftState, message: AppendResponse, progress: Progress): void {
  const { from, index, reject, hint, hintTerm } = message
  progress.recentlyActive = true
  if (reject) {
    const lastMatch = hintTerm > 0 ? raft.log.lastPossibleMatch(hint, hintTerm).index : hint
    if (!progress.rejected(index, lastMatch)) return
    if (progress.state === 'replicate') {
      progress.becomeProbe()
      raft.traceProgress(from, progress)
    }
    sendAppend(raft, from, progress)
    return
  }
  // In the probe state, also accept a response that does not advance `match`.
  if (!progress.accepted(index) && !(progress.match === index && progress.state === 'probe')) return
  if (progress.state === 'replicate') {
    progress.inflights.freeUpTo(index)
  } else if (progress.state === 'probe') {
    progress.becomeReplicate()
    raft.traceProgress(from, progress)
  } else if (progress.match + 1 >= raft.log.firstIndex) {
    // The member has installed a snapshot, but not necessarily the snapshot that this leader sent. The log of this
    // leader contains all later entries.
    progress.becomeProbe()
    progress.becomeReplicate()
    raft.traceProgress(from, progress)
  }

  const sendsMore = from !== raft.id && !canDefer(raft, progress)
  if (advanceCommit(raft)) {
    startPostponedReads(raft)
    broadcastAppend(raft)
  } else if (sendsMore && progress.needsCommit(raft.log.committed)) {
    sendAppend(raft, from, progress)
  }
  if (sendsMore) {
    while (sendEntries(raft, from, progress));
  }
  if (from === raft.transferee && progress.match === raft.log.lastIndex) sendTimeoutNow(raft, from)
}

function handleHeartbeatResponse (raft: RaftState, { from, context }: HeartbeatResponse, progress: Progress): void {
  progress.recentlyActive = true
  progress.paused = false
  if (progress.match < raft.log.lastIndex || progress.state === 'probe') sendAppend(raft, from, progress)
  if (context !== null) confirmRead(raft, context, from)
}

/** Moves the member back to the probe state, because the lost messages may include appends. */
export function handleUnreachable (raft: RaftState, from: NodeId, progress: Progress): void {
  if (progress.state !== 'replicate') return
  progress.becomeProbe()
  raft.traceProgress(from, progress)
}

/** Handles the end of a snapshot transfer. */
export function handleSnapshotReport (raft: RaftState, from: NodeId, progress: Progress, arrived: boolean): void {
  if (progress.state !== 'snapshot') return
  if (!arrived) progress.pendingSnapshot = 0
  progress.becomeProbe()
  // After a successful snapshot transfer, wait for the append response of the member. After a failed transfer, retry on
  // the next heartbeat response.
  progress.paused = true
  raft.traceProgress(from, progress)
}

/**
 * Starts a leadership transfer (Raft thesis, section 3.10). The leader refuses requests, sends all missing entries to
 * the transferee, and then asks the transferee to start an election. The leader aborts the transfer after an election
 * timeout.
 */
export function startTransfer (raft: RaftState, to: NodeId, progress: Progress): void {
  if (progress.learner || to === raft.transferee) return
  abortTransfer(raft)
  if (to === raft.id) return
  raft.electionElapsed = 0
  raft.transferee = to
  raft.trace({ event: 'transfer', to, state: 'started' })
  if (progress.match === raft.log.lastIndex) sendTimeoutNow(raft, to)
  else sendAppend(raft, to, progress)
}

function sendTimeoutNow (raft: RaftState, to: NodeId): void {
  raft.leaseRevoked = true
  raft.send({ type: 'timeout-now', to })
}

function abortTransfer (raft: RaftState): void {
  if (raft.transferee === null) return
  raft.trace({ event: 'transfer', to: raft.transferee, state: 'aborted' })
  raft.transferee = null
}

/*
 * Configuration changes (Raft paper, section 6; thesis, chapter 4). Only one change can be pending. Each node uses the
 * new configuration after it has applied the committed change.
 */

/**
 * If a configuration change is not possible now, an empty entry takes its place, so that later entries keep their
 * index.
 */
function replaceInvalidChanges (raft: RaftState, entries: readonly ProposedEntry[]): readonly ProposedEntry[] {
  if (!entries.some(({ type }) => type === entryTypes.configuration)) return entries
  return entries.map((entry, offset) => {
    if (entry.type !== entryTypes.configuration) return entry
    const reason = changeRejectionReason(raft, entry)
    if (reason !== null && raft.options.checkChanges) {
      raft.trace({ event: 'change-rejected', reason })
      return { type: entryTypes.command, data: Buffer.alloc(0) }
    }
    raft.pendingChangeIndex = raft.log.lastIndex + offset + 1
    return entry
  })
}

/** Returns null if the change is possible. */
function changeRejectionReason (raft: RaftState, entry: ProposedEntry): string | null {
  if (raft.pendingChangeIndex > raft.log.applied) {
    return `a change may be pending at index ${raft.pendingChangeIndex}; the applied index is ${raft.log.applied}`
  }
  const { configuration } = raft.membership
  try {
    const change = decodeChange(entry.data)
    const leaves = change.changes.length === 0
    const joint = isJoint(configuration)
    if (joint && !leaves) return 'the cluster must first leave the joint configuration'
    if (!joint && leaves) return 'the configuration is not joint'
    // Check the change now, because every node would throw an error when it applies an invalid change.
    changeConfiguration(configuration, change)
    return null
  } catch (error) {
    return (error as Error).message
  }
}

/** Applies a committed configuration change on any node. */
export function applyConfiguration (raft: RaftState, entry: Pick<Entry, 'data'>): Configuration {
  const { options, log } = raft
  raft.membership = applyChange(raft.membership, decodeChange(entry.data), log.lastIndex, options)
  const { configuration } = raft.membership
  // End the lease, because a quorum of the new configuration could elect a leader without the nodes that granted the
  // lease.
  raft.leaseUntil = 0
  raft.trace({ event: 'configuration', configuration })
  if (raft.isLeader) continueWithConfiguration(raft)
  return configuration
}

function continueWithConfiguration (raft: RaftState): void {
  const own = raft.ownProgress
  const { configuration } = raft.membership
  if (own === undefined || own.learner) {
    // Without `stepDownOnRemoval`, the leader continues without a vote of its own (Raft paper, section 6).
    if (raft.options.stepDownOnRemoval) raft.becomeFollower(raft.term, null)
    return
  }
  if (advanceCommit(raft)) broadcastAppend(raft)
  else broadcastEntries(raft)
  recheckReads(raft)
  if (raft.transferee !== null && !isVoter(configuration, raft.transferee)) abortTransfer(raft)
}

/**
 * Proposes to leave the joint configuration if it has `autoLeave`, even if an earlier leader proposed this
 * configuration.
 */
export function leaveJointIfReady (raft: RaftState): void {
  const { autoLeave } = raft.membership.configuration
  if (!autoLeave || !raft.isLeader || raft.log.applied < raft.pendingChangeIndex) return
  if (raft.ownProgress === undefined || raft.transferee !== null) return
  raft.pendingChangeIndex = raft.log.lastIndex + 1
  appendProposed(raft, [{ type: entryTypes.configuration, data: Buffer.alloc(0) }])
  broadcastAppend(raft)
}

/*
 * Linearizable reads without log entries (Raft thesis, section 6.4). The leader records its commit index and sends a
 * heartbeat. The responses of a quorum confirm that this node is still the leader.
 */

/** On the leader, handles a read request from this node or from a follower. */
export function handleReadIndex (raft: RaftState, request: ReadRequest): void {
  if (raft.hasCommittedInTerm) startRead(raft, request)
  else raft.postponedReads.push(request)
}

/** Starts the postponed reads if the leader has committed an entry of its own term. */
function startPostponedReads (raft: RaftState): void {
  if (!raft.hasCommittedInTerm) return
  for (const request of raft.postponedReads.splice(0)) startRead(raft, request)
}

/** Records that a member confirmed the leader for this read, and thereby for all earlier reads. */
function confirmRead (raft: RaftState, context: string, from: NodeId): void {
  const position = raft.pendingReads.findIndex((read) => read.context === context)
  if (position === -1) return
  const acks = raft.pendingReads[position]!.acks.set(from, true)
  if (voteResult(raft.membership.configuration, acks) !== 'won') return
  for (const read of raft.pendingReads.splice(0, position + 1)) {
    // After a member has responded to the heartbeat, it rejects vote requests for one election timeout. Subtract one
    // tick, because ticks of different nodes are not aligned.
    raft.leaseUntil = read.startedAt + raft.electionTicks - 1
    respond(raft, read, read.index)
  }
}

/** Checks the newest read again after a configuration change, because the existing responses may now be a quorum. */
function recheckReads (raft: RaftState): void {
  const newest = raft.pendingReads.at(-1)
  if (newest !== undefined) confirmRead(raft, newest.context, raft.id)
}

function startRead (raft: RaftState, { from, context }: ReadRequest): void {
  const { committed: index } = raft.log
  const reader = raft.membership.progress.get(from)
  if (reader !== undefined && from !== raft.id) {
    recordRead(raft, reader)
    sendDeferred(raft, from, reader)
  }
  const ownAck = new Map([[raft.id, true]])
  const isQuorum = voteResult(raft.membership.configuration, ownAck) === 'won'
  const hasLease = raft.options.leaseReads && raft.ticks < raft.leaseUntil && !raft.leaseRevoked
  if (isQuorum || hasLease) {
    respond(raft, { from, context }, index)
  } else if (!raft.pendingReads.some((read) => read.context === context)) {
    raft.pendingReads.push({ from, context, index, startedAt: raft.ticks, acks: ownAck })
    requestConfirmation(raft, context)
  }
}

function respond (raft: RaftState, { from, context }: ReadRequest, index: number): void {
  if (from === raft.id) raft.readStates.push({ context, index })
  else raft.send({ type: 'read-index-response', to: from, index, context })
}
