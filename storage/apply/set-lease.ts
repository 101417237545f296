import { encodeLease, leaseRowKey, type Lease } from '../rows/leases.ts'
import type { Staging } from './workspace.ts'

/**
 * Stores a lease in its row and in memory.
 *
 * @param lease undefined deletes the lease
 */
export function setLease (staging: Staging, id: string, lease: Lease | undefined): void {
  const { leases } = staging
  const before = leases.byId.get(id)
  leases.set(id, lease)
  staging.onRollback(() => leases.set(id, before))
  staging.expiryNews.leases.push(id)
  if (lease === undefined) staging.delete('catalog', leaseRowKey(id))
  else staging.put('catalog', leaseRowKey(id), encodeLease(lease))
}
