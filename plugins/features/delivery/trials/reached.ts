import type { Trial } from '../../../../model/trial.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { scopeOf, type Scope } from '../consumers/inquiries.ts'
import type { Member, Members } from '../consumers/members.ts'
import { groupBy } from '../../../../lib/group-by.ts'
import type { Effect, Reach } from './effects.ts'
import { TrialView, type TrialFacts } from './trial-view.ts'

export interface ViewContext {
  database: Database
  members: (owner: string, scope: Scope) => Promise<Members>
  /** The time of the cluster, in milliseconds since 1970. */
  time: () => number
}

/** Asks all nodes for the processes whose values a write would change. */
export async function viewOf (
  context: ViewContext, owner: string, effect: Effect,
  rollout: { id: number, trial?: Trial | undefined } = { id: 0 }
): Promise<TrialView> {
  const { catalog } = context.database
  const tenants = effect.tenants.flatMap((name) => catalog.tenantByName(name)?.id ?? [])
  const found = await context.members(owner, {
    tenant: scopeOf(catalog, tenants).tenant,
    includes: (id) => effect.canReach(id),
  })
  // This time must match `found.now`, so it is taken before the reads.
  const time = context.time()

  const members: Member[] = []
  const oversized = new Set<Member>()
  for (const group of groupBy(found.members, readerKeyOf).values()) {
    const { tenantId, inherit } = group[0]!
    const reader = catalog.tenantById(tenantId)
    if (reader === null) continue
    const reach = await effect.reachOf(reader, inherit)
    for (const member of group) {
      if (reach === null) oversized.add(member)
      if (isReached(member, reach)) members.push(member)
    }
  }

  const pathOf = (id: number): number[] => catalog.tenantById(id)?.path ?? []
  const facts: TrialFacts = { ...found, pathOf, time, members, oversized }
  return new TrialView(rollout.id, rollout.trial, facts)
}

/** Members with the same key get the same differences, so one read serves them all. */
function readerKeyOf ({ tenantId, inherit }: Member): number {
  return inherit ? tenantId : -tenantId
}

function isReached ({ collections }: Member, reach: Reach): boolean {
  // The differences were too large to read, so they can be in any collection.
  if (reach === null) return true
  // A member without a list of collections reads the whole tenant.
  if (collections === undefined) return reach.size > 0
  return collections.some((name) => reach.has(name))
}
