import type { StageRequest } from '../../../model/rollout-record.ts'
import type { Operation, WriteDraft } from '../../../model/types.ts'
import { planRollout } from '../../../plugins/features/delivery/proposals/stages.ts'
import type { Database } from '../../../storage/database/database.ts'
import { planProposalContent } from '../../../storage/plan/proposal-content.ts'

/** Returns the write that starts a rollout, or without stages a proposal. It depends only on the data. */
export async function startProposal (
  database: Database, then: Operation[], stages: StageRequest[]
): Promise<WriteDraft> {
  const content = await planProposalContent(database, { then })
  const rollout = await planRollout(database, content, stages)
  const tenants = [...new Set(then.map(({ tenant }) => tenant!))]
  const lease = String(database.proposals.counters.lastId + 1).padStart(16, 'f')
  const proposal = {
    author: { identity: 'ann', roots: ['ann'] },
    needsApproval: rollout === undefined,
    tenants,
    scope: tenants,
    changeCount: then.length,
    contentBytes: JSON.stringify(content).length,
    plan: 'plan',
    ...rollout && { rollout: { ...rollout, lease } },
  }
  return { kind: 'write', compare: content.compare, then: [], step: { proposal, content } }
}
