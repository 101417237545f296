import { Slices } from '../../lib/pacing/slices.ts'
import type { Database } from '../../storage/database/database.ts'
import type { Lease } from '../../storage/rows/leases.ts'
import type { Permissions } from '../auth/callers/permissions.ts'

/** Calls `onOrphan` for each lease that must end because its token (docs/decisions/0106) or its rollout is gone. */
export async function findOrphans (
  database: Pick<Database, 'leases' | 'proposals'>, permissions: Permissions, onOrphan: (id: string) => void
): Promise<void> {
  const slices = new Slices()
  for (const lease of database.leases.byId.values()) {
    if (slices.isOver) await slices.next()
    // The backup of one tenant has the overrides, but not their rollout.
    const lacksRollout = lease.rollout !== undefined && !database.proposals.active.has(lease.rollout)
    if (lacksRollout || isOrphan(lease, permissions)) onOrphan(lease.id)
  }
}

function isOrphan ({ holder, tokenId, lock }: Lease, permissions: Permissions): boolean {
  if (tokenId === undefined) return false
  if (permissions.records.tokenOf(holder!, tokenId) === undefined) return true
  // The holder of a lock works until the time of its lease has passed. Only a revocation may break this promise.
  return lock === undefined && permissions.writerProblem(holder!, tokenId) !== null
}
