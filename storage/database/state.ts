import { firstClusterVersion } from '../../model/cluster-version.ts'
import type { Settings } from '../../model/types.ts'
import { defaultSettings, type ClusterState } from '../apply/cluster.ts'
import type { NodeRecord } from '../apply/nodes.ts'
import { recoverValues } from '../engine/pending-values.ts'
import { readAccessRecords, readAuditIndex } from '../read/access.ts'
import { readCatalog, readGaps } from '../read/catalog.ts'
import { readLeases } from '../read/expiry.ts'
import { readChanges } from '../read/history.ts'
import { readMarks } from '../read/marks.ts'
import { readProposals } from '../read/proposals.ts'
import { computeUsage, readUsage } from '../read/usage.ts'
import { firstKnownWriteEnd } from '../read/write-bounds.ts'
import { AccessRecords } from '../rows/access-records.ts'
import { AuditIndex } from '../rows/audit-index.ts'
import { Catalog } from '../rows/catalog.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import { metaKeys, nodeRows } from '../rows/keys.ts'
import { Leases } from '../rows/leases.ts'
import {
  decodeConfiguration, decodeLostRanges, decodePosition, initialPosition, readClusterVersion, type Position,
} from '../rows/meta.ts'
import { chunksUntil, OutcomeChunks } from '../rows/outcomes.ts'
import { Marks } from '../rows/marks.ts'
import { Proposals } from '../rows/proposals.ts'
import { firstRow, type Store, type View } from '../rows/store.ts'
import { firstListed, TenantLists } from '../rows/tenant-lists.ts'
import { InverseIndex } from '../rows/inverse-index.ts'
import { UsageCounters } from '../rows/usage-counters.ts'
import { takeCatalogCache } from './catalog-cache.ts'

/** The part of the database that is kept in memory. */
export interface DatabaseState {
  /** Two copies of the catalog: the first for readers, the second for commands in progress. */
  catalogs: [Catalog, Catalog]
  position: Position
  outcomes: OutcomeChunks
  tenantLists: TenantLists
  usage: UsageCounters
  inverseIndex: InverseIndex
  /** By tenant id. */
  gaps: Map<number, HistoryGap>
  leases: Leases
  proposals: Proposals
  marks: Marks
  cluster: ClusterState
  /** True if a restore was interrupted. In this case, the rows are incomplete and are not loaded. */
  isIncomplete: boolean
}

/**
 * Reads the state. Computes the usage counters first if an earlier release wrote the rows.
 *
 * @param onProgress called every few seconds while the usage is computed, with the number of rows read so far
 * @param cachePath the file from `writeCatalogCache`, which need not exist
 */
export async function readState (
  store: Store, onProgress: (rows: number) => void, cachePath?: string
): Promise<DatabaseState> {
  if (await store.get('meta', metaKeys.incomplete) !== null) return incompleteState()
  const clusterId = (await store.get('meta', metaKeys.clusterId))?.toString() ?? null
  const configuration = await store.get('meta', metaKeys.configuration)
  const position = decodePosition(await store.get('meta', metaKeys.applied))
  const cached = cachePath === undefined ? null : await takeCatalogCache(cachePath, { clusterId, position })
  const catalog = cached?.catalog ?? await readCatalog(store)
  await recoverValues(store, catalog)
  const usage = cached?.usage ?? new UsageCounters(
    await (position.hasUsage ? readUsage(store) : computeUsage(store, catalog, position, onProgress)))
  return {
    catalogs: [catalog, catalog.copy()],
    position: { ...position, hasUsage: true, indexedSince: await readOldestState(store, position) },
    usage,
    inverseIndex: cached?.inverseIndex ?? InverseIndex.after(position.revision),
    gaps: await readGapsWithWriteEnds(store, position),
    leases: await readLeases(store),
    proposals: await readProposals(store),
    marks: await readMarks(store),
    outcomes: new OutcomeChunks(await firstRow(store, 'requests', chunksUntil(position.index), { reverse: true })),
    tenantLists: new TenantLists(await readChanges(store, firstListed(position.revision), position.revision)),
    cluster: {
      clusterId,
      version: await readClusterVersion(store),
      lostRanges: decodeLostRanges(await store.get('meta', metaKeys.lostRanges)),
      settings: decodeSettings(await store.get('meta', metaKeys.settings)),
      configuration: configuration === null ? null : decodeConfiguration(configuration),
      nodes: await readNodes(store),
      access: await readAccessRecords(store),
      audit: await readAuditIndex(store),
    },
    isIncomplete: false,
  }
}

/**
 * Returns the empty state of a database whose restore was interrupted.
 *
 * @param access the previous records. Without them, authentication would be off.
 */
export function incompleteState (access = new AccessRecords()): DatabaseState {
  return {
    catalogs: [new Catalog(), new Catalog()],
    position: { ...initialPosition },
    outcomes: new OutcomeChunks(null),
    tenantLists: new TenantLists([]),
    usage: new UsageCounters([]),
    inverseIndex: InverseIndex.after(0),
    gaps: new Map(),
    leases: new Leases(),
    proposals: new Proposals(),
    marks: new Marks(),
    cluster: {
      clusterId: null,
      version: firstClusterVersion,
      lostRanges: [],
      settings: defaultSettings,
      configuration: null,
      nodes: new Map(),
      access,
      audit: new AuditIndex(),
    },
    isIncomplete: true,
  }
}

/** Release 0.2.0 trims the history without advancing `indexedSince`, also inside a write (docs/decisions/0063). */
async function readOldestState (store: Store, position: Position): Promise<number | null> {
  const { indexedSince, firstRevision, revision } = position
  const trimmed = firstRevision - 1
  if (indexedSince === null || indexedSince >= trimmed) return indexedSince
  return await firstKnownWriteEnd(store, trimmed, revision)
}

async function readGapsWithWriteEnds (store: Store, { revision }: Position): Promise<Map<number, HistoryGap>> {
  const gaps = await readGaps(store)
  for (const gap of gaps.values()) gap.writeEnd ??= await firstKnownWriteEnd(store, gap.until, revision)
  return gaps
}

async function readNodes (store: Pick<View, 'scan'>): Promise<Map<string, NodeRecord>> {
  const nodes = new Map<string, NodeRecord>()
  for await (const { value } of store.scan('catalog', nodeRows)) {
    const node = JSON.parse(value.toString()) as NodeRecord
    nodes.set(node.id, node)
  }
  return nodes
}

function decodeSettings (row: Buffer | null): Settings {
  const stored = row === null ? {} : JSON.parse(row.toString()) as Partial<Settings>
  return { ...defaultSettings, ...stored }
}
