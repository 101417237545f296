import { firstClusterVersion } from '../../model/cluster-version.ts'
import { Problem } from '../../model/problem.ts'
import { readU64 } from '../../lib/binary.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { Catalog, toTenant, type TenantNode, type TenantRow } from '../rows/catalog.ts'
import type { Range, View } from '../rows/store.ts'
import { readViewHistory, type ViewHistory } from '../read/branch.ts'
import { readGaps } from '../read/catalog.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { decodeChange, type Change, type StoredChange } from '../rows/change.ts'
import {
  allKeys, changeRange, metaKeys, requestKeyName, requestRows, tenantChangeRange, tenantRange, tenantRowKey,
} from '../rows/keys.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import { isLeftover } from '../rows/leftovers.ts'
import { decodeLostRanges, decodePosition, readClusterVersion } from '../rows/meta.ts'
import { decodePackedRequest } from '../rows/outcomes.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { accessLines } from './access-lines.ts'
import { earlierStates } from './earlier-states.ts'
import { leaseLines } from './lease-lines.ts'
import { markLines } from './mark-lines.ts'
import { proposalLines } from './proposal-lines.ts'
import { encodeChangeLine, encodeLine } from './lines.ts'
import { backupVersion, type BackupEnd, type BackupHeader } from '../../formats/backup/header.ts'
import { writeMembers } from '../../formats/backup/members.ts'
import { RevisionSet } from './revision-set.ts'

export interface BackupOptions {
  /** The version of this program. */
  release: string
  /** True if this node requires authentication. */
  isSecured?: boolean
  /** Back up only this tenant and its child tenants. A name or an id. */
  tenant?: string | undefined
  /** The database of the view. Without it, a backup of one tenant reads all tenants. */
  database?: ReadableDatabase | undefined
  /** Back up only the changes after the end of an existing backup. */
  continued?: Pick<BackupEnd, 'clusterId' | 'revision'> | null
}

export interface Backup {
  revision: number
  /** Compressed bytes of one part of a backup file. */
  chunks: AsyncGenerator<Buffer>
  /** Releases the view. Must be called if `chunks` is never read. */
  discard: () => Promise<void>
}

/**
 * Backs up the database at one revision: tenants, collections, changes, idempotency keys, settings and access records.
 * See docs/internals/backup-format.md.
 *
 * The view is released when the caller has read `chunks` or stops reading. A caller that never reads `chunks` must call
 * `discard`.
 *
 * @throws Problem TENANT_NOT_FOUND, BACKUP_OTHER_CLUSTER, BACKUP_OUTDATED, REVISION_AHEAD
 */
export async function createBackup (
  view: View, { release, tenant, database, continued = null, isSecured = false }: BackupOptions
): Promise<Backup> {
  try {
    const header = await readHeader(view, release, continued?.revision ?? null)
    const branches = tenant === undefined ? null : { references: [tenant], descendants: true }
    const history = await readViewHistory(view, database, branches, header.firstRevision, true)
    const catalog = continued === null ? await history.readCatalog() : new Catalog()
    const top = tenant === undefined ? null : catalog.tenant(tenant)
    if (tenant !== undefined && top === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
    if (isSecured) header.secured = true
    if (top !== null) header.tenant = { id: String(top.id), name: top.name }
    const gaps = [...(await readGaps(view)).values()]
    if (continued !== null) assertContinues(header, gaps, continued)
    const lines = continued === null
      ? allLines(view, header, gaps, catalog, top, history.steps)
      : newLines(view, header, gaps, continued.revision)
    let isStarted = false
    const start = (): void => { isStarted = true }
    return {
      revision: header.revision,
      chunks: writeMembers(toMembers(view, header, lines, start)),
      discard: async () => { if (!isStarted) await view.release() },
    }
  } catch (error) {
    await view.release()
    throw error
  }
}

/** Checks that this database has all changes since the end of the existing backup. */
function assertContinues (
  { clusterId, revision, firstRevision }: BackupHeader, gaps: HistoryGap[], continued: Pick<BackupEnd, 'clusterId' | 'revision'>
): void {
  const since = continued.revision
  if (continued.clusterId !== clusterId) throw new Problem('BACKUP_OTHER_CLUSTER', { backup: continued.clusterId, cluster: clusterId })
  if (since > revision) throw new Problem('REVISION_AHEAD', { since, revision })
  const complete = Math.max(firstRevision, ...gaps.map(({ until }) => until + 1))
  if (since + 1 < complete) {
    throw new Problem('BACKUP_OUTDATED', { reason: `it ends at revision ${since}, but the history now starts at revision ${complete}` })
  }
}

async function readHeader (view: View, release: string, since: number | null): Promise<BackupHeader> {
  const { revision, firstRevision, timestamp, retentionTime, indexedSince, expiryClock } =
    decodePosition(await view.get('meta', metaKeys.applied))
  const settings = await view.get('meta', metaKeys.settings)
  const clusterVersion = await readClusterVersion(view)
  return {
    version: backupVersion,
    release,
    clusterId: (await view.get('meta', metaKeys.clusterId))?.toString() ?? null,
    ...(clusterVersion === firstClusterVersion ? {} : { clusterVersion }),
    since,
    revision,
    firstRevision,
    ...(since === null && indexedSince !== null ? { statesSince: indexedSince } : {}),
    timestamp: new Date(timestamp).toISOString(),
    retentionTime: new Date(retentionTime).toISOString(),
    ...(expiryClock === 0 ? {} : { expiryClock }),
    settings: settings === null ? null : JSON.parse(settings.toString()) as BackupHeader['settings'],
    lostRanges: decodeLostRanges(await view.get('meta', metaKeys.lostRanges)),
  }
}

/** The lines of a backup. Each item contains one or more complete lines, as a list of buffers. */
type Lines = AsyncGenerator<{ pieces: Buffer[], changes: number }>

/** A gzip member is complete when its lines have at least this size before compression. */
const memberBytes = 1024 * 1024

/** Combines lines into the contents of gzip members. The first line and the last line are in separate gzip members. */
async function * toMembers (
  view: View, header: BackupHeader, lines: Lines, start: () => void
): AsyncGenerator<Buffer> {
  start()
  try {
    yield encodeLine('backup', header)
    let total = 0
    let waiting: Buffer[] = []
    let bytes = 0
    for await (const { pieces, changes } of lines) {
      total += changes
      for (const piece of pieces) {
        waiting.push(piece)
        bytes += piece.length
        // Only the last piece of a line ends with a line feed.
        if (bytes < memberBytes || piece.at(-1) !== 0x0a) continue
        yield Buffer.concat(waiting, bytes)
        waiting = []
        bytes = 0
      }
    }
    if (bytes > 0) yield Buffer.concat(waiting, bytes)
    const { clusterId, revision } = header
    yield encodeLine('end', { clusterId, revision, changes: total })
  } finally {
    await view.release()
  }
}

/**
 * Returns each change once. The changes in the feeds of tenants come first, including changes that are no longer in the
 * history.
 */
async function * allLines (
  view: View, header: BackupHeader, gaps: HistoryGap[], catalog: Catalog, top: TenantNode | null,
  inverseSteps: ViewHistory['steps']
): Lines {
  const parents = (top?.path ?? []).slice(0, -1).map((id) => catalog.tenantById(id)!)
  const isIncluded = ({ scope }: Change): boolean => top === null || scope.tenants.includes(top.id) ||
    (scope.type.startsWith('tenant-') && parents.some(({ id }) => id === scope.tenants.at(-1)))
  const tenants = [...parents, ...catalog.tenants(top ?? undefined)]
  for (const tenant of tenants) {
    const trimmedRevision = top === null ? tenant.trimmedRevision : await readTrimmedRevision(view, tenant.id)
    const pieces = [encodeLine('tenant', { ...toTenant(tenant), id: String(tenant.id), trimmedRevision })]
    for (const row of parents.includes(tenant) ? [] : catalog.collections(tenant)) {
      pieces.push(encodeLine('collection', { ...row, id: String(row.id), tenant: tenant.name }))
    }
    yield { pieces, changes: 0 }
  }
  yield gapLines(gaps.filter((gap) => top === null || gap.tenants.includes(top.id)))
  const current = new RevisionSet()
  // The revision of a tenant is that of its creation or its last rename.
  const rangeOf = (tenant: TenantNode): Range => (
    parents.includes(tenant) ? tenantChangeRange(tenant.id, 0, tenant.revision + 1) : tenantRange(tenant.id))
  for (const range of top === null ? [allKeys] : tenants.map(rangeOf)) {
    for await (const rows of view.scanChunks('tenant_changes', range)) {
      const changes = rows.map(({ key, value }) => decodeChange(readU64(key, 8), value))
        .filter((change) => isIncluded(change) && !isLeftover(catalog, change))
      for (const { revision } of changes) current.add(revision)
      yield changeLines(changes, true, top)
    }
  }
  const others = top === null || header.statesSince === undefined
    ? otherChanges(view, header, current)
    : otherChangesOf(view, header, top.id, current)
  for await (const changes of others) yield changeLines(changes.filter(isIncluded), false, top)
  // All earlier states follow from a complete history.
  if (header.statesSince !== undefined && (header.firstRevision > 1 || gaps.length > 0)) {
    const idsOf = (nodes: Iterable<TenantNode>): Set<number> => new Set([...nodes].map(({ id }) => id))
    const selection = top === null ? null : { tenants: idsOf(catalog.tenants(top)), parents: idsOf(parents) }
    for await (const pieces of earlierStates(view, inverseSteps, selection, current)) yield { pieces, changes: 0 }
  }
  // A backup of one tenant has no idempotency keys, because the outcome of a write can contain data of other tenants.
  if (top === null) yield * clusterLines(view, 0)
  else yield * leaseLines(view, new Set([...catalog.tenants(top)].map(({ id }) => id)))
}

/** The catalog of a branch can have a newer value than the view. */
async function readTrimmedRevision (view: View, tenant: number): Promise<number> {
  const row = JSON.parse(String(await view.get('catalog', tenantRowKey(tenant)))) as Partial<TenantRow>
  return row.trimmedRevision ?? 0
}

/** A scan continues if the next listed change is at most this far away. */
const listedDistanceMax = 64

/** Like `otherChanges`, but skips most changes outside a tenant and its descendants. Needs the indexes. */
async function * otherChangesOf (
  view: View, header: BackupHeader, tenant: number, known: RevisionSet
): AsyncGenerator<StoredChange[]> {
  for await (const rows of view.scanChunks('history', tenantListRange(tenant, header.firstRevision, header.revision + 1))) {
    const revisions = rows.flatMap(decodeTenantList).map(({ revision }) => revision).filter((one) => !known.has(one))
    let first = 0
    for (const [at, revision] of revisions.entries()) {
      if ((revisions[at + 1] ?? Infinity) - revision <= listedDistanceMax) continue
      yield * otherChanges(view, { firstRevision: revisions[first]!, revision }, known)
      first = at + 1
    }
  }
}

/** A new scan is cheaper than reading this many changes. */
const skippedMin = 4096

/** Returns the changes of the history that are not in a set. */
async function * otherChanges (
  view: View, { firstRevision, revision }: Pick<BackupHeader, 'firstRevision' | 'revision'>, known: RevisionSet
): AsyncGenerator<StoredChange[]> {
  for (let next = known.firstMissing(firstRevision); next <= revision;) {
    const range = changeRange(next, revision + 1)
    next = Infinity
    for await (const rows of view.scanChunks('changes', range)) {
      yield rows.filter(({ key }) => !known.has(readU64(key, 0)))
        .map(({ key, value }) => decodeChange(readU64(key, 0), value))
      const last = readU64(rows.at(-1)!.key, 0)
      const missing = known.firstMissing(last + 1)
      if (missing - last < skippedMin) continue
      next = missing
      break
    }
  }
}

function changeLines (
  changes: StoredChange[], isCurrent: boolean, top: TenantNode | null
): { pieces: Buffer[], changes: number } {
  const pieces: Buffer[] = []
  for (const change of changes) {
    const text = top === null ? change.storedText : change.text
    pieces.push(...encodeChangeLine({ scope: change.scope, text }, isCurrent))
  }
  return { pieces, changes: changes.length }
}

async function * newLines (view: View, { revision }: BackupHeader, gaps: HistoryGap[], since: number): Lines {
  yield gapLines(gaps)
  for await (const rows of view.scanChunks('changes', changeRange(since + 1, revision + 1))) {
    yield changeLines(rows.map(({ key, value }) => decodeChange(readU64(key, 0), value)), false, null)
  }
  yield * clusterLines(view, since)
}

/** Returns the lines that belong to no tenant. */
async function * clusterLines (view: View, since: number): Lines {
  yield * requestLines(view, since)
  yield * leaseLines(view, null)
  yield * proposalLines(view, since)
  yield * markLines(view, since)
  for await (const pieces of accessLines(view, since)) yield { pieces, changes: 0 }
}

function gapLines (gaps: HistoryGap[]): { pieces: Buffer[], changes: number } {
  return { pieces: gaps.map((gap) => encodeLine('gap', gap)), changes: 0 }
}

/** @param since omits requests that were certainly executed before this revision */
async function * requestLines (view: View, since: number): Lines {
  const slices = new Slices()
  for await (const rows of view.scanChunks('requests', requestRows)) {
    const pieces: Buffer[] = []
    for (const { key, value } of rows) {
      // One row can contain the outcomes of a thousand bulk lines.
      if (slices.isOver) await slices.next()
      const { expiresAt, fingerprint, outcome } = decodePackedRequest(value)
      if (outcome.revision < since) continue
      pieces.push(encodeLine('request', { key: requestKeyName(key), expiresAt, fingerprint: fingerprint.toString('hex'), outcome }))
    }
    yield { pieces, changes: 0 }
  }
}
