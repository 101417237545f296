import type { Configuration, Entry, NodeId } from '../../../plugins/raft/core/index.ts'
import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { SimNode } from '../nodes/node.ts'
import type { Check } from './check.ts'

/**
 * Two logs that contain the same entry are equal up to this entry (Raft paper, figure 3). Entries with the same index
 * and term must have the same content, and the entries before them must have the same term.
 */
export function logMatching (): Check {
  const known = new Map<string, { entry: Entry, previousTerm: number | undefined }>()
  return {
    persisting ({ name, disk: { appended } }, { entries, snapshot }) {
      const previous = (entries[0]?.index ?? 0) - 1
      let previousTerm = snapshot?.index === previous ? snapshot.term : appended.term(previous)
      for (const entry of entries) {
        const { index, term } = entry
        const same = known.get(`${index} ${term}`)
        if (same === undefined) known.set(`${index} ${term}`, { entry, previousTerm })
        else if (same.previousTerm !== previousTerm) {
          throw new Violation('log matching', `${name} has entry ${index} of term ${term} after term ${previousTerm}, ` +
            `but other nodes have it after term ${same.previousTerm}`)
        } else if (same.entry !== entry && (same.entry.type !== entry.type || !same.entry.data.equals(entry.data))) {
          throw new Violation('log matching', `entry ${index} of term ${term} on ${name} differs from that on other nodes`)
        }
        previousTerm = term
      }
    },
  }
}

/** A new leader has all entries that leaders of earlier terms committed (Raft paper, section 5.4.3). */
export function leaderCompleteness (committedLog: CommittedLog): Check {
  const checkedTerms = new Set<number>()
  return {
    turned ({ name, disk: { appended } }, { role, term }) {
      if (role !== 'leader' || checkedTerms.has(term)) return
      checkedTerms.add(term)
      for (let index = appended.firstIndex; index <= committedLog.lastIndex; index++) {
        const committed = committedLog.committed(index)
        if (committed === undefined || committed.leaderTerm >= term) continue
        if (appended.term(index) === committed.term) continue
        throw new Violation('leader completeness', `${name} leads term ${term} without entry ${index} of term ` +
          `${committed.term}, which was committed in term ${committed.leaderTerm}`)
      }
    },
  }
}

/** A node never removes a committed entry from its log, except by compaction. */
export function committedEntriesKept (committedLog: CommittedLog): Check {
  return {
    persisting (node, { entries, snapshot }) {
      const { name, disk: { appended } } = node
      const first = snapshot !== null ? snapshot.index + 1 : entries[0]?.index
      if (first === undefined) return
      const last = Math.min(appended.lastIndex, committedLog.lastIndex)
      for (let index = first; index <= last; index++) {
        const committed = committedLog.committed(index)
        if (committed === undefined || appended.term(index) !== committed.term) continue
        // This node was not in the quorum that has committed the entry, and may still follow an earlier leader.
        if (node.status.term < committed.leaderTerm) continue
        const replacement = entries[index - (entries[0]?.index ?? 0)]
        if (replacement?.term === committed.term) continue
        throw new Violation('committed entries kept', `${name} removes the committed entry ${index}`)
      }
    },
  }
}

/**
 * All nodes commit the same entries. Each committed entry is on the disks of a quorum. The leader's configuration
 * determines the quorum. In a joint configuration, both voter sets need a majority. A leader counts the copies of an
 * entry only if the entry belongs to its own term (Raft paper, section 5.4.2, figure 8).
 */
export function commitment (committedLog: CommittedLog, nodes: ReadonlyMap<NodeId, SimNode>): Check {
  /** The last checked commit index of each node. */
  const checked = new Map<NodeId, number>()
  return {
    started (node) {
      checked.set(node.id, node.disk.durable.before.index)
    },
    turned (node, { commit, term, role }) {
      const { appended } = node.disk
      for (let index = checked.get(node.id)! + 1; index <= commit; index++) {
        const entryTerm = appended.term(index)
        // A snapshot has replaced the entry.
        if (entryTerm === undefined && index < appended.firstIndex) continue
        if (entryTerm === undefined) throw new Violation('commitment', `${node.name} commits entry ${index}, but does not have it`)
        const known = committedLog.committed(index)
        if (known !== undefined) {
          if (known.term === entryTerm) continue
          throw new Violation('state machine safety', `${node.name} commits entry ${index} of term ${entryTerm}, but ` +
            `other nodes have committed an entry of term ${known.term} at this index`)
        }
        if (!node.configurations.some((configuration) => isOnQuorum(configuration, index, entryTerm))) {
          throw new Violation('commitment', `${node.name}, ${role} in term ${term}, commits entry ${index} of term ` +
            `${entryTerm}, which is not on the disks of a quorum`)
        }
        committedLog.commit(index, { term: entryTerm, leaderTerm: term, entry: appended.entry(index) })
      }
      if (commit <= checked.get(node.id)!) return
      checked.set(node.id, commit)
      if (role === 'leader' && appended.term(commit) !== term) {
        throw new Violation('commitment', `${node.name} leads term ${term}, but commits entry ${commit} of term ` +
          `${appended.term(commit)} by counting replicas`)
      }
    },
  }

  function isOnQuorum ({ voters, votersOutgoing }: Configuration, index: number, term: number): boolean {
    const isOn = (id: NodeId): boolean => {
      const durable = nodes.get(id)?.disk.durable
      return durable !== undefined && (durable.term(index) === term || index < durable.before.index)
    }
    return [voters, votersOutgoing].every((ids) => ids.length === 0 || ids.filter(isOn).length * 2 > ids.length)
  }
}

/**
 * The match index that a leader tracks for a member is correct: up to this index, the member's disk contains the
 * leader's log. The only exception is a member whose entries were replaced by a leader of a later term.
 */
export function matchIndex (nodes: ReadonlyMap<NodeId, SimNode>): Check {
  return {
    turned ({ id, name, disk: { appended } }, { term, members }) {
      for (const [member, { match }] of members) {
        const { durable } = nodes.get(member)!.disk
        if (member === id || match <= durable.before.index || durable.hardState.term > term) continue
        const expected = appended.term(match)
        if (expected === undefined || durable.term(match) === expected) continue
        throw new Violation('match index', `${name} leads term ${term} and expects entry ${match} of term ${expected} on ` +
          `${member}, whose disk has ${durable.term(match) === undefined ? 'no entry' : `term ${durable.term(match)}`} there`)
      }
    },
  }
}
