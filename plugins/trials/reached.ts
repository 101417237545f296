import type { Trial } from '../../model/trial.ts'
import type { Database } from '../../storage/database/database.ts'
import { scopeOf, type Scope } from '../consumers/inquiries.ts'
import type { Member, Members } from '../consumers/members.ts'
import { groupBy } from '../../lib/group-by.ts'
import type { Effect } from './effects.ts'
import { TrialView } from './trial-view.ts'

export interface ViewContext {
  database: Database
  members: (owner: string, scope: Scope) => Promise<Members>
  /** The time of the cluster, in milliseconds since 1970. */
  time: () => number
}

/** Asks all nodes for the processes whose values a write would change. */
export async function viewOf (
  { database: { catalog }, members: ask, time }: ViewContext, owner: string, effect: Effect,
  rollout: { id: number, trial?: Trial | undefined } = { id: 0 }
): Promise<TrialView> {
  const tenants = effect.tenants.flatMap((name) => catalog.tenantByName(name)?.id ?? [])
  const found = await ask(owner, { tenant: scopeOf(catalog, tenants).tenant, includes: (id) => effect.canReach(id) })
  const pathOf = (id: number): number[] => catalog.tenantById(id)?.path ?? []
  const facts = { ...found, pathOf, time: time(), members: [] as Member[], oversized: new Set<Member>() }
  for (const group of groupBy(found.members, ({ tenantId, inherit }) => inherit ? tenantId : -tenantId).values()) {
    const reader = catalog.tenantById(group[0]!.tenantId)
    if (reader === null) continue
    const reach = await effect.reachOf(reader, group[0]!.inherit)
    for (const member of group) {
      if (reach === null) facts.oversized.add(member)
      const isReached = reach === null || (member.collections?.some((name) => reach.has(name)) ?? reach.size > 0)
      if (isReached) facts.members.push(member)
    }
  }
  return new TrialView(rollout.id, rollout.trial, facts)
}
