import { rm } from 'node:fs/promises'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLoopback } from '../../../discovery/own-address.ts'
import { writeDurably } from '../../../lib/disk/directory.ts'
import { readIfPresent } from '../data-directory.ts'
import type { RaftNodeOptions } from '../node-options.ts'
import type { Hello } from '../transport/handshake.ts'

export interface SecondClusterGuardOptions extends Pick<RaftNodeOptions, 'dataDir' | 'database' | 'discovery' | 'logger'> {
  /** Must take the node out of service. */
  onDetected: (reason: string, fix: string) => void
}

/** Members call a lost peer at least this often. */
const callIntervalMs = 3000

/** An older cluster with data has users, so a wrong address in another cluster must not stop it. */
const newClusterMs = 60_000

/**
 * Stops a node that has lost its data, and has formed a cluster without asking other nodes. The only sign of this is
 * that the old members still call its address. See docs/decisions/0203.
 */
export class SecondClusterGuard {
  readonly #options: SecondClusterGuardOptions
  readonly #path: string
  #formedAt: number | null = null
  #isDetected = false
  /** Resolves when the old members have had time to call. Null if writes need not wait. */
  waiting: Promise<void> | null = null

  constructor (options: SecondClusterGuardOptions) {
    this.#options = options
    this.#path = resolve(options.dataDir, 'second-cluster')
  }

  /** Call this when the node has formed a cluster without asking other nodes. */
  onFormed (): void {
    this.#formedAt = performance.now()
  }

  /** Call this when the peer port is open. A node that no other machine can call does not wait. */
  onListening (host: string): void {
    if (this.#formedAt === null || isLoopback(host)) return
    this.waiting = sleep(callIntervalMs).then(() => { this.waiting = null })
  }

  /** Call this if the node has no data. The file of an earlier finding can have outlasted the data. */
  async forget (): Promise<void> {
    await rm(this.#path, { force: true })
  }

  /** Repeats the finding of an earlier process, because the old members can be down now. */
  async recover (): Promise<void> {
    const reason = await readIfPresent(this.#path)
    if (reason !== null) this.#detect(reason)
  }

  /** Call this for each handshake from another cluster. */
  onCall ({ clusterId, to }: Hello): void {
    const { database, discovery, logger } = this.#options
    // A provider with a shared claim prevents a second cluster, and its platform can reuse addresses at any time.
    if (this.#isDetected || !discovery.decidesAlone || database.nodes.size !== 1) return
    if (!/^[0-9a-f]{16}$/.test(clusterId)) return
    const isNew = this.#formedAt !== null && performance.now() - this.#formedAt < newClusterMs
    if (!isNew && database.revision > 0) return
    const reason = `this node has created a second cluster at the address of member ${to} of cluster ${clusterId}`
    this.#detect(reason)
    writeDurably(this.#path, reason).catch((err: unknown) => logger.error({ err }, 'failed to mark the second cluster'))
  }

  #detect (reason: string): void {
    this.#isDetected = true
    this.#options.onDetected(reason, 'start it with an empty data directory and CHANGEWELL_PEERS to join that cluster, ' +
      `or, to keep it separate, remove that member, delete ${this.#path} and restart`)
  }
}
