/* Finds the running rollouts that exclude a new one. */
import { groupBy } from '../../../../lib/group-by.ts'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { areRelated } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import { isRolling, type ProposalContent } from '../../../../model/proposal-record.ts'
import { isTrialStage, type Rollout } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { dependsOn } from './related.ts'
import { planOverrides } from './stages.ts'

/** @throws Problem ROLLOUT_CONFLICT */
export async function assertNoOtherRollout (
  database: Database, content: ProposalContent, { stages, lease }: Rollout
): Promise<void> {
  for (const stage of stages) await planOverrides(database, content, stage, lease)
  const tenants = [...new Set(content.changes.map(({ tenant }) => tenant))]
  const byKey = groupBy(content.changes.filter(({ key }) => key !== undefined), ({ collection, key }) => `${collection}/${key}`)
  const slices = new Slices()
  for (const other of [...database.proposals.active.values()].filter(isRolling)) {
    if (slices.isOver) await slices.next()
    const hasTrials = [...stages, ...other.rollout!.stages].some(isTrialStage)
    if (!hasTrials || other.rollout!.lease === lease || !areRelated(tenants, other.tenants)) continue
    for (const theirs of (await readProposalContent(database.store, other.id)).changes) {
      if (slices.isOver) await slices.next()
      const own = theirs.key === undefined ? [] : byKey.get(`${theirs.collection}/${theirs.key}`) ?? []
      const common = own.find((change) => dependsOn(database, change, theirs) || dependsOn(database, theirs, change))
      if (common === undefined) continue
      throw new Problem('ROLLOUT_CONFLICT', { id: other.id, tenant: common.tenant, collection: common.collection!, key: common.key! })
    }
  }
}
