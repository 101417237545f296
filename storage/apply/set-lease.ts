import { encodeLease, leaseRowKey, type Lease } from '../rows/leases.ts'
import type { Workspace } from './workspace.ts'

/**
 * Stores a lease in its row and in memory.
 *
 * @param lease undefined deletes the lease
 */
export function setLease (workspace: Workspace, id: string, lease: Lease | undefined): void {
  const { leases } = workspace
  const before = leases.byId.get(id)
  leases.set(id, lease)
  workspace.onRollback(() => leases.set(id, before))
  workspace.expiryNews.leases.push(id)
  if (lease === undefined) workspace.delete('catalog', leaseRowKey(id))
  else workspace.put('catalog', leaseRowKey(id), encodeLease(lease))
}
