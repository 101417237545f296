import type { ConsumerList } from '../../../../model/consumer.ts'
import type { Problem } from '../../../../model/problem.ts'
import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import type { HealthCheck, HealthTarget } from '../../../../model/rollout-record.ts'
import type { HealthResult } from '../../../../model/rollout/health-log.ts'
import type { Verdict } from '../../../../model/verdict/types.ts'
import type { ConsumerQuery, Scope, VerdictQuery } from '../consumers/inquiries.ts'
import type { Members } from '../consumers/members.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import type { TrialView } from '../trials/trial-view.ts'

export type Judge = (owner: string, query: VerdictQuery) => Promise<Verdict>

/** All that the driver of rollouts takes from its node. The simulations provide it too. */
export interface RolloutContext extends LeaderContext {
  judge: Judge
  listConsumers: (owner: string, query: ConsumerQuery) => Promise<ConsumerList>
  members: (owner: string, scope: Scope) => Promise<Members>
  viewTrial: (record: ProposalRecord) => Promise<TrialView>
  checkHealth: (check: HealthCheck, target: HealthTarget) => Promise<HealthResult>
  /** Returns the reason why the author may no longer make the write. */
  authorRefusal: (record: ProposalRecord) => string | null
  /** Returns the text of a problem for the record of a rollout. */
  describe: (problem: Problem, record: ProposalRecord) => string
}
