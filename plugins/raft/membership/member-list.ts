import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../core/index.ts'
import type { MemberReport, MemberView, RaftNodeOptions } from '../node-options.ts'
import type { LeaderQueries } from '../requests/leader-queries.ts'
import type { Transport } from '../transport/index.ts'
import type { Availability } from './availability.ts'
import { effectiveMember } from './effective-member.ts'
import type { OwnIdentity } from './own-identity.ts'

export interface MemberListOptions extends Pick<RaftNodeOptions, 'database' | 'clusterVersionMax'> {
  self: OwnIdentity
  availability: Availability
  transport: Pick<Transport, 'peers' | 'clusterVersionMaxOf'>
  queries: LeaderQueries
}

/** Timeout for asking another node for a report. */
export const reportTimeoutMs = 1000

const rolePollMs = 20

/** Combines the stored members with their connections and log positions. */
export class MemberList {
  readonly #options: MemberListOptions

  constructor (options: MemberListOptions) {
    const { self, queries } = options
    this.#options = options
    queries.handle('members', (): MemberReport => (
      { reportedBy: self.nodeId, members: this.views }))
  }

  /** The members, with what this node knows about each of them. */
  get views (): MemberView[] {
    const { self, database, availability, transport, clusterVersionMax } = this.#options
    const status = availability.runtime?.status
    const peers = new Map(transport.peers().map((peer) => [peer.id, peer]))
    const members = [...database.nodes.values()]
      .filter(({ id, state }) => state !== 'removed' && !this.#isRemovedSelf(id))
    return members.map((node) => {
      // A new leader starts with 0 and does not know the index until the member responds.
      const matchIndex = status?.members.get(node.id)?.match || null
      return {
        ...effectiveMember(database, node.id)!,
        matchIndex,
        entriesBehind: matchIndex === null ? null : Math.max(0, status!.commit - matchIndex),
        peer: peers.get(node.id) ?? null,
        clusterVersionMax: node.id === self.nodeId
          ? clusterVersionMax
          : transport.clusterVersionMaxOf(node.id),
      }
    })
  }

  /**
   * Returns the members, with what the leader knows about each of them. If the leader does not
   * respond, returns what this node knows.
   */
  async report (): Promise<MemberReport> {
    const { self, queries } = this.#options
    const members = this.views
    const report = await queries.ask('members', null, reportTimeoutMs)
      .catch(() => null) as MemberReport | null
    if (report === null) return { reportedBy: self.nodeId, members }
    const known = new Map(report.members.map(({ id, matchIndex, entriesBehind, peer }) => (
      [id, { matchIndex, entriesBehind, peer }])))
    return {
      reportedBy: report.reportedBy,
      members: members.map((member) => ({ ...member, ...known.get(member.id) })),
    }
  }

  /** Waits until a node has its assigned role, or is removed. Resolves to false on timeout. */
  async waitForRole (id: NodeId, timeoutMs: number): Promise<boolean> {
    const { availability } = this.#options
    const end = performance.now() + timeoutMs
    while (!this.#hasRole(id) && performance.now() < end && availability.writeRefusal === null) {
      await sleep(rolePollMs, undefined, { ref: false })
    }
    return this.#hasRole(id)
  }

  #hasRole (id: NodeId): boolean {
    if (this.#isRemovedSelf(id)) return true
    const node = effectiveMember(this.#options.database, id)
    return node === undefined || node.state === node.role || node.state === 'removed'
  }

  /**
   * The entry that removes this node may never arrive. The members then report the removal in their
   * handshakes.
   */
  #isRemovedSelf (id: NodeId): boolean {
    const { self, availability } = this.#options
    return id === self.nodeId && availability.phase === 'removed'
  }
}
