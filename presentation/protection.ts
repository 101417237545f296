/* Says which protection and which freezes apply to a tenant. The command line and the console use it. */
import type { Static } from 'typebox'
import { isWithin } from '../model/names.ts'
import type { frozen, guardList, unfrozen } from '../plugins/features/delivery/routes/protection/schemas.ts'

export type ProtectionList = Static<typeof guardList>
export type ShownProtection = ProtectionList['protections'][number]
export type ShownFreeze = ProtectionList['freezes'][number]
export type Frozen = Static<typeof frozen>
export type Unfrozen = Static<typeof unfrozen>

export interface ProtectionStatus {
  /** The nearest protection, if it demands stages. */
  protection: ShownProtection | undefined
  /** The freezes of the tenant and its ancestors, nearest first. */
  freezes: ShownFreeze[]
  /** The entries of descendants. A shared collection or a deletion can reach them. */
  below: ProtectionList
}

/** @param collection omits what does not apply to an exempt collection */
export function statusOf (list: ProtectionList, tenant: string, collection?: string): ProtectionStatus {
  const above = <Entry extends { tenant: string }>(entries: Entry[], name: string): Entry[] => (
    entries.filter((entry) => isWithin(name, entry.tenant)).sort((a, b) => b.tenant.length - a.tenant.length))
  const isExempt = (name: string): boolean => above(list.protections, name)[0]?.exempt.includes(collection!) === true
  const isBelow = ({ tenant: name }: { tenant: string }): boolean => (
    name !== tenant && isWithin(name, tenant) && !isExempt(name))
  const staged = list.protections.filter(({ stages }) => stages.length > 0)
  const below = { protections: staged.filter(isBelow), freezes: list.freezes.filter(isBelow) }
  if (isExempt(tenant)) return { protection: undefined, freezes: [], below }
  const [nearest] = above(list.protections, tenant)
  return { protection: staged.find((each) => each === nearest), freezes: above(list.freezes, tenant), below }
}
