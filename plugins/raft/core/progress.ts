import { allMembers, changeConfiguration } from './configuration.ts'
import type { ConfigurationChange } from './configuration.ts'
import type { Configuration, NodeId, ProgressState } from './types.ts'

export interface InflightLimits {
  inflightMessagesMax: number
  inflightBytesMax: number
}

export interface ProgressStart {
  match: number
  next: number
  learner: boolean
  recentlyActive: boolean
}

/** The leader's view of one member's log. Controls how much the leader may send. Invariant: `match < next`. */
export class Progress {
  state: ProgressState = 'probe'
  /** The member has durably stored the leader's log up to this index. */
  match: number
  /** Index of the first entry in the next append. */
  next: number
  learner: boolean
  /** True if the member has responded since the last quorum check. */
  recentlyActive: boolean
  /** If true, the leader sends no appends until the member responds to an append or a heartbeat. */
  paused = false
  /** In state 'snapshot': index of the snapshot in transfer. */
  pendingSnapshot = 0
  /** True until an append reaches the end of the leader's log. */
  isCatchingUp = true
  /** Tick of the last read request from the member. */
  readAt = -Infinity
  /** The leader defers no appends for the member up to this tick. */
  busyUntil = -Infinity
  readonly inflights: Inflights
  /** The highest commit index sent to the member. This value decreases when messages may have been lost. */
  #sentCommit = 0

  constructor ({ match, next, learner, recentlyActive }: ProgressStart, limits: InflightLimits) {
    this.match = match
    this.next = next
    this.learner = learner
    this.recentlyActive = recentlyActive
    this.inflights = new Inflights(limits.inflightMessagesMax, limits.inflightBytesMax)
  }

  get blocked (): boolean {
    return this.state === 'snapshot' || this.paused
  }

  becomeProbe (): void {
    // After a snapshot transfer, continue with the first entry after the snapshot.
    const next = this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) + 1 : this.match + 1
    this.#enter('probe', next)
    this.#sentCommit = Math.min(this.#sentCommit, next - 1)
  }

  becomeReplicate (): void {
    this.#enter('replicate', this.match + 1)
  }

  becomeSnapshot (index: number): void {
    this.#enter('snapshot', index + 1)
    this.pendingSnapshot = index
    this.#sentCommit = index
  }

  /** Records an append with this number of entries and bytes. */
  sent (entries: number, bytes: number): void {
    if (this.state === 'replicate') {
      if (entries > 0) {
        this.next += entries
        this.inflights.add(this.next - 1, bytes)
      }
      this.paused = this.inflights.full
    } else if (entries > 0) {
      this.paused = true
    }
  }

  sentCommit (commit: number): void {
    this.#sentCommit = commit
  }

  /** Returns true if the member may have entries that it cannot commit until it receives this commit index. */
  needsCommit (commit: number): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1
  }

  /** Handles an accepted append. Returns false if `match` does not advance. */
  accepted (index: number): boolean {
    if (index <= this.match) return false
    this.match = index
    this.next = Math.max(this.next, index + 1)
    this.paused = false
    return true
  }

  /**
   * Handles the rejection of the append that starts after index `rejected`. `hint` is the highest index up to which
   * the follower's log may match. Returns false for the rejection of an earlier append, which can arrive late when
   * messages are reordered.
   */
  rejected (rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.next = this.match + 1
    } else {
      if (this.next - 1 !== rejected) return false
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
      this.paused = false
    }
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1)
    return true
  }

  #enter (state: ProgressState, next: number): void {
    this.state = state
    this.next = next
    this.paused = false
    this.isCatchingUp = true
    this.pendingSnapshot = 0
    this.inflights.clear()
  }
}

/**
 * Appends that one follower has not acknowledged, oldest first. The number of these appends and their total size are
 * limited.
 */
export class Inflights {
  readonly #messagesMax: number
  readonly #bytesMax: number
  /** Last index and size of each append. The follower has acknowledged the appends before `#start`. */
  #appends: { index: number, bytes: number }[] = []
  #start = 0
  #bytes = 0

  constructor (messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax
    this.#bytesMax = bytesMax
  }

  get count (): number {
    return this.#appends.length - this.#start
  }

  get full (): boolean {
    return this.count >= this.#messagesMax || this.#bytes >= this.#bytesMax
  }

  /** Adds an append that ends with the entry at `index`. */
  add (index: number, bytes: number): void {
    this.#appends.push({ index, bytes })
    this.#bytes += bytes
  }

  /** Removes the appends that end at or before `index`. */
  freeUpTo (index: number): void {
    while (this.#start < this.#appends.length && this.#appends[this.#start]!.index <= index) {
      this.#bytes -= this.#appends[this.#start]!.bytes
      this.#start++
    }
    if (this.#start === this.#appends.length) this.clear()
    else if (this.#start >= 64 && this.#start * 2 >= this.#appends.length) {
      this.#appends = this.#appends.slice(this.#start)
      this.#start = 0
    }
  }

  clear (): void {
    this.#appends = []
    this.#start = 0
    this.#bytes = 0
  }
}

/** The configuration and the progress of each member. Each new configuration has a new `progress` map. */
export interface Membership {
  configuration: Configuration
  /** Sorted by id. */
  progress: ReadonlyMap<NodeId, Progress>
}

/**
 * Returns the membership after the change. Remaining members keep their progress. For new members, the leader starts to
 * send entries at `lastIndex`.
 *
 * @throws ConfigurationError when the change does not fit the configuration
 */
export function applyChange (
  membership: Membership, change: ConfigurationChange, lastIndex: number, limits: InflightLimits): Membership {
  const changed = changeConfiguration(membership.configuration, change)
  // A node that is removed and added again may have lost its disk, so its old progress is invalid.
  const known = new Map(membership.progress)
  for (const { type, node } of change.changes) {
    if (type === 'remove' && !changed.votersOutgoing.includes(node)) known.delete(node)
  }
  return withProgress(changed, known, lastIndex, limits)
}

/** Creates the membership when a node starts or installs a snapshot. Each member starts with new progress. */
export function restoreMembership (
  configuration: Configuration, lastIndex: number, limits: InflightLimits): Membership {
  return withProgress(configuration, new Map(), lastIndex, limits)
}

/** Members in `known` keep their `Progress` object. All other members get a new `Progress` object. */
export function withProgress (
  configuration: Configuration, known: ReadonlyMap<NodeId, Progress>, lastIndex: number, limits: InflightLimits
): Membership {
  const progress = new Map<NodeId, Progress>()
  for (const id of allMembers(configuration)) {
    const learner = configuration.learners.includes(id)
    const member = known.get(id) ??
      new Progress({ match: 0, next: Math.max(lastIndex, 1), learner, recentlyActive: true }, limits)
    member.learner = learner
    progress.set(id, member)
  }
  return { configuration, progress }
}
