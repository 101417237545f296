import { neededRequests, neededRows } from '../apply/command.ts'
import { commandsOf, executeDryRun, executeReach, executeEntries, lastTrimmed, splitRuns, type CommittedEntry } from '../apply/entries.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import type { Catalog } from '../rows/catalog.ts'
import type { StoredChange } from '../rows/change.ts'
import { Cluster } from '../apply/cluster.ts'
import { advanceClocks, type AppliedConfiguration, checkFormat, encodePosition, type Position } from '../rows/meta.ts'
import { checksumText } from '../../lib/crc32c.ts'
import { writeCatalogCache } from './catalog-cache.ts'
import { WriteBehind } from './write-behind.ts'
import { readState, incompleteState, type DatabaseState } from './state.ts'
import { GatedStore } from '../engine/gated-store.ts'
import { buildHistoryIndex } from './history-indexing.ts'
import { removeLeftovers } from './leftover-removal.ts'
import { changeRange, metaKeys } from '../rows/keys.ts'
import type { NodeRecord } from '../apply/nodes.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import type { Leases } from '../rows/leases.ts'
import type { OutcomeChunks } from '../rows/outcomes.ts'
import type { Marks } from '../rows/marks.ts'
import type { Proposals } from '../rows/proposals.ts'
import type { TenantLists } from '../rows/tenant-lists.ts'
import { noReach, type GuardReach } from '../../model/protection.ts'
import { Guards } from '../rows/guards.ts'
import { Problem } from '../../model/problem.ts'
import { CatalogWatch } from '../read/catalog-watch.ts'
import { RowCache } from '../engine/row-cache.ts'
import { Workspace, type ExpiryNews } from '../apply/workspace.ts'
import { PendingValues } from '../engine/pending-values.ts'
import { RowOperations, type Store } from '../rows/store.ts'
import type { Outcome, Settings, SingleCommand, WriteCommand, WriteDraft } from '../../model/types.ts'
import { InverseIndex } from '../rows/inverse-index.ts'
import type { UsageCounters } from '../rows/usage-counters.ts'

export type { AppliedConfiguration } from '../rows/meta.ts'
export type { CommittedEntry } from '../apply/entries.ts'
export type { ExpiryNews } from '../apply/workspace.ts'
export type { NodeRecord } from '../apply/nodes.ts'

const cacheBytesDefault = 32 * 1024 * 1024

/** Prefetching pauses after this many changes without a cache miss. */
const prefetchChanges = 10_000

export interface DatabaseOptions {
  cacheBytes?: number
  /** The file from `writeCatalogCache`. It need not exist, and is deleted. */
  catalogCache?: string
  /** Maximum number of pending values. The default is 0: each batch stores its values. */
  pendingValuesMax?: number
  /**
   * Called every few seconds with the number of rows read so far, while the usage is computed for data from an earlier
   * release.
   */
  onUsageProgress?: (rows: number) => void
}

/** Replaces all rows of a store. After a crash, the store must have the old rows, the new rows, or be incomplete. */
type Replace = (store: Store) => Promise<void>

/** Reason in the problem NOT_READY while a restore is running, or after it was interrupted. */
const notReadyReason = 'a snapshot is being installed'

/**
 * The replicated state machine: applies committed commands in log order. It is deterministic. Timestamps, ids and
 * random values are part of the commands, so nodes that applied the same log hold the same bytes, apart from
 * the rows that `removeLeftovers` has yet to remove.
 *
 * Readers see every applied command through `revision`, `catalog` and `store`, even before the store has written it.
 * Commands execute on a second catalog, which can be ahead of `catalog` within a batch.
 */
export class Database {
  /** Tenants and collections as of `revision`. A restore replaces this object. */
  catalog!: Catalog
  readonly catalogWatch = new CatalogWatch()
  /** Number and size of keys and changes. Can be ahead of `catalog`: see `betweenBatches`. A restore replaces it. */
  usage!: UsageCounters
  /** A restore replaces this object. */
  inverseIndex!: InverseIndex
  /** Gaps in the history of each tenant, by tenant id. A restore replaces this object. */
  gaps!: Map<number, HistoryGap>
  /** A restore replaces this object. */
  leases!: Leases
  /** Can be ahead of `catalog`: see `betweenBatches`. A restore replaces this object. */
  proposals!: Proposals
  #marks!: Marks
  /** Reads reject with the problem NOT_READY while `isIncomplete` is true. */
  readonly store: Store
  /** Recently used rows of the families `entries` and `requests`. */
  readonly cache: RowCache
  readonly #gate: GatedStore
  readonly #cluster: Cluster
  readonly #pending = new PendingValues()
  readonly #writer: WriteBehind
  /** True while a batch has effects that readers must not see yet. */
  #isStaging = false
  /** The revision at which a write last needed a row from the store. */
  #missedAt = 0
  #working!: Catalog
  #position!: Position
  #outcomes!: OutcomeChunks
  #tenantLists!: TenantLists
  #isIncomplete!: boolean
  readonly #onUsageProgress: (rows: number) => void
  #failure: Error | null = null
  #applying: Promise<unknown> = Promise.resolve()
  /** A task that must not overlap with `apply`. */
  #exclusive: Promise<void> | null = null
  readonly #changesListeners: Array<(changes: StoredChange[]) => void> = []
  #expiryListener: (news: ExpiryNews) => void = () => {}
  readonly #nodesListeners: Array<() => void> = []
  readonly #accessListeners: Array<() => void> = []
  readonly #restoreListeners: Array<() => void> = []

  private constructor (
    store: Store,
    { cacheBytes, pendingValuesMax, onUsageProgress }: Required<Omit<DatabaseOptions, 'catalogCache'>>,
    content: DatabaseState
  ) {
    const gate = new GatedStore(store, notReadyReason, (read) => this.#withAllValues(read))
    this.store = gate
    this.cache = new RowCache(gate, this.#pending, cacheBytes)
    this.#writer = new WriteBehind({
      store: gate,
      cache: this.cache,
      pending: this.#pending,
      pendingValuesMax,
      addTotals: this.#addTotals,
      onFailure: (error) => { this.#failure ??= error },
    })
    this.#onUsageProgress = onUsageProgress
    this.#gate = gate
    this.#cluster = new Cluster(content.cluster)
    this.#setState(content)
    if (content.isIncomplete) gate.block()
    else this.cache.clear(this.revision)
  }

  /**
   * Opens the database in a store. If a restore was interrupted, `isIncomplete` is true.
   *
   * @throws FormatError if this release cannot read the layout of the store
   */
  static async open (
    store: Store,
    {
      cacheBytes = cacheBytesDefault, catalogCache, pendingValuesMax = 0, onUsageProgress = () => {},
    }: DatabaseOptions = {}
  ): Promise<Database> {
    await checkFormat(store)
    const content = await readState(store, onUsageProgress, catalogCache)
    await releaseTrimmedHistory(store, content.position)
    return new Database(store, { cacheBytes, pendingValuesMax, onUsageProgress }, content)
  }

  get clusterId (): string | null {
    return this.#cluster.clusterId
  }

  get clusterVersion (): number {
    return this.#cluster.version
  }

  get settings (): Settings {
    return this.#cluster.settings
  }

  /** Tokens, rules and issuers. A restore replaces this object. */
  get access (): AccessRecords {
    return this.#cluster.access
  }

  /** The current Raft configuration. Null if none has been applied. */
  get configuration (): AppliedConfiguration | null {
    return this.#cluster.configuration
  }

  /** All nodes by id, including removed nodes. */
  get nodes (): ReadonlyMap<string, NodeRecord> {
    return this.#cluster.nodes
  }

  /**
   * True if a restore is running or was interrupted. After an interrupted restore, the database accepts only a new
   * restore.
   */
  get isIncomplete (): boolean {
    return this.#isIncomplete
  }

  /** The Raft log index and term of the last applied entry. */
  get applied (): { index: number, term: number } {
    return { index: this.#position.index, term: this.#position.term }
  }

  /** The revision of the last change. */
  get revision (): number {
    return this.#position.revision
  }

  get firstRevision (): number {
    return this.#position.firstRevision
  }

  /** See `OutcomeChunks.newest`. */
  get newestOutcomes (): number {
    return this.#outcomes.newest
  }

  /** See `Position.indexedSince`. */
  get indexedSince (): number | null {
    return this.#position.indexedSince
  }

  /**
   * Checks that a revision from a client still exists. A revision is lost if the data was later restored from an
   * earlier copy.
   *
   * @throws Problem REVISION_LOST
   */
  assertNotLost (revision: number): void {
    for (const { after, until } of this.#cluster.lostRanges) {
      if (revision > after && revision < until) throw new Problem('REVISION_LOST', { revision, restored: after })
    }
  }

  /** Time of the last change, in milliseconds since 1970. */
  get timestamp (): number {
    return this.#position.timestamp
  }

  /** See `Position.expiryClock`. */
  get expiryClock (): number {
    return this.#position.expiryClock
  }

  /** Returns the value that `Position.retentionTime` would have after a command with this timestamp. */
  retentionTimeAt (timestamp: number): number {
    const clocks = { ...this.#position }
    advanceClocks(clocks, timestamp)
    return clocks.retentionTime
  }

  /**
   * Checksum of all row operations so far, as 8 hex digits. Nodes that applied the same entries have the same value.
   */
  get checksum (): { revision: number, index: number, value: string } {
    const { revision, index, checksum } = this.#position
    return { revision, index, value: checksumText(checksum) }
  }

  /** Called after a batch that changed the node list, the Raft configuration or the cluster version. */
  onNodesChange (listener: () => void): void {
    this.#nodesListeners.push(listener)
  }

  /** Called after a batch that changed `access.epoch`, and after a restore. */
  onAccessChange (listener: () => void): void {
    this.#accessListeners.push(listener)
  }

  /** Called after a successful restore. */
  onRestore (listener: () => void): void {
    this.#restoreListeners.push(listener)
  }

  /** Called with the changes of each batch, in order, after readers can see them. */
  onChanges (listener: (changes: StoredChange[]) => void): void {
    this.#changesListeners.push(listener)
  }

  /** Called after a batch that wrote a key with a deadline, or changed a lease. */
  onExpiryNews (listener: (news: ExpiryNews) => void): void {
    this.#expiryListener = listener
  }

  /**
   * Applies the next log entries and returns their outcomes. Calls must not overlap. Resolves when readers can see the
   * result. The store then writes the rows in the background. The store writes all rows of an entry atomically.
   *
   * @throws Problem NOT_READY while `isIncomplete` is true
   * @throws the error of a failed read or write. After such an error, the database rejects all further calls, because
   * the content of the store is unknown. To recover, open the database again.
   */
  async apply (batch: CommittedEntry[]): Promise<Array<Outcome | null>> {
    if (this.#failure !== null) throw this.#failure
    while (this.#exclusive !== null) await this.#exclusive
    if (this.#isIncomplete) throw new Problem('NOT_READY', { reason: notReadyReason })
    const applying = this.#applyRuns(batch)
    this.#applying = applying
    try {
      return await applying
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error))
      throw error
    }
  }

  /**
   * Returns the outcome that a write would have now, but changes nothing. Entries wait in the meantime.
   *
   * @param guards null ignores protections and freezes
   * @throws Problem NOT_READY while `isIncomplete` is true
   */
  tryWrite (draft: WriteDraft, guards = Guards.of(this.settings)): Promise<Outcome> {
    return this.#dryRun(draft, guards, (workspace, write) => executeDryRun(workspace, this.#cluster, write))
  }

  /** Returns the protections and freezes that the operations of a write would reach now. See `tryWrite`. */
  async reachOf (draft: Omit<WriteDraft, 'kind' | 'compare'>, guards = Guards.of(this.settings)): Promise<GuardReach> {
    return guards === null ? noReach : await this.#dryRun({ ...draft, compare: [] }, guards, executeReach)
  }

  #dryRun<Result> (
    { compare, then, author, attribution, repair, isBlind }: Omit<WriteDraft, 'kind'>, guards: Guards | null,
    execute: (workspace: Workspace, write: WriteCommand) => Promise<Result>
  ): Promise<Result> {
    return this.#runExclusively(() => {
      const write: WriteCommand = { kind: 'write', compare, then, timestamp: this.timestamp }
      // Only its holder can use a lease.
      if (author !== undefined) write.author = author
      if (attribution !== undefined) write.attribution = attribution
      if (repair !== undefined) write.repair = { aborts: [] }
      if (isBlind !== undefined) write.isBlind = true
      this.cache.pin()
      return execute(this.#newWorkspace(() => [write], guards), write).finally(() => this.cache.unpin())
    })
  }

  /** Runs a read of memory at a moment when `usage`, `leases` and `proposals` fit `catalog`. Delays no entry. */
  async betweenBatches<Result> (read: () => Result): Promise<Result> {
    while (this.#isStaging && this.#failure === null) {
      // Unlike `catch`, this statement continues before the caller of `apply` can start another batch.
      try { await this.#applying } catch {}
    }
    return read()
  }

  /** Resolves when the store has all applied entries, except for pending values. Rejects if a write failed. */
  waitForWrites (): Promise<void> {
    return this.#writer.written
  }

  /** The error after which the database applies no more entries, or null. */
  get failure (): Error | null {
    return this.#failure
  }

  /** Stores the pending values up to the revision `until`, in steps. Entries can be applied at the same time. */
  async storeValues (until = Number.MAX_SAFE_INTEGER): Promise<void> {
    while (this.#pending.since <= until) {
      if (this.#failure !== null) throw new Problem('STORAGE_FAILED', { reason: this.#failure.message }, { cause: this.#failure })
      if (!this.#isStaging) this.#writer.storeValues(until)
      const progress = this.#isStaging ? this.#applying : this.#writer.written
      if (this.#pending.since <= until) await progress.catch(() => {})
    }
  }

  async #withAllValues<Result> (read: () => Promise<Result>): Promise<Result> {
    this.#writer.valueReaders++
    try {
      if (this.#pending.size > 0) await this.storeValues()
      return await read()
    } finally {
      this.#writer.valueReaders--
    }
  }

  /**
   * Builds the indexes of the history if they are missing. Entries can be applied at the same time. If the process ends
   * before the indexes are complete, call this method again after the next start.
   *
   * @param options.signal stops the build
   * @param options.onProgress called every few seconds with the number of changes read so far
   * @throws Problem NOT_READY if a restore starts. Call this method again after the restore.
   */
  async buildHistoryIndex (
    { signal, onProgress = () => {} }: { signal?: AbortSignal, onProgress?: (changes: number) => void } = {}
  ): Promise<void> {
    const content = this.catalog
    const since = await buildHistoryIndex({
      store: this.store,
      position: () => this.#position,
      gaps: () => this.gaps,
      catalog: () => this.catalog,
      step: (task) => {
        signal?.throwIfAborted()
        return this.#runExclusively(task)
      },
      onProgress,
    })
    await this.#runExclusively(async () => {
      // A restore replaces the catalog.
      if (this.catalog !== content) return
      const wasTrimmedSince = this.firstRevision - 1 > since
      this.#position = { ...this.#position, indexedSince: wasTrimmedSince ? this.revision : since }
      this.inverseIndex = InverseIndex.after(this.revision)
      const batch = this.store.batch()
      batch.put('meta', metaKeys.applied, encodePosition(this.#position))
      await batch.write()
    })
  }

  /**
   * Removes the rows that deleted collections have left in tenant feeds. Entries can be applied at the same time.
   *
   * @param pause called before each step. If it rejects, the removal ends.
   * @throws Problem NOT_READY if a restore starts
   */
  async removeLeftovers (pause: () => Promise<void>): Promise<void> {
    const content = this.catalog
    await removeLeftovers(this, async (family, keys) => {
      await pause()
      if (keys.length === 0) return
      await this.#runExclusively(async () => {
        // A restore replaces the catalog, and can bring back leftovers that the scan has passed.
        if (this.catalog !== content) throw new Problem('NOT_READY', { reason: notReadyReason })
        const batch = this.store.batch()
        for (const key of keys) batch.delete(family, key)
        await batch.write()
      })
    })
  }

  /**
   * Runs a task between two batches, after earlier tasks.
   *
   * @throws Problem NOT_READY while `isIncomplete` is true
   */
  async #runExclusively<Result> (task: () => Promise<Result>): Promise<Result> {
    while (this.#exclusive !== null) await this.#exclusive
    let end = (): void => {}
    // Set before the wait, so that a busy node cannot start another batch first.
    this.#exclusive = new Promise((resolve) => { end = resolve })
    try {
      await this.#applying.catch(() => {})
      if (this.#isIncomplete) throw new Problem('NOT_READY', { reason: notReadyReason })
      return await task()
    } finally {
      this.#exclusive = null
      end()
    }
  }

  async #applyRuns (batch: CommittedEntry[]): Promise<Array<Outcome | null>> {
    const outcomes: Array<Outcome | null> = []
    for (const run of splitRuns(batch)) outcomes.push(...await this.#apply(run))
    return outcomes
  }

  async #apply (batch: CommittedEntry[]): Promise<Array<Outcome | null>> {
    if (this.#writer.isBehind) await this.#writer.written
    // A recovery needs the changes of all pending values.
    const trimmed = lastTrimmed(batch[0]!)
    if (this.#pending.since <= trimmed) await this.storeValues(trimmed)
    const workspace = this.#newWorkspace(() => batch.flatMap(commandsOf))
    let outcomes: Array<Outcome | null>
    this.#isStaging = true
    this.cache.pin()
    try {
      outcomes = await executeEntries(workspace, this.#cluster, batch)
    } finally {
      this.cache.unpin()
    }
    workspace.finish()
    this.#isStaging = false
    this.#position = workspace.position
    if (workspace.mutations.length > 0) this.inverseIndex.add(workspace.effects)
    this.inverseIndex.trim(this.firstRevision)
    this.#store(workspace)
    for (const mutation of workspace.mutations) this.catalogWatch.mutate(this.catalog, mutation)
    const { epoch } = this.access
    const hasNodesChanged = this.#cluster.publish(workspace)
    if (this.access.epoch !== epoch) for (const listener of this.#accessListeners) listener()
    if (workspace.changes.length > 0) for (const listener of this.#changesListeners) listener(workspace.changes)
    const { expiryNews } = workspace
    if (expiryNews.deadline < Infinity || expiryNews.leases.length > 0) this.#expiryListener(expiryNews)
    if (hasNodesChanged) for (const listener of this.#nodesListeners) listener()
    return outcomes
  }

  #newWorkspace (commands: () => SingleCommand[], guards = Guards.of(this.settings)): Workspace {
    const workspace: Workspace = new Workspace({
      store: this.#gate.inner,
      pending: this.#pending,
      cache: this.cache,
      catalog: this.#working,
      access: this.access,
      position: this.#position,
      lastOutcomes: this.#outcomes.newest,
      tenantLists: this.#tenantLists,
      usage: this.usage,
      gaps: this.gaps,
      leases: this.leases,
      proposals: this.proposals,
      marks: this.#marks,
      settings: this.settings,
      guards,
      clusterVersion: this.clusterVersion,
      neededRows: () => {
        this.#missedAt = workspace.position.revision
        return commands().flatMap((command) => neededRows(this.#working, command))
      },
    })
    return workspace
  }

  #store (workspace: Workspace): void {
    for (const outcome of workspace.outcomes) this.#outcomes.add(outcome)
    this.#tenantLists.add(new RowOperations(workspace.effects), workspace.changes)
    this.usage.commit()
    this.#writer.storeBatch(workspace)
  }

  /** Adds the rows that almost every batch changes, as of the last batch. */
  readonly #addTotals = (operations: RowOperations): void => {
    this.#outcomes.store(operations)
    this.#tenantLists.store(operations)
    this.usage.store(operations)
    this.#pending.storeSince(operations)
    operations.put('meta', metaKeys.applied, encodePosition(this.#position))
  }

  /**
   * Replaces all rows. During the restore, `apply` and all reads fail, including reads in progress.
   *
   * @param open returns the function that replaces the rows. If it fails, no row changes.
   * @throws the error of the rows or of the store. If rows were already replaced, the database stays incomplete until
   * another restore succeeds. Reopening the database does not help.
   */
  async restore (open: () => Promise<Replace>): Promise<void> {
    const replace = await this.#prepareRestore(open)
    this.#gate.block()
    try {
      this.cache.clear(Infinity)
      await replace(this.#gate.inner)
      this.#setState(await readState(this.#gate.inner, this.#onUsageProgress))
    } catch (error) {
      this.#setState(incompleteState(this.access))
      throw error
    }
    this.cache.clear(this.revision)
    this.#gate.unblock()
    for (const listener of [...this.#accessListeners, ...this.#restoreListeners]) listener()
  }

  /** Rejects new entries, waits until the current batch is stored, and opens the new rows. */
  async #prepareRestore (open: () => Promise<Replace>): Promise<Replace> {
    const wasIncomplete = this.#isIncomplete
    this.#isIncomplete = true
    try {
      await this.#applying.catch(() => {})
      await this.#exclusive
      if (this.#failure !== null) throw this.#failure
      await this.storeValues()
      await this.#writer.written
      return await open()
    } catch (error) {
      this.#isIncomplete = wasIncomplete
      throw error
    }
  }

  #setState ({
    catalogs, position, outcomes, tenantLists, usage, inverseIndex, gaps, leases, proposals, marks, cluster,
    isIncomplete,
  }: DatabaseState): void {
    this.catalog = catalogs[0]
    this.#working = catalogs[1]
    this.#position = position
    this.#outcomes = outcomes
    this.#tenantLists = tenantLists
    this.usage = usage
    this.inverseIndex = inverseIndex
    this.gaps = gaps
    this.leases = leases
    this.proposals = proposals
    this.#marks = marks
    this.#cluster.replace(cluster)
    this.#isIncomplete = isIncomplete
  }

  /** Starts to read the rows that a command needs, before the command is committed. */
  prefetch (command: WriteDraft): void {
    // If all values are in memory, the lookups only cost time.
    const needsValues = this.revision <= this.#missedAt + prefetchChanges
    for (const row of needsValues ? neededRows(this.catalog, command) : neededRequests(command)) {
      if (this.cache.prefetch(row) !== null && row.collection !== 0) this.#missedAt = this.revision
    }
  }

  /** Makes all applied entries durable. Returns the position up to which the database no longer needs the Raft log. */
  async flush (): Promise<{ index: number, term: number }> {
    const { applied } = this
    await this.store.flush()
    return applied
  }

  /** Writes a file that speeds up the next `open`. Call this after the last entry. */
  async writeCatalogCache (path: string): Promise<void> {
    if (this.#failure !== null || this.#isIncomplete || this.#isStaging || this.#exclusive !== null) return
    await writeCatalogCache(path, { clusterId: this.clusterId, position: this.#position }, this)
  }

  async close (): Promise<void> {
    await this.store.close()
  }
}

/**
 * Deletes the rows of the trimmed history again, to free their disk space. The store frees only the space of rows that
 * were deleted since the store was opened.
 */
async function releaseTrimmedHistory (store: Store, { firstRevision }: Position): Promise<void> {
  if (firstRevision === 1) return
  const batch = store.batch()
  batch.deleteRange('changes', changeRange(0, firstRevision))
  await batch.write()
}
