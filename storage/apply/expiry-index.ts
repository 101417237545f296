import { leasedKeysMax, leaseKeysMax } from '../../model/expiry.ts'
import { Problem } from '../../model/problem.ts'
import { hasRoom } from '../../model/fairness.ts'
import type { Authored, Expiry, KeyIds, Operation } from '../../model/types.ts'
import { collectionNames } from '../rows/catalog.ts'
import { expiryIndexKey, previousOf } from '../rows/expiry.ts'
import { isUsableBy, ownerOf } from '../rows/leases.ts'
import { setLease } from './set-lease.ts'
import type { Workspace } from './workspace.ts'

const emptyValue = Buffer.alloc(0)

/**
 * Returns the expiry that a put gives to its key, or undefined for a permanent key.
 *
 * @throws Problem LEASE_NOT_FOUND, LEASE_LIMIT_REACHED
 */
export function expiryAfter (
  workspace: Workspace, put: Operation, ids: KeyIds, caller: Authored
): Expiry | undefined {
  const { position, leases, clusterVersion } = workspace
  const { ttlSeconds, lease, keepsExpiry, restoredExpiry } = put
  if (restoredExpiry !== undefined) return restoredExpiry
  if (keepsExpiry === true) return keptExpiry(workspace, ids)
  if (ttlSeconds !== undefined) {
    const ttlMs = ttlSeconds * 1000
    const expiry = { ttlSeconds, expiresAt: position.timestamp + ttlMs, deadline: position.expiryClock + ttlMs }
    const previousJson = put.keepPrevious === true ? permanentValue(workspace, ids) : undefined
    return previousJson === undefined ? expiry : { ...expiry, previousJson }
  }
  if (lease === undefined) return undefined
  const found = leases.byId.get(lease)
  if (found === undefined || !isUsableBy(found, caller, workspace.access)) throw new Problem('LEASE_NOT_FOUND', { lease })
  const before = workspace.keyState(ids)
  const previous = before.expiry !== undefined && 'lease' in before.expiry ? before.expiry.lease : null
  if (previous !== lease && found.rollout === undefined && leases.keyCountOf(lease) >= leaseKeysMax) {
    throw new Problem('LEASE_LIMIT_REACHED', { kind: 'keys in one lease', limit: leaseKeysMax })
  }
  const use = leases.keyCountByOwner.useOf(ownerOf(found))
  const fits = clusterVersion >= 3 ? hasRoom(leasedKeysMax, use) : use.total < leasedKeysMax
  if (previous === null && !fits) {
    throw new Problem('LEASE_LIMIT_REACHED', { kind: 'keys in all leases', limit: leasedKeysMax })
  }
  return { lease }
}

/** A patched override no longer belongs to its rollout, whose abort must not delete the value of another caller. */
function keptExpiry (workspace: Workspace, ids: KeyIds): Expiry | undefined {
  const { expiry } = workspace.keyState(ids)
  const lease = expiry !== undefined && 'lease' in expiry ? workspace.leases.byId.get(expiry.lease) : undefined
  return lease?.rollout === undefined ? expiry : undefined
}

/** Returns the value of a permanent key, or the value that a temporary key has kept, as JSON text. */
function permanentValue (workspace: Workspace, ids: KeyIds): string | undefined {
  const { dataBytes, expiry } = workspace.keyState(ids)
  if (expiry !== undefined) return previousOf(expiry)
  return dataBytes === 0 ? undefined : workspace.keyData(ids).toString()
}

/** Lists a key under its deadline or its lease. */
export function addToIndex (workspace: Workspace, ids: KeyIds, expiry: Expiry): void {
  const { leases, expiryNews } = workspace
  workspace.put('catalog', expiryIndexKey(expiry, ids), emptyValue)
  if ('lease' in expiry) {
    // The name can be a slice that keeps a whole request in memory.
    const key = Buffer.from(ids.key).toString()
    leases.attach({ lease: expiry.lease, tenant: ids.tenant, collection: ids.collection, key })
    workspace.onRollback(() => leases.detach(ids))
    if (workspace.clusterVersion >= 3) recordLock(workspace, ids, expiry.lease)
  } else {
    expiryNews.deadline = Math.min(expiryNews.deadline, expiry.deadline)
  }
}

/**
 * Stores the first lock that a lease asks for. The lease then keeps its place in the queue, whatever happens to the
 * key or to the name of the tenant (docs/decisions/0119). Call this before the put gets its revision.
 */
function recordLock (workspace: Workspace, ids: KeyIds, id: string): void {
  const suffix = `/${id}`
  const lease = workspace.leases.byId.get(id)
  // A restore replays the keys before it writes the leases.
  if (lease === undefined) return
  if (lease.lock !== undefined || !ids.key.endsWith(suffix)) return
  const { tenant, collection } = collectionNames(workspace.catalog)(ids)!
  const lock = {
    tenant,
    tenantId: ids.tenant,
    collection,
    name: ids.key.slice(0, -suffix.length),
    token: workspace.position.revision + 1,
  }
  // The names can be slices that keep a whole request in memory.
  setLease(workspace, id, { ...lease, lock: structuredClone(lock) })
}

export function removeFromIndex (workspace: Workspace, ids: KeyIds, expiry: Expiry): void {
  workspace.delete('catalog', expiryIndexKey(expiry, ids))
  if (!('lease' in expiry)) return
  const leased = workspace.leases.detach(ids)
  workspace.onRollback(() => workspace.leases.attach(leased))
}
