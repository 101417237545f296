import type { FastifyInstance } from 'fastify'
import { isRolling, isWatched, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { ProgramRequests } from '../../../../model/requests.ts'

const timeoutMs = 1500

/** Returns the request figures of a rollout. Until its end, only the leader has the newest ones. */
export async function requestsOf (
  { database, raft }: FastifyInstance, record: ProposalRecord
): Promise<ProgramRequests[] | undefined> {
  const stored = record.rollout?.requests
  if (database.clusterVersion < 6 || !(isRolling(record) || isWatched(record))) return stored
  const asked = raft.leaderQueries.ask('rollout-requests', record.id, timeoutMs)
  return await asked.catch(() => null) as ProgramRequests[] | null ?? stored
}
