import type { Progress } from './progress.ts'
import type { RaftState } from './state.ts'

/*
 * No commit waits for a learner. When the leader has used its `learnerAppendsMax`, learners therefore get all new
 * entries in one append, in place of the next heartbeat. To Raft, this is only a slow network. A fixed delay would
 * instead slow down the usual case, a single change.
 */

/** A learner counts as busy for this many ticks after a request. */
const busyTicks = 2

/** Returns true if the member gets only the messages that it needs. */
export function isBatched (raft: RaftState, progress: Progress): boolean {
  return progress.learner && raft.options.learnerAppendsMax !== Infinity
}

/** Returns true if the next append for the member can wait for the next heartbeat. */
export function canDefer (raft: RaftState, progress: Progress): boolean {
  if (!isBatched(raft, progress)) return false
  const keepsUp = progress.state === 'replicate' && !progress.paused && !progress.isCatchingUp
  // A learner must hear of its own promotion or removal.
  const isChangePending = raft.pendingChangeIndex > raft.log.applied
  return keepsUp && !isChangePending && raft.ticks > progress.busyUntil
}

/** Defers no appends for the member for a short time, because its callers wait for them. */
export function markBusy (raft: RaftState, progress: Progress): void {
  progress.busyUntil = raft.ticks + busyTicks
}

/** A single read does not make a member busy, because each node reads once per second to check its own lag. */
export function recordRead (raft: RaftState, progress: Progress): void {
  if (raft.ticks <= progress.readAt + busyTicks) markBusy(raft, progress)
  progress.readAt = raft.ticks
}
