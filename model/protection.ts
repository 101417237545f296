/* Protections and freezes restrict the writes that change effective values. See docs/internals/proposals.md. */
import { Problem } from './problem.ts'
import type { Party } from './proposal-record.ts'
import { ownLabelOf, type Stage, type StageRequest } from './rollout-record.ts'
import { percentOf } from './trial.ts'

/** Follows a rename. After a deletion, it stands for a new tenant with the same name. */
export interface GuardedTenant {
  /** Since cluster version 5, the current or the last name. Before, the name at the last change of any entry. */
  tenant: string
  /** The ids from the top level down to the tenant. */
  path: number[]
}

export interface Protection extends GuardedTenant {
  /** Empty if the tenant only lifts the protection of an ancestor. */
  stages: StageRequest[]
  /** The names of the collections that need no stages, and that a freeze does not stop. */
  exempt: string[]
  /** Since cluster version 6: a rollout stores nothing unless a program inside the protection has tried it. */
  requireTrial?: true
}

export interface Freeze extends GuardedTenant, Party {
  reason: string
  /** Milliseconds since 1970. */
  createdAt: number
}

export type GuardChange =
  { action: 'protect' } & Pick<Protection, 'stages' | 'exempt' | 'requireTrial'> | { action: 'freeze', reason: string } |
  { action: 'unprotect' | 'unfreeze' | 'rebind' }

/** `rebind` only stores the current names and ids of all tenants. Only cluster version 4 needs it. */
export const guardActions = ['protect', 'unprotect', 'freeze', 'unfreeze', 'rebind'] as const

/** The protections with stages and the freezes that a write reaches, with the current names of their tenants. */
export interface GuardReach {
  protections: Protection[]
  freezes: Freeze[]
  /** False for a rename, a key with a lease, and a TTL that replaces a permanent value. */
  canStage: boolean
}

export const noReach: GuardReach = { protections: [], freezes: [], canStage: true }

/** The state machine checks the numbers of entries, so a change needs a new cluster version. */
export const guardLimits = { protections: 1000, freezes: 200, exempt: 20, reasonCharacters: 250 }

/**
 * Returns the reason why a write must not be made, or null.
 *
 * @param stages those of its rollout
 * @param checksOrder false only in the state machine of cluster version 4
 */
export function refusalOf (reach: GuardReach, stages: readonly Stage[] = [], checksOrder = true): Problem | null {
  const { protections, freezes: [freeze], canStage } = reach
  if (freeze !== undefined) {
    const { tenant, reason, identity, root, createdAt } = freeze
    const party = { ...identity !== undefined && { identity }, ...root !== undefined && { root } }
    return new Problem('TENANT_FROZEN', { tenant, reason, ...party, createdAt: new Date(createdAt).toISOString() })
  }
  const unmet = protections.find((protection) => !canStage || !isMet(protection, stages, checksOrder))
  if (unmet === undefined) return null
  const hasOthers = stages.length > 0 && { hasOtherStages: true as const }
  return new Problem('STAGES_REQUIRED', { tenant: unmet.tenant, stages: unmet.stages, canStage, ...hasOthers })
}

/** Until a demanded stage has passed, no stage may give the values to further instances. */
function isMet ({ path, stages: demanded }: Protection, stages: readonly Stage[], checksOrder: boolean): boolean {
  let unmet = demanded
  for (const stage of stages) {
    if (unmet.length === 0 || stage.group?.tenants.includes(path.at(-1)!) === false) continue
    if (checksOrder && !isAsSmall(stage, unmet[0]!)) return false
    unmet = unmet.filter((demand) => !meets(stage, demand))
  }
  return unmet.length === 0
}

/** A stage also meets the demand for a shorter one, and for one with a higher percentage. */
function meets (stage: Stage, demand: StageRequest): boolean {
  const hasCheck = demand.check === undefined || stage.check === demand.check
  return isAsSmall(stage, demand) && stage.seconds >= demand.seconds && hasCheck
}

function isAsSmall (stage: Stage, { ring }: StageRequest): boolean {
  const percent = percentOf(ring)
  return percent === undefined ? ownLabelOf(stage) === ring : (stage.percent ?? Infinity) <= percent
}

/** Describes a freeze in the record of a rollout. */
export function freezeText ({ tenant, identity, reason }: Pick<Freeze, 'tenant' | 'identity' | 'reason'>): string {
  return `${identity ?? 'an anonymous caller'} has frozen ${tenant}: ${reason}`
}
