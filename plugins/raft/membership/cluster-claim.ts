import { randomBytes } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { retry } from '../../../lib/retry.ts'
import type { Claim, Proposed } from '../../../discovery/provider.ts'
import { nullIfMissing, writeDurably } from '../../../lib/disk/directory.ts'
import type { NodeId } from '../core/index.ts'

export interface ClusterClaimOptions {
  dataDir: string
  claim: (proposed: Proposed, signal: AbortSignal) => Promise<Claim>
  /** Called when the discovery provider cannot decide yet. */
  onWaiting: (reason: string) => void
}

export type ClaimResult = { forms: true, clusterId: string } | Claim & { forms: false }

const backoffMaxMs = 5000

/**
 * Asks the discovery provider whether this node may form a new cluster. The proposed cluster id is written to disk
 * before the request, and deleted once the log has its first entries. If the node restarts before the deletion, it
 * proposes the same cluster id again.
 */
export class ClusterClaim {
  readonly #options: ClusterClaimOptions
  readonly #path: string

  constructor (options: ClusterClaimOptions) {
    this.#options = options
    this.#path = join(options.dataDir, 'forming')
  }

  /** Retries until the provider decides. */
  async claim (nodeId: NodeId, signal: AbortSignal): Promise<ClaimResult> {
    const clusterId = await this.#read() ?? randomBytes(8).toString('hex')
    await writeDurably(this.#path, clusterId)
    const claim = await retry(() => this.#options.claim({ clusterId, nodeId }, signal), {
      maxMs: backoffMaxMs, signal, onFailure: ({ message }) => this.#options.onWaiting(message),
    })
    return claim.forms ? { forms: true, clusterId } : claim
  }

  /** Deletes the proposed id. Call this when the node has formed or joined a cluster. */
  async done (): Promise<void> {
    await rm(this.#path, { force: true })
  }

  async #read (): Promise<string | null> {
    const text = await readFile(this.#path, 'utf8').catch(nullIfMissing)
    return text !== null && /^[0-9a-f]{16}$/.test(text) ? text : null
  }
}
