import { readU64 } from '../../lib/binary.ts'
import { rowOf } from '../rows/catalog.ts'
import { requestOf } from '../engine/row-cache.ts'
import type { Range } from '../rows/store.ts'
import { decodeChange, lastOfWrite, type Change, type Scope } from '../rows/change.ts'
import { encodeGap, type HistoryGap } from '../rows/history-gap.ts'
import {
  allVersions, catalogRevisionRange, changeKey, changeRange, expiredRange, expiryRequestKey, gapKey, isInRange,
  renameTag, requestKey, tagKey, tenantChangeKey, tenantListKey, valueKey, versionKey,
} from '../rows/keys.ts'
import { expiredChunks, chunkHeadBytes, closedChunks } from '../rows/outcomes.ts'
import { firstListed } from '../rows/tenant-lists.ts'
import { noUsage } from '../rows/usage.ts'
import { valueRevision } from '../rows/value.ts'
import { encodeTrimmedVersion, versionKeyOf } from '../rows/versions.ts'
import type { RangeRow, Workspace } from './workspace.ts'

/** Maximum number of rows that one command removes. Limits the size of a batch. */
const rowsMax = 1000

/** Approximate maximum size of the changes that one command removes. */
const bytesMax = 8 * 1024 * 1024

/** Removes expired idempotency keys and outcomes. */
export function forget (workspace: Workspace): void {
  const { timestamp, retentionTime } = workspace.position
  const expiries = workspace.range('requests', expiredRange(retentionTime), 0, { limit: rowsMax })
  const chunks = workspace.range('requests', closedChunks(workspace.lastOutcomes), chunkHeadBytes, { limit: rowsMax })
  // After the reads, the command can no longer fail. It therefore does not need the previous rows for a rollback.
  for (const { key } of expiries) {
    workspace.delete('requests', key)
    const name = expiryRequestKey(key)
    workspace.putCached(requestOf(name), null, requestKey(name), null)
  }
  const expired = expiredChunks(chunks, timestamp)
  if (expired !== null) workspace.deleteRange('requests', expired)
}

/** Removes old changes and their tags from the history, and obsolete changes from the feeds of tenants. */
export function trim (workspace: Workspace, wanted: number): void {
  const { position } = workspace
  const end = Math.min(wanted, position.revision + 1)
  if (end <= position.firstRevision) return
  const rows = workspace.range('changes', changeRange(position.firstRevision, end), Infinity, { limit: rowsMax, bytesMax })
  const isComplete = rows.length < rowsMax && rows.reduce((bytes, { value }) => bytes + value.length, 0) < bytesMax
  const firstRevision = isComplete ? end : readU64(rows.at(-1)!.key, 0) + 1
  removeChanges(workspace, rows)
  workspace.deleteRange('changes', changeRange(position.firstRevision, firstRevision))
  workspace.deleteRange('history', catalogRevisionRange(position.firstRevision, firstRevision))
  position.firstRevision = firstRevision
  const obsolete = [...workspace.gaps].filter(([, { until }]) => until < firstRevision).map(([tenant]) => tenant)
  if (position.indexedSince !== null) {
    // The last change before the new start can be in `rows`, or in a gap.
    const lastRemoved = rows.slice(-1).map(({ key, value }) => lastOfWrite(decodeChange(readU64(key, 0), value)))
    const ends = [...lastRemoved, ...obsolete.map((tenant) => workspace.gaps.get(tenant)!.writeEnd ?? 0)]
    position.indexedSince = ends.reduce((a, b) => Math.max(a, b), Math.max(position.indexedSince, firstRevision - 1))
  }
  // The checksum depends on the order of the deletions, and a restart changes the order of the map.
  for (const tenant of obsolete.sort((a, b) => a - b)) {
    workspace.delete('catalog', gapKey(tenant))
    workspace.gaps.delete(tenant)
  }
}

/** Removes individual changes from the history, and records the gaps for readers. */
export function trimTenants (workspace: Workspace, revisions: number[]): void {
  const keys = revisions.map(changeKey)
  const rows = workspace.rows('changes', keys)
    .flatMap((value, at) => value === null ? [] : [{ key: keys[at]!, value, valueBytes: value.length }])
    .filter(({ value }) => decodeChange(0, value).scope.tenants.length > 0)
  const changes = rows.map(({ key, value }) => decodeChange(readU64(key, 0), value))
  const storesWrites = workspace.clusterVersion >= 3
  const splits = storesWrites ? splitWrites(workspace, changes) : new Map<number, number>()
  removeChanges(workspace, rows)
  for (const { key } of rows) workspace.delete('changes', key)
  const lastOfTenants = new Map(changes.map((change) => [change.scope.tenants.at(-1)!, change]))
  for (const [tenant, change] of lastOfTenants) {
    const old = workspace.gaps.get(tenant)
    const gap: HistoryGap = { tenants: change.scope.tenants, until: Math.max(change.revision, old?.until ?? 0) }
    const writeEnd = lastOfWrite(change)
    // The row must not depend on `old.writeEnd`, which can be the estimate of this node.
    if (storesWrites && gap.until === change.revision) gap.writeEnd = writeEnd
    if (storesWrites) gap.splitAt = Math.max(splits.get(tenant) ?? 0, old?.splitAt ?? old?.until ?? 0)
    workspace.put('catalog', gapKey(tenant), encodeGap(gap))
    workspace.gaps.set(tenant, { ...gap, writeEnd: gap.until === change.revision ? writeEnd : old!.writeEnd! })
  }
}

/** Returns, by tenant id, the newest of the changes whose write continues with a remaining change of another tenant. */
function splitWrites (workspace: Workspace, changes: Change[]): Map<number, number> {
  const removed = new Set(changes.map(({ revision }) => revision))
  const continued = changes.filter((one) => !removed.has(one.revision + 1) && lastOfWrite(one) > one.revision)
  const successors = workspace.rows('changes', continued.map(({ revision }) => changeKey(revision + 1)))
  const splits = new Map<number, number>()
  for (const [at, { revision, scope }] of continued.entries()) {
    const tenant = scope.tenants.at(-1)!
    const successor = successors[at] ?? null
    const staysInTenant = successor !== null && decodeChange(0, successor).scope.tenants.at(-1) === tenant
    if (!staysInTenant) splits.set(tenant, Math.max(revision, splits.get(tenant) ?? 0))
  }
  return splits
}

/** Removes all data about the given changes except their rows in the history. The caller removes the rows. */
function removeChanges (workspace: Workspace, rows: RangeRow[]): void {
  const changes = rows.map(({ key, value }) => decodeChange(readU64(key, 0), value))
  removeObsolete(workspace, changes)
  removeFromTenantLists(workspace, changes)
  removeVersions(workspace, rows)
  for (const { key, value, valueBytes } of rows) {
    const { revision, scope } = decodeChange(readU64(key, 0), value)
    workspace.usage.add(scope.tenants, scope.collection, { ...noUsage, historyChanges: -1, historyBytes: -valueBytes })
    for (const tag of scope.tags) workspace.delete('tags', tagKey(tag, revision))
    if (scope.type === 'tenant-rename') workspace.delete('tags', tagKey(renameTag, revision))
  }
}

function removeFromTenantLists (workspace: Workspace, changes: Change[]): void {
  const lists = new Map<string, Buffer>()
  for (const { revision, scope: { tenants } } of changes) {
    for (const tenant of tenants) {
      const key = tenantListKey(tenant, firstListed(revision))
      lists.set(key.toString('latin1'), key)
    }
  }
  const keys = [...lists.values()]
  // The rows are missing while the indexes are built after an upgrade.
  const found = workspace.rows('history', keys).flatMap((value, at) => value === null ? [] : [{ key: keys[at]!, value }])
  workspace.tenantLists.remove(new Set(changes.map(({ revision }) => revision)), found)
}

/**
 * Removes the versions that the given changes have created. The last removed value of each key becomes the version with
 * revision 0, because the key can still have this value at the revision where the history now begins.
 */
function removeVersions (workspace: Workspace, rows: RangeRow[]): void {
  const trimmed = new Map<string, { key: Buffer, value: Buffer | null }>()
  const removeRange = (range: Range): void => {
    workspace.deleteRange('history', range)
    for (const [name, { key }] of trimmed) if (isInRange(key, range)) trimmed.delete(name)
  }
  for (const { key: row, value } of rows) {
    const { revision, scope } = decodeChange(readU64(row, 0), value)
    const version = versionKeyOf(scope, revision)
    if (version !== null) workspace.delete('history', version)
    const { type, tenants, collection, key } = scope
    const tenant = tenants.at(-1) ?? 0
    if (key !== null) {
      const first = versionKey(tenant, collection, key, 0)
      trimmed.set(first.toString('latin1'), { key: first, value: type === 'put' ? encodeTrimmedVersion(revision, value) : null })
    }
    if (type === 'collection-delete') removeRange(allVersions(tenant, collection))
    if (type === 'tenant-delete') removeRange(allVersions(tenant))
  }
  for (const { key, value } of trimmed.values()) {
    if (value === null) workspace.delete('history', key)
    else workspace.put('history', key, value)
  }
}

/**
 * Removes deletions and events from the feeds of tenants, and the tombstones of deleted keys. A reader that starts at
 * the beginning does not need these changes. A reader that continues from a revision before `trimmedRevision` could
 * miss a removed change.
 */
function removeObsolete (workspace: Workspace, changes: Change[]): void {
  const obsolete = changes.filter(({ scope }) => (
    isObsolete(scope) && workspace.catalog.tenantById(scope.tenants.at(-1)!) !== null))
  const deletions = obsolete.filter(({ scope }) => scope.type === 'delete')
  const keys = deletions.map(({ scope: { tenants, collection, key } }) => (
    { tenant: tenants.at(-1)!, collection, key: key! }))
  workspace.allCached(keys).forEach((row, at) => {
    // Keep the row if the key was written or deleted again after this deletion.
    if (row === null || valueRevision(row) !== deletions[at]!.revision) return
    const { tenant, collection, key } = keys[at]!
    workspace.putCached(keys[at]!, row, valueKey(tenant, collection, key), null)
  })
  const newest = new Map<number, number>()
  for (const { revision, scope } of obsolete) {
    const tenant = scope.tenants.at(-1)!
    workspace.delete('tenant_changes', tenantChangeKey(tenant, revision))
    newest.set(tenant, revision)
  }
  for (const [id, revision] of newest) {
    const row = rowOf(workspace.catalog.tenantById(id)!)
    workspace.setTenant({ ...row, trimmedRevision: Math.max(row.trimmedRevision, revision) })
  }
}

function isObsolete ({ type, tenants, key }: Scope): boolean {
  const isEvent = (type === 'put' && key === null) || type === 'collection-update'
  return tenants.length > 0 && (type === 'delete' || type === 'collection-delete' || isEvent)
}
