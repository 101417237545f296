import { Problem } from '../../../model/problem.ts'
import type { NodeRecord } from '../../../storage/database/database.ts'
import { allVoters, type NodeId } from '../core/index.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { PeerStatus } from '../transport/index.ts'

export interface AvailabilityOptions {
  nodeId: () => NodeId
  peers: () => readonly PeerStatus[]
  addressOf: (id: NodeId) => string | null
  /** Returns the record of this node in the member list. */
  member: () => NodeRecord | undefined
}

/**
 * - `joining`: the node starts, or waits to join or form a cluster. Raft does not run yet.
 * - `active`: the node participates in its cluster.
 * - `removed`: the node was removed from the cluster.
 * - `duplicate`: another process uses the same node id, or this node has formed a second cluster.
 */
export type Phase = 'joining' | 'active' | 'removed' | 'duplicate'

/**
 * The phase of this node, and the reasons why it cannot serve requests. Errors and health checks contain these reasons.
 */
export class Availability {
  readonly #options: AvailabilityOptions
  #phase: Phase = 'joining'
  /** The reason why the node does not participate in its cluster. Null if the node participates. */
  #inactiveReason: string | null = 'the node is starting'
  #runtime: Runtime | null = null
  /** The reason why the Raft log rejects appends. Null while the log accepts appends. */
  diskError: Error | null = null

  constructor (options: AvailabilityOptions) {
    this.#options = options
  }

  get phase (): Phase {
    return this.#phase
  }

  get inactiveReason (): string | null {
    return this.#inactiveReason
  }

  /** Null while the node is joining. */
  get runtime (): Runtime | null {
    return this.#runtime
  }

  /** Sets the reason why a joining node has to wait. */
  waiting (reason: string): void {
    if (this.#phase === 'joining') this.#inactiveReason = reason
  }

  activate (runtime: Runtime): void {
    this.#phase = 'active'
    this.#inactiveReason = null
    this.#runtime = runtime
  }

  /** Ends the participation in the cluster until this node restarts. Returns false if the phase does not change. */
  leave (phase: 'removed' | 'duplicate', reason: string): boolean {
    if (this.#phase === phase || this.#phase === 'joining' || this.#phase === 'duplicate') return false
    this.#phase = phase
    this.#inactiveReason = reason
    return true
  }

  get isLeader (): boolean {
    return this.#phase === 'active' && this.#runtime!.isLeader
  }

  /** True from the start of the removal of this node until its end. The node still serves all requests. */
  get isLeaving (): boolean {
    return this.#phase === 'active' && this.#options.member()?.state === 'leaving'
  }

  /** True if this node works and has been up to date once, but has no leader. It still serves local reads and feeds. */
  get lacksOnlyLeader (): boolean {
    const state = this.#options.member()?.state
    return this.#ownFault === null && this.#runtime!.leader === null && (state === 'voter' || state === 'replica')
  }

  /** Why this node could not serve even with a leader, or null. */
  get #ownFault (): string | null {
    const runtime = this.#runtime
    if (this.#inactiveReason !== null || runtime === null) return this.#inactiveReason
    if (runtime.failure !== null) return `storage failed: ${runtime.failure.message}`
    if (this.diskError !== null) return this.diskError.message
    return runtime.diskHangs ? 'the disk does not respond' : null
  }

  /** Why the node is not ready to serve, or null. */
  get notReadyReason (): string | null {
    const fault = this.#ownFault
    if (fault !== null) return fault
    const runtime = this.#runtime!
    if (runtime.leader === null) return `no leader: ${this.noLeaderReason}`
    if (!runtime.isCaughtUp) return runtime.lagReason ?? 'the leader has not confirmed yet that this node is up to date'
    const { role, state } = this.#options.member() ?? {}
    if (role === 'voter' && (state === 'joining' || state === 'catching up')) return 'the node is not a voter yet'
    return null
  }

  /** Why no leader responds: too few reachable voters, an election in progress, or a problem of the leader. */
  get noLeaderReason (): string {
    const leader = this.#runtime?.leader ?? null
    return this.#inactiveReason ?? this.noMajorityReason ?? (leader === null || leader === this.#options.nodeId()
      ? 'an election is in progress'
      : `the leader ${leader} at ${this.#options.addressOf(leader) ?? 'an unknown address'} does not respond`)
  }

  /** Which voters are missing, or null while a majority of the voters is reachable. */
  get noMajorityReason (): string | null {
    const { voters, unreachable } = this.#voters
    const reachable = voters.length - unreachable.length
    const quorum = Math.floor(voters.length / 2) + 1
    if (voters.length === 0 || reachable >= quorum) return null
    return `only ${reachable} of ${voters.length} voters are reachable and ${quorum} are required ` +
      `(${this.unreachableVoters})`
  }

  /** Which voters this node cannot reach, or null. */
  get unreachableVoters (): string | null {
    const { addressOf } = this.#options
    const names = this.#voters.unreachable.map((id) => `${id} at ${addressOf(id) ?? 'an unknown address'}`)
    return names.length === 0 ? null : `unreachable: ${names.join(', ')}`
  }

  /**
   * All voters, and the voters that this node cannot reach. Both lists are empty while this node is not in a cluster.
   */
  get #voters (): { voters: NodeId[], unreachable: NodeId[] } {
    const { nodeId, peers } = this.#options
    if (this.#inactiveReason !== null || this.#runtime === null) return { voters: [], unreachable: [] }
    const voters = allVoters(this.#runtime.configuration)
    const connected = new Set(peers().filter((peer) => peer.connected).map(({ id }) => id))
    return { voters, unreachable: voters.filter((id) => id !== nodeId() && !connected.has(id)) }
  }

  /** Why the node accepts no requests, or null. */
  get writeRefusal (): Problem | null {
    const failure = this.#runtime?.failure ?? null
    if (failure !== null) return new Problem('STORAGE_FAILED', { reason: failure.message })
    if (this.#inactiveReason !== null) return new Problem('NO_LEADER', { reason: this.#inactiveReason })
    return null
  }
}
