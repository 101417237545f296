import { hasRoom } from '../../model/fairness.ts'
import { isWithin } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { guardLimits, type Freeze, type GuardedTenant } from '../../model/protection.ts'
import type { GuardCommand, Settings, WriteCommand } from '../../model/types.ts'
import { asOfNow, freezesOf, isHeldByName } from '../rows/guards.ts'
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
  const protections = (settings.protections ?? []).map((entry) => asOfNow(catalog, entry))
  const freezes = freezesOf(catalog, settings, clusterVersion).map((entry) => asOfNow(catalog, entry))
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
      const { stages, exempt } = change
      return { lists: { protections: [...others, { tenant, path, stages, exempt }] }, events }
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

/** Before cluster version 5, an entry keeps the name that its tenant had at the last change of the lists. */
export function storeGuardNames (workspace: Workspace): void {
  updateLists(workspace, (entries) => entries.map((entry) => asOfNow(workspace.catalog, entry)))
}

/** A new tenant holds an entry only by its name. Before a deletion, the entry gets the ids of its ancestors. */
export function storeGuardPaths (workspace: Workspace, { then, else: otherwise = [] }: WriteCommand): void {
  const { catalog, guards, settings: { protections = [], freezes = [] }, clusterVersion } = workspace
  if (clusterVersion < 5 || guards === null) return
  if (![...then, ...otherwise].some(({ type }) => type === 'tenant-delete')) return
  if ([...protections, ...freezes].some((entry) => isHeldByName(catalog, entry))) storeGuardNames(workspace)
}

/**
 * Gives the entries of a renamed tenant and its descendants their new names, under which they outlive a deletion. They
 * replace the entries that deleted tenants have left under these names.
 */
export function renameGuards (workspace: Workspace, id: number, previous: string, name: string): void {
  const nameOf = ({ tenant }: GuardedTenant): string => name + tenant.slice(previous.length)
  // The entry of a deleted tenant stays if the renamed tenant only has the name of its ancestor.
  const isRenamed = (entry: GuardedTenant): boolean => isWithin(entry.tenant, previous) &&
    (entry.path.includes(id) || workspace.catalog.tenantByName(nameOf(entry)) !== null)
  const { protections = [], freezes = [] } = workspace.settings
  if (!protections.some(isRenamed) && !freezes.some(isRenamed)) return
  updateLists(workspace, (entries) => {
    const renamed = entries.filter(isRenamed).map((entry) => ({ ...entry, tenant: nameOf(entry) }))
    const names = new Set(renamed.map(({ tenant }) => tenant))
    return [...entries.filter((entry) => !isRenamed(entry) && !names.has(entry.tenant)), ...renamed]
  })
}

function updateLists (workspace: Workspace, update: <Entry extends GuardedTenant>(entries: Entry[]) => Entry[]): void {
  const { settings } = workspace
  const { protections = [], freezes = [] } = settings
  if (protections.length + freezes.length === 0) return
  workspace.setSettings({ ...settings, protections: update(protections), freezes: update(freezes) })
}
