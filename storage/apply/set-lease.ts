import { encodeLease, leaseRowKey, type Lease } from '../rows/leases.ts'
import type { Staging } from './staging.ts'

/**
 * Stores a lease in its row and in memory.
 *
 * @param lease undefined deletes the lease
 */
export function setLease (staging: Staging, id: string, lease: Lease | undefined): void {
  const { byId } = staging.leases
  const set = (to: Lease | undefined): unknown => to === undefined ? byId.delete(id) : byId.set(id, to)
  const before = byId.get(id)
  set(lease)
  staging.onRollback(() => set(before))
  staging.expiryNews.leases.push(id)
  if (lease === undefined) staging.delete('catalog', leaseRowKey(id))
  else staging.put('catalog', leaseRowKey(id), encodeLease(lease))
}
