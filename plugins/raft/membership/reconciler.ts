import type { Database, NodeRecord } from '../../../storage/database/database.ts'
import { isJoint, isVoter, type Configuration, type MemberChange, type MemberStatus, type NodeId } from '../core/index.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { Drains } from './drains.ts'
import { bestTransferee } from './leadership-transfer.ts'
import type { Replacement } from './replacement.ts'

export interface ReconcilerOptions {
  database: Database
  runtime: Runtime
  nodeId: NodeId
  replacement: Pick<Replacement, 'isSettled'>
  drains: Pick<Drains, 'isOver'>
  /** Returns true if this node has a connection to a peer. */
  isConnected: (id: NodeId) => boolean
  /** Called before a configuration change is proposed. */
  onChange: (changes: readonly MemberChange[]) => void
}

const intervalMs = 100

/**
 * On the leader, changes the Raft configuration until it matches the member list. A new node starts as a learner and
 * becomes a voter when it has caught up. If the leader itself must leave or lose its vote, it first transfers its
 * leadership. If the leader fails, the next leader continues with the same member list.
 *
 * @returns the timer, which the caller must clear
 */
export function startReconciler (options: ReconcilerOptions): NodeJS.Timeout {
  const { database, runtime, nodeId, replacement, drains, isConnected, onChange } = options
  const rounds = new CatchUpRounds()
  /** The members that have had a role. In the member list, a promoted replica looks like a new voter. */
  const established = new Set<NodeId>()
  const isReachable = ({ id }: NodeRecord): boolean => id === nodeId || isConnected(id)

  /** A voter can fail between the request for a change and the change, such as during a drain. */
  function isVoteNeeded (node: NodeRecord): boolean {
    if (!isVoter(runtime.configuration, node.id) || !isReachable(node)) return false
    const staying = [...database.nodes.values()].filter(({ role, state }) => role === 'voter' && state === 'voter')
    return staying.filter(isReachable).length <= staying.length / 2
  }

  function isDue (node: NodeRecord, { type }: MemberChange): boolean {
    if (type === 'remove') return drains.isOver(node.id) && !isVoteNeeded(node)
    if (type === 'learner' && isVoteNeeded(node)) return false
    // A node can fail after its catch-up, while the leader checks its predecessors.
    if (type === 'voter' && !isReachable(node)) return false
    const getsRole = node.role === 'voter' ? type === 'voter' : node.state === 'joining'
    return !getsRole || established.has(node.id) || replacement.isSettled(node)
  }

  return setInterval(() => {
    for (const { id, role, state } of database.nodes.values()) if (state === role) established.add(id)
    if (!runtime.isLeader) return rounds.clear()
    const { configuration, members, lastIndex, applied, transferee } = runtime.status
    if (isJoint(configuration) || transferee !== null) return
    const futureVoters = [...members].filter(([id, { learner }]) => learner && database.nodes.get(id)?.role === 'voter')
    rounds.update(new Map(futureVoters), lastIndex, database.settings.electionMs)
    const changes = [...database.nodes.values()].flatMap((node) => (
      changeOf(node, configuration, rounds.isCaughtUp(node.id)).filter((change) => isDue(node, change))))
    if (changes.length === 0) return
    if (changes.some(({ type, node }) => node === nodeId && type !== 'voter')) {
      const to = bestTransferee(members, database.nodes, nodeId)
      if (to !== null) runtime.transferLeadership(to)
      return
    }
    // A new leader first applies the entries of earlier leaders, because the member list may be outdated until then.
    if (applied < runtime.status.commit) return
    onChange(changes)
    runtime.proposeChange({ transition: 'auto', changes })
  }, intervalMs).unref()
}

/** Returns the next configuration change for a node. Empty if the node needs no change. */
function changeOf (node: NodeRecord, configuration: Configuration, isCaughtUp: boolean): MemberChange[] {
  const { id, role, state } = node
  const hasVote = isVoter(configuration, id)
  const isMember = hasVote || configuration.learners.includes(id)
  if (state === 'removed') return []
  if (state === 'leaving') return isMember ? [{ type: 'remove', node: id }] : []
  if (!isMember) return [{ type: 'learner', node: id }]
  if (role === 'voter' && !hasVote && isCaughtUp) return [{ type: 'voter', node: id }]
  if (role === 'replica' && hasVote) return [{ type: 'learner', node: id }]
  return []
}

/**
 * Detects learners that have caught up. A round ends when the learner has all entries that the log contained at the
 * start of the round. If the round takes at most one election timeout, the learner has caught up: as a voter, it would
 * not delay commits (Raft thesis, section 4.2.1).
 *
 * The rounds of a replica start with the request for its promotion. An earlier round does not show that it still runs.
 */
class CatchUpRounds {
  readonly #rounds = new Map<NodeId, { goal: number, start: number, wasLastFast: boolean }>()

  update (learners: ReadonlyMap<NodeId, MemberStatus>, lastIndex: number, electionMs: number): void {
    const now = performance.now()
    for (const id of this.#rounds.keys()) if (!learners.has(id)) this.#rounds.delete(id)
    for (const [id, { match }] of learners) {
      const next = { goal: lastIndex, start: now }
      const round = this.#rounds.get(id) ?? { ...next, wasLastFast: false }
      const hasEnded = match >= round.goal
      this.#rounds.set(id, hasEnded ? { ...next, wasLastFast: now - round.start <= electionMs } : round)
    }
  }

  isCaughtUp (id: NodeId): boolean {
    return this.#rounds.get(id)?.wasLastFast === true
  }

  clear (): void {
    this.#rounds.clear()
  }
}
