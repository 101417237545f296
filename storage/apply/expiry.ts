import { leasesMax } from '../../model/expiry.ts'
import { timestampText } from '../../model/json/raw-json.ts'
import { Problem } from '../../model/problem.ts'
import { hasRoom } from '../../model/fairness.ts'
import type {
  Authored, ExpiringKey, ExpiryCommand, KeyIds, LeaseGrant, LeaseGrantCommand, LeaseRevokeCommand, Operation,
  OperationResult,
} from '../../model/types.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import { collectionNames } from '../rows/catalog.ts'
import { expiryIndexKey } from '../rows/expiry.ts'
import { metaKeys } from '../rows/keys.ts'
import { ownerOf, type Lease, type Leases } from '../rows/leases.ts'
import { setLease } from './set-lease.ts'
import type { Workspace } from './workspace.ts'
import { Writer } from './write.ts'

export type LeaseOrExpiryCommand = ExpiryCommand | LeaseGrantCommand | LeaseRevokeCommand

/**
 * Returns the deletions if the command revokes a lease.
 *
 * @throws Problem LEASE_NOT_FOUND, LEASE_LIMIT_REACHED, NO_LEADER
 * @throws MissingRows if rows must be loaded first
 */
export function executeExpiry (
  workspace: Workspace, access: AccessRecords, command: LeaseOrExpiryCommand
): OperationResult[] {
  const { leases, position } = workspace
  if (command.kind === 'lease-revoke') {
    if (!leases.byId.has(command.id)) throw new Problem('LEASE_NOT_FOUND', { lease: command.id })
    return endLeases(workspace, [command.id], {}, command)
  }
  if (command.kind === 'lease-grant') {
    grantLease(workspace, access, command.lease)
    return []
  }
  // A later leader may have renewed the leases, and has its own expiry clock.
  if (command.term !== position.term) throw new Problem('NO_LEADER', { reason: 'the leader has changed' })
  for (const id of command.renewed) {
    const lease = leases.byId.get(id)
    if (lease !== undefined) setLease(workspace, id, { ...lease, term: position.term })
  }
  endLeases(workspace, command.ended.filter((id) => leases.byId.has(id)), { expired: true })
  expireKeys(workspace, command.keys)
  // A rollback does not restore the results of these steps, so they come last.
  position.expiryClock = Math.max(position.expiryClock, command.clock)
  recordTermStart(workspace)
  return []
}

/** Returns the keys that a command reads. */
export function neededKeys (leases: Leases, command: ExpiryCommand | LeaseRevokeCommand): KeyIds[] {
  if (command.kind === 'lease-revoke') return leases.keysOf(command.id)
  return [...command.keys, ...command.ended.flatMap((id) => leases.keysOf(id))]
}

function grantLease (workspace: Workspace, access: AccessRecords, grant: LeaseGrant): void {
  const { leases, position } = workspace
  const lease: Lease = { ...grant, term: position.term }
  const hasShares = workspace.clusterVersion >= 3
  const root = hasShares && grant.holder !== undefined ? access.rootOf(grant.holder) : undefined
  if (root !== undefined && root !== grant.holder) lease.root = root
  const use = leases.countByOwner.useOf(ownerOf(lease))
  const fits = hasShares ? hasRoom(leasesMax, use) : use.total < leasesMax
  if (!fits) throw new Problem('LEASE_LIMIT_REACHED', { kind: 'leases', limit: leasesMax })
  if (leases.byId.has(grant.id)) return
  setLease(workspace, lease.id, lease)
}

/** Deletes keys, or puts their previous values back. Each change is a write of its own. */
function expireKeys (workspace: Workspace, keys: readonly ExpiringKey[]): void {
  const writer = new Writer(workspace, timestampText(workspace.position.timestamp), {}, 0)
  const namesOf = collectionNames(workspace.catalog)
  for (const due of keys) {
    const names = namesOf(due)
    if (names === null) {
      workspace.delete('catalog', expiryIndexKey(due, due))
      continue
    }
    const { expiry } = workspace.keyState(due)
    // The key may have been written or deleted since the leader has read its deadline.
    const isDue = expiry !== undefined && 'deadline' in expiry && expiry.deadline === due.deadline
    if (!isDue) continue
    const end: Operation = { type: 'delete', tenant: names.tenant, collection: names.collection, key: due.key, expired: true }
    const { previousJson } = expiry
    writer.execute(previousJson === undefined ? end : { ...end, type: 'put', data: Buffer.from(previousJson) })
  }
}

/** Deletes leases. The keys of each lease are deleted in one write. */
function endLeases (workspace: Workspace, ended: string[], notes: Pick<Operation, 'expired'>, caller: Authored = {}): OperationResult[] {
  const { catalog, leases, position } = workspace
  const namesOf = collectionNames(catalog)
  return ended.flatMap((lease) => {
    const keys = leases.keysOf(lease)
    const writer = new Writer(workspace, timestampText(position.timestamp), caller, position.revision + keys.length)
    for (const ids of keys) writer.execute({ type: 'delete', ...namesOf(ids)!, key: ids.key, lease, ...notes })
    setLease(workspace, lease, undefined)
    return writer.written
  })
}

/** A lease that is no longer renewed keeps its start through all later elections, so it ends (docs/decisions/0115). */
function recordTermStart (workspace: Workspace): void {
  const { leases, position: { term, expiryClock: clock } } = workspace
  if (leases.termStarts.at(-1)?.term === term) return
  const needed = new Set<unknown>()
  for (const lease of leases.byId.values()) needed.add(leases.startAfter(lease.term))
  leases.termStarts = [...leases.termStarts.filter((start) => needed.has(start)), { term, clock }]
  workspace.put('meta', metaKeys.termStarts, Buffer.from(JSON.stringify(leases.termStarts)))
}
