import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import { backoffMs } from '../../../lib/retry.ts'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import type { Database } from '../../../storage/database/database.ts'
import type { NodeId } from '../core/index.ts'
import type { LeaderQueries } from '../requests/leader-queries.ts'
import { WriteTimer } from '../runtime/write-timer.ts'
import type { Runtime } from '../runtime/runtime.ts'

export interface VersionRaiserOptions {
  database: Pick<Database, 'clusterVersion' | 'applied'>
  runtime: Pick<Runtime, 'isLeader' | 'status' | 'propose'>
  queries: Pick<LeaderQueries, 'handleOnNode' | 'askNode'>
  /** The highest cluster version that this node supports. */
  clusterVersionMax: number
  /** Returns all other members, including members that are joining or leaving. */
  peers: () => ReadonlySet<NodeId>
  logger: FastifyBaseLogger
}

const query = 'cluster-version-max'
const intervalMs = 1000

/**
 * On the leader, raises the cluster version when all members support a higher version. The leader asks the members
 * each time, because a member can return to an older release at any time before the version rises.
 */
export class VersionRaiser {
  readonly #options: VersionRaiserOptions

  constructor (options: VersionRaiserOptions) {
    this.#options = options
  }

  /**
   * Answers the leader, and raises the version while this node leads. Call this when the node has started completely:
   * if the start of a new release fails, the operator must be able to return to the previous release.
   */
  async run (signal: AbortSignal): Promise<void> {
    const { database, queries, clusterVersionMax } = this.#options
    queries.handleOnNode(query, () => clusterVersionMax)
    // The first attempts follow quickly, so that a new cluster has all features from its first requests on.
    for (let step = 0; !signal.aborted && database.clusterVersion < clusterVersionMax; step++) {
      await this.#raise(signal)
      await sleep(backoffMs(step, 5, intervalMs), undefined, { ref: false, signal }).catch(() => {})
    }
  }

  async #raise (signal: AbortSignal): Promise<void> {
    const { database, runtime, peers, clusterVersionMax, logger } = this.#options
    if (!this.#knowsAllMembers) return
    const answers = new Map(await Promise.all([...peers()].map(async (id) => [id, await this.#ask(id)] as const)))
    // A node may have joined in the meantime.
    const version = Math.min(clusterVersionMax, ...[...peers()].map((id) => answers.get(id) ?? firstClusterVersion))
    if (version <= database.clusterVersion || !this.#knowsAllMembers || signal.aborted) return
    logger.info({ from: database.clusterVersion, to: version }, 'raising the cluster version')
    // The router is not used, because it would send the command to a later leader, which may have other members.
    runtime.propose({ kind: 'cluster-version', version }, 'applied', new WriteTimer(), () => {})
  }

  /** A new leader first applies the entries of earlier leaders. Until then, its member list may be outdated. */
  get #knowsAllMembers (): boolean {
    const { database, runtime } = this.#options
    return runtime.isLeader && database.applied.term === runtime.status.term
  }

  /** A member that does not respond, or does not know the query, counts as old. */
  async #ask (id: NodeId): Promise<number> {
    return await this.#options.queries.askNode(id, query, intervalMs).catch(() => firstClusterVersion) as number
  }
}
