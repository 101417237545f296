/* A rollout as a caller sees it who can read only some of the tenants that it reaches. */
import { groupBy } from '../lib/group-by.ts'
import type { TenantRollouts } from './responses.ts'

/** The part of a rollout that reaches one tenant. */
export type RolloutPart = TenantRollouts['rollouts'][number]

export interface ReachedRollout extends RolloutPart {
  tenants: string[]
  keys: Array<RolloutPart['keys'][number] & { tenant: string }>
}

export function inTenant (part: RolloutPart, tenant: string): ReachedRollout {
  return { ...part, tenants: [tenant], keys: part.keys.map((key) => ({ ...key, tenant })) }
}

/** Returns each rollout once, with all its tenants. Only one part can have the failure. */
export function mergeParts (parts: ReachedRollout[]): ReachedRollout[] {
  return [...groupBy(parts, ({ id }) => id).values()].map((own) => ({
    ...own.find(({ failedTenant }) => failedTenant !== undefined) ?? own.at(-1)!,
    tenants: own.flatMap(({ tenants }) => tenants),
    keys: own.flatMap(({ keys }) => keys),
    hasMoreKeys: own.some(({ hasMoreKeys }) => hasMoreKeys),
  }))
}
