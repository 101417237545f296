import type { FastifyInstance } from 'fastify'
import { faultToleranceOf, hasVote, type CheckedMember } from '../../../model/fault-tolerance.ts'
import { gauge, optionalGauge } from '../../metrics/collectors.ts'
import type { MemberView } from './view.ts'

/** Time after which a voter counts as failed. */
const timeoutMs = 1000

/**
 * Registers the metrics of the fault tolerance, and returns a function that measures it. The function asks each voter,
 * because a voter with a frozen process or a failed disk is still connected.
 */
export function faultToleranceMeter ({ raft, metrics }: FastifyInstance): () => Promise<number | null> {
  let running: Promise<number | null> | null = null

  /** Concurrent callers share one measurement, so their number does not raise the load of the voters. */
  function measure (): Promise<number | null> {
    running ??= Promise.all(raft.members.filter(hasVote).map(check))
      .then((voters) => faultToleranceOf(raft.status.leader, voters))
      .finally(() => { running = null })
    return running
  }

  async function check (member: MemberView): Promise<CheckedMember> {
    if (member.peer?.connected === false) return { ...member, health: null }
    const health = await raft.leaderQueries.askNode(member.id, 'health', timeoutMs).catch(() => null)
    return { ...member, health: health as CheckedMember['health'] }
  }

  const { registry } = metrics
  gauge(registry, 'changewell_voters', 'Members with a vote', () => raft.members.filter(hasVote).length)
  optionalGauge(registry, 'changewell_fault_tolerance', 'Further voters that can fail while writes continue', measure)
  return measure
}
