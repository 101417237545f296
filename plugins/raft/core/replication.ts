import { allMembers } from './configuration.ts'
import { canDefer, isBatched } from './learner-batching.ts'
import { dataBytes, totalBytes } from './log.ts'
import type { Progress } from './progress.ts'
import { committedIndex } from './quorum.ts'
import type { RaftState } from './state.ts'
import type { Entry, NodeId, ProposedEntry } from './types.ts'

/*
 * The messages of the leader: AppendEntries (Raft paper, section 5.3) with pipelining (thesis, section 10.2.1),
 * InstallSnapshot (paper, section 7) and heartbeats.
 */

/** Appends the requests to the leader's log. If too much data is uncommitted, returns false and appends nothing. */
export function appendProposed (raft: RaftState, entries: readonly ProposedEntry[]): boolean {
  const bytes = entries.reduce((sum, { data }) => sum + data.length, 0)
  // Always accept entries without data. Accept a request above the limit if there is no other uncommitted data.
  const { uncommittedBytesMax } = raft.options
  if (raft.uncommittedBytes > 0 && bytes > 0 && raft.uncommittedBytes + bytes > uncommittedBytesMax) return false
  raft.uncommittedBytes += bytes
  const first = raft.log.lastIndex + 1
  raft.log.append(entries.map(({ type, data }, offset) => ({ index: first + offset, term: raft.term, type, data })))
  // The leader counts towards the quorum only after its own disk has stored the entries.
  raft.acknowledge(raft.id, raft.log.lastIndex)
  return true
}

/** Subtracts the size of applied entries from `uncommittedBytes`. */
export function releaseUncommitted (raft: RaftState, entries: readonly Entry[]): void {
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - dataBytes(entries))
}

/**
 * Commits entries that a quorum stores. Returns whether the commit index advanced. Entries of earlier terms are
 * committed only together with an entry of the current term (Raft paper, section 5.4.2).
 */
export function advanceCommit (raft: RaftState): boolean {
  const { configuration, progress } = raft.membership
  const index = committedIndex(configuration, (id) => progress.get(id)?.match ?? 0)
  if (index <= raft.log.committed || raft.log.term(index) !== raft.term) return false
  raft.log.commitTo(index)
  return true
}

/** Sends an append to each follower, even without new entries, to distribute the commit index. */
export function broadcastAppend (raft: RaftState): void {
  broadcast(raft, raft.learnerAppends < raft.options.learnerAppendsMax)
}

/** Sends proposed entries. If the limit allows only one append for each learner, it is saved for the commit. */
export function broadcastProposed (raft: RaftState): void {
  const { learners } = raft.membership.configuration
  broadcast(raft, raft.learnerAppends + learners.length < raft.options.learnerAppendsMax)
}

function broadcast (raft: RaftState, includesAll: boolean): void {
  for (const [id, progress] of raft.membership.progress) {
    if (id === raft.id) continue
    if (!canDefer(raft, progress)) sendAppend(raft, id, progress)
    else if (includesAll && sendAppend(raft, id, progress)) raft.learnerAppends++
  }
}

/** Sends the entries and the commit index that a learner still lacks. Returns false if nothing was sent. */
export function sendDeferred (raft: RaftState, to: NodeId, progress: Progress): boolean {
  if (!isBatched(raft, progress) || progress.state !== 'replicate') return false
  return send(raft, to, progress, progress.needsCommit(raft.log.committed))
}

/** Sends new entries to each follower that needs them. */
export function broadcastEntries (raft: RaftState): void {
  for (const [id, progress] of raft.membership.progress) {
    if (id !== raft.id) sendEntries(raft, id, progress)
  }
}

export function sendAppend (raft: RaftState, to: NodeId, progress: Progress): boolean {
  return send(raft, to, progress, true)
}

/** Returns false if there are no new entries to send or the limits for unacknowledged appends are reached. */
export function sendEntries (raft: RaftState, to: NodeId, progress: Progress): boolean {
  return send(raft, to, progress, false)
}

function send (raft: RaftState, to: NodeId, progress: Progress, allowEmpty: boolean): boolean {
  if (progress.blocked) return false
  const { log, options } = raft
  const index = progress.next - 1
  const logTerm = log.term(index)
  if (logTerm === undefined || progress.next < log.firstIndex) return sendSnapshot(raft, to, progress)
  // At the limit for unacknowledged appends, send an append without entries. If earlier appends were lost, the follower
  // rejects this append, and the leader sends the lost entries again.
  const full = progress.state === 'replicate' && progress.inflights.full
  const entries = full ? [] : log.entriesFrom(progress.next, options.appendBytesMax)
  if (entries === undefined || (entries.length === 0 && !allowEmpty)) return false
  raft.send({ type: 'append', to, index, logTerm, commit: log.committed, entries })
  progress.sent(entries.length, totalBytes(entries))
  progress.sentCommit(log.committed)
  progress.isCatchingUp = progress.paused || progress.next <= log.lastIndex
  return true
}

/** Sends a snapshot to a member that needs compacted entries. Returns false if the transfer cannot start now. */
function sendSnapshot (raft: RaftState, to: NodeId, progress: Progress): boolean {
  // Do not start a snapshot transfer to a member that may be down. Retry when the member responds to a heartbeat.
  if (!progress.recentlyActive) return false
  const snapshot = raft.log.snapshot()
  // The member ignores a snapshot whose configuration does not contain the member. Wait for a newer snapshot.
  if (snapshot === undefined || !allMembers(snapshot.configuration).includes(to)) return false
  progress.becomeSnapshot(snapshot.index)
  raft.send({ type: 'snapshot', to, snapshot })
  raft.traceProgress(to, progress)
  return true
}

/** Sends a heartbeat to each follower. A deferred append takes the place of the heartbeat. */
export function broadcastHeartbeat (raft: RaftState, context: string | null): void {
  raft.learnerAppends = 0
  for (const [to, progress] of raft.membership.progress) {
    if (to === raft.id) continue
    if (sendDeferred(raft, to, progress)) raft.learnerAppends++
    else sendHeartbeat(raft, to, progress, context)
  }
}

/** Sends heartbeats whose responses confirm that this node still leads. The responses of learners would not count. */
export function requestConfirmation (raft: RaftState, context: string): void {
  for (const [to, progress] of raft.membership.progress) {
    if (to !== raft.id && !isBatched(raft, progress)) sendHeartbeat(raft, to, progress, context)
  }
}

function sendHeartbeat (raft: RaftState, to: NodeId, progress: Progress, context: string | null): void {
  // Beyond `match`, the follower's log may differ from the leader's.
  const commit = Math.min(progress.match, raft.log.committed)
  raft.send({ type: 'heartbeat', to, commit, context })
  progress.sentCommit(commit)
}
