import { callOf, openStreamCall, type RejectedError, type StreamCall } from './call.ts'
import { countChildren, isEmptyGap, queryOf, type Scope } from './history-gap.ts'
import { inheriting, seemsToInherit } from './inheritance.ts'
import { findSubtree } from './subtree.ts'

export interface Position {
  clusterId: string
  /** All changes up to this revision have been processed. */
  revision: number
  /**
   * Number of descendants at this revision. A tenant whose deletion has left the history shows only
   * here.
   */
  children?: number | undefined
  /** For `watch --writes`: all events of proposals up to this number have been processed. */
  sequence?: number | undefined
}

export interface FeedCursorOptions {
  urls: string
  /** The tenant or collection. */
  name: string
  inherits: boolean | undefined
  onGap: ((reason: string) => void) | undefined
  warn: (message: string) => void
}

/** Deleted history that may have had no change for the feed. */
interface UnexaminedGap {
  error: RejectedError
  until: number
}

/**
 * - `none`: the error reports no deleted history in the cluster of the position.
 * - `unexamined`: the next attempt may cross the gap without a loss.
 * - `examined`: an earlier attempt could not show that the gap is empty.
 */
type GapState = 'none' | 'unexamined' | 'examined'

/** Minimum time between two counts of the child tenants. */
const countMs = 10_000

/** Tracks where a feed resumes, also after deleted history or a restore. Reports missed changes. */
export class FeedCursor {
  readonly #options: FeedCursorOptions
  #scope: Scope
  #since: number | 'now'
  #clusterId: string | undefined
  /** The cluster that has answered last. */
  #foundClusterId: string | undefined
  /** True until a new cluster has accepted the revision of the previous one. */
  #isForeignRevision = false
  #children: number | undefined
  #countedAt = -Infinity
  #gap: UnexaminedGap | null = null
  #examinedUntil = 0

  private constructor (options: FeedCursorOptions, scope: Scope, position: Position | null) {
    this.#options = options
    this.#scope = scope
    this.#since = position?.revision ?? 'now'
    this.#clusterId = position?.clusterId
    this.#foundClusterId = position?.clusterId
    this.#children = position?.children
  }

  /** @param position where the feed resumes, or null to start with new changes */
  static async open (options: FeedCursorOptions, position: Position | null): Promise<FeedCursor> {
    return new FeedCursor(options, await scopeOf(options), position)
  }

  /** The request that resumes the feed, without the parameter `inherit`. */
  get path (): string {
    return `/changes?${queryOf(this.#scope)}&since=${this.#since}`
  }

  get inherits (): boolean {
    return this.#scope.inherits
  }

  /** Without a position, it is undefined until the first stream opens. */
  get clusterId (): string | undefined {
    return this.#clusterId
  }

  get hasClusterChanged (): boolean {
    return this.#foundClusterId !== this.#clusterId
  }

  /** See `Position.children`. */
  get children (): number | undefined {
    return this.#children
  }

  get isCountDue (): boolean {
    const lacksCount = this.#scope.descendants && this.#children === undefined
    return lacksCount && performance.now() - this.#countedAt >= countMs
  }

  onStream (clusterId: string): void {
    this.#foundClusterId = clusterId
    this.#clusterId ??= clusterId
  }

  onRejection (error: RejectedError): void {
    this.#foundClusterId = clusterIdOf(error) ?? this.#foundClusterId
  }

  /** Moves the position to the cluster that has answered last. */
  async switchCluster (): Promise<void> {
    // A restore keeps the ids of tenants. In an unrelated cluster, the same id can belong to
    // another tenant.
    const scope = await scopeOf(this.#options)
    if (queryOf(scope) !== queryOf(this.#scope)) this.#since = 'now'
    this.#reportGap(`this is now cluster ${this.#foundClusterId} instead of ${this.#clusterId}, ` +
      'for example after a restore. Changes may have been missed.')
    this.#scope = scope
    this.#clusterId = this.#foundClusterId
    this.#isForeignRevision = true
    this.#children = undefined
  }

  /** Call this for each line of a stream. */
  advance (revision: number, type: string | undefined): void {
    this.#since = revision
    this.#isForeignRevision = false
    if (type === 'tenant-create' || type === 'tenant-delete') this.#children = undefined
  }

  async countChildren (send: StreamCall, revision: number): Promise<void> {
    this.#children = await countChildren(send, this.#scope, revision).catch(() => undefined)
    this.#countedAt = performance.now()
  }

  /**
   * Call this after each failed attempt. Remembers deleted history for `crossEmptyGap`.
   *
   * @param error null if the failure is not a rejection
   */
  updateGap (error: RejectedError | null): GapState {
    const previous = this.#gap
    this.#gap = null
    if (previous !== null && error?.code === 'REVISION_TRIMMED') {
      // The next request shows whether the gap has grown.
      this.#examinedUntil = previous.until
      return 'unexamined'
    }
    if (error?.code !== 'HISTORY_GONE' || this.#isForeignRevision) return 'none'
    const isOwnCluster = (clusterIdOf(error) ?? this.#clusterId) === this.#clusterId
    if (!isOwnCluster) return 'none'
    const until = error.problem.firstRevision! - 1
    const isNew = until > this.#examinedUntil
    if (!isNew) return 'examined'
    this.#gap = { error, until }
    return 'unexamined'
  }

  /**
   * Moves the position past the unexamined gap, if there is one.
   *
   * @throws RejectedError HISTORY_GONE if the gap may have had a change for the feed
   */
  async crossEmptyGap (send: StreamCall): Promise<void> {
    const { name, warn } = this.#options
    const since = this.#since
    if (this.#gap === null || since === 'now') return
    const { error, until } = this.#gap
    const isEmpty = await isEmptyGap(send, this.#scope, { since, until, children: this.#children })
    this.#gap = null
    this.#examinedUntil = until
    if (!isEmpty) throw error
    if (this.#scope.descendants) {
      warn(`the history up to revision ${until} was deleted. It had no change for ${name}, ` +
        'unless a child tenant was created and deleted again.')
    }
    this.#since = until
  }

  skipInheritanceChange (revision: number): void {
    const { name, onGap } = this.#options
    this.#since = revision
    onGap?.(`the write at revision ${revision} has changed which collections ${name} inherits. ` +
      'Its values are not listed.')
  }

  /** Moves to the revision after which the feed can continue. Reports if changes are missed. */
  skipGap ({ code, problem }: RejectedError): void {
    const since = this.#since
    switch (code) {
      case 'HISTORY_GONE':
        this.#reportGap(`missed the changes after revision ${since} and before revision ` +
          `${problem.firstRevision}, because the history was deleted.`)
        this.#since = problem.firstRevision! - 1
        break
      case 'REVISION_LOST':
        this.#reportGap(`a restore has undone the changes after revision ${problem.restored}, ` +
          `up to revision ${since}.`)
        this.#since = problem.restored!
        break
      case 'RIGHTS_CHANGED':
        this.#reportGap('your permissions have changed or were revoked. ' +
          'Earlier changes of data that is now visible are missed.')
        this.#since = problem.revision ?? since
        break
      case 'REVISION_AHEAD':
        if (this.#isForeignRevision) this.#since = 'now'
    }
    if (this.#since !== since) this.#children = undefined
  }

  #reportGap (reason: string): void {
    this.#options.warn(reason)
    this.#options.onGap?.(reason)
  }
}

/** Returns the cluster that has rejected a request. An error within a stream has no headers. */
export function clusterIdOf ({ headers }: RejectedError): string | undefined {
  return headers['changewell-cluster-id']?.toString()
}

async function scopeOf ({ urls, name, inherits, warn }: FeedCursorOptions): Promise<Scope> {
  const send = await openStreamCall(urls)
  const collections = callOf(inheriting(send, inherits === false))
  const { tenant, tenantId, collection } = await findSubtree(callOf(send), name, { collections })
  if (collection === undefined && inherits === undefined && await seemsToInherit(send, tenant)) {
    warn(`${tenant} inherits values. To see their changes, add --inherit, or watch one collection.`)
  }
  return collection === undefined
    ? { tenant: tenantId, descendants: inherits !== true, inherits: inherits === true }
    : { tenant: tenantId, collection, descendants: false, inherits: inherits !== false }
}
