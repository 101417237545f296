import { hasRoom } from '../../model/fairness.ts'
import { Problem } from '../../model/problem.ts'
import { guardLimits, type Freeze, type GuardedTenant } from '../../model/protection.ts'
import type { GuardCommand, Settings } from '../../model/types.ts'
import { asOfNow, freezesOf } from '../rows/guards.ts'
import type { AuditEvent } from './audit.ts'
import type { Workspace } from './workspace.ts'

/**
 * Returns the lists after a command, or null if it changes nothing. An earlier freeze keeps its reason.
 *
 * @throws Problem TENANT_NOT_FOUND, GUARD_LIMIT_REACHED
 */
export function changeGuards (
  { catalog, access, position, settings, clusterVersion }: Workspace, { tenant, change, author }: GuardCommand
): { lists: Pick<Settings, 'protections' | 'freezes'>, events: AuditEvent[] } | null {
  const isOther = (entry: GuardedTenant): boolean => entry.tenant !== tenant
  // Since version 5, the names are always current, and the ids say to which tenant an entry returns.
  const named = <Entry extends GuardedTenant>(entry: Entry): Entry => (
    clusterVersion >= 5 ? entry : asOfNow(catalog, entry))
  const protections = (settings.protections ?? []).map(named)
  const freezes = freezesOf(catalog, settings, clusterVersion).map(named)
  if (change.action === 'rebind') return { lists: { protections, freezes }, events: [] }
  const { action, ...details } = change
  const events = [{ action: action as AuditEvent['action'], target: tenant, details }]
  switch (change.action) {
    case 'unprotect': return protections.every(isOther) ? null : { lists: { protections: protections.filter(isOther) }, events }
    case 'unfreeze': return freezes.every(isOther) ? null : { lists: { freezes: freezes.filter(isOther) }, events }
    case 'protect': {
      const { path } = catalog.existingTenant(tenant)
      const others = protections.filter(isOther)
      if (others.length >= guardLimits.protections) throw new Problem('GUARD_LIMIT_REACHED', { kind: 'protections', limit: guardLimits.protections })
      const { stages, exempt, requireTrial } = change
      const protection = { tenant, path, stages, exempt, ...requireTrial && { requireTrial } }
      return { lists: { protections: [...others, protection] }, events }
    }
    case 'freeze': {
      const { path } = catalog.existingTenant(tenant)
      if (!freezes.every(isOther)) return null
      const root = author === undefined ? undefined : access.rootOf(author)
      const held = freezes.filter((each) => (each.root ?? each.identity) === root).length
      if (!hasRoom(guardLimits.freezes, { total: freezes.length, held })) {
        throw new Problem('GUARD_LIMIT_REACHED', { kind: 'freezes', limit: guardLimits.freezes })
      }
      const party = { ...author !== undefined && { identity: author }, ...root !== author && { root: root! } }
      const freeze: Freeze = { tenant, path, reason: change.reason, ...party, createdAt: position.timestamp }
      return { lists: { freezes: [...freezes, freeze] }, events }
    }
  }
}
