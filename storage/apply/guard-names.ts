/*
 * Keeps protections and freezes with their tenants, since cluster version 5. The name of an entry selects the tenant to
 * which it applies. Its ids are those of the tenant to which it returns if an undo restores this tenant.
 */
import { isWithin } from '../../model/names.ts'
import type { GuardedTenant } from '../../model/protection.ts'
import type { Operation } from '../../model/types.ts'
import { holderOf } from '../rows/guards.ts'
import type { Workspace } from './workspace.ts'

/** Before cluster version 5, an entry keeps the name that its tenant had at the last change of the lists. */
export function storeGuardNames (workspace: Workspace): void {
  updateEntries(workspace, (entry) => {
    const holder = holderOf(workspace.catalog, entry)
    return holder && { tenant: holder.name, path: holder.path }
  })
}

/** Gives the entries of a renamed tenant and its descendants the names under which they outlive a deletion. */
export function renameGuards (workspace: Workspace, id: number, previous: string, name: string): void {
  const nameOf = ({ tenant }: GuardedTenant): string => name + tenant.slice(previous.length)
  // The entry of a deleted tenant stays if the renamed tenant only has the name of its ancestor.
  const isRenamed = (entry: GuardedTenant): boolean => isWithin(entry.tenant, previous) &&
    (entry.path.includes(id) || workspace.catalog.tenantByName(nameOf(entry)) !== null)
  updateEntries(workspace, (entry) => isRenamed(entry) ? { tenant: nameOf(entry), path: entry.path } : null)
}

/** Call this before a write. An entry that a new tenant has taken over belongs to that tenant from its deletion on. */
export function keepGuardsOfDeleted (workspace: Workspace, operations: readonly Operation[]): void {
  const { catalog, guards, clusterVersion } = workspace
  if (clusterVersion < 5 || guards === null) return
  const deletions = operations.filter(({ type }) => type === 'tenant-delete')
  if (deletions.length === 0) return
  const deleted = new Set(deletions.map(({ tenant }) => catalog.tenant(tenant!)?.id))
  updateEntries(workspace, (entry) => {
    const holder = holderOf(catalog, entry)
    if (holder === null || holder.id === entry.path.at(-1)) return null
    return holder.path.some((id) => deleted.has(id)) ? { tenant: holder.name, path: holder.path } : null
  })
}

/** Call this after a write. A restored tenant gets its entries back, even if another tenant has taken them along. */
export function returnGuardsToRestored (workspace: Workspace, operations: readonly Operation[]): void {
  const { catalog, guards, clusterVersion } = workspace
  if (clusterVersion < 5 || guards === null) return
  const restorations = operations.filter(({ type, continues }) => type === 'tenant-create' && continues !== undefined)
  if (restorations.length === 0) return
  const restored = new Map(restorations.map(({ tenant, continues }) => (
    [continues![0]!.tenant, catalog.tenantByName(tenant!)])))
  updateEntries(workspace, ({ tenant, path }) => {
    const own = restored.get(path.at(-1)!)
    if (own != null) return { tenant: own.name, path: own.path }
    const hasRestoredAncestor = path.some((id) => restored.has(id))
    return hasRestoredAncestor ? { tenant, path: path.map((id) => restored.get(id)?.id ?? id) } : null
  })
}

/**
 * An updated entry replaces one that a deleted tenant has left under the same name.
 *
 * @param update returns null for an entry that stays as it is
 */
function updateEntries (workspace: Workspace, update: (entry: GuardedTenant) => GuardedTenant | null): void {
  let isChanged = false
  function updated<Entry extends GuardedTenant> (entries: Entry[] = []): Entry[] {
    const kept: Entry[] = []
    const byName = new Map<string, Entry>()
    for (const entry of entries) {
      const place = update(entry)
      if (place === null) kept.push(entry)
      else byName.set(place.tenant, { ...entry, ...place })
    }
    isChanged ||= byName.size > 0
    return [...kept.filter(({ tenant }) => !byName.has(tenant)), ...byName.values()]
  }
  const { settings } = workspace
  const lists = { protections: updated(settings.protections), freezes: updated(settings.freezes) }
  if (isChanged) workspace.setSettings({ ...settings, ...lists })
}
