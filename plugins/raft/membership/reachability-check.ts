import { Problem } from '../../../model/problem.ts'
import type { NodeId } from '../core/index.ts'
import type { Identify } from '../transport/identity.ts'
import { methods } from '../requests/forwarding.ts'
import type { Transport } from '../transport/index.ts'

export interface ReachabilityCheckOptions {
  nodeId: () => NodeId
  transport: Pick<Transport, 'request' | 'peers'>
  identify: Identify
}

interface Target {
  id: NodeId
  address: string
}

interface Result {
  by: NodeId
  /** Why this member cannot reach the node, or null. */
  reason: string | null
}

/** Timeout for the response of a peer that checks the address. Must be longer than the timeout of the check. */
const responseTimeoutMs = 5000

/**
 * Checks that members can reach a node at the address that it announces. Each connected member checks the address,
 * because an address can be reachable from one host and not from another.
 */
export class ReachabilityCheck {
  readonly #options: ReachabilityCheckOptions

  constructor (options: ReachabilityCheckOptions) {
    this.#options = options
  }

  /** @throws Problem ADDRESS_UNREACHABLE with the first member that cannot reach the node */
  async assertReachable (id: NodeId, address: string): Promise<void> {
    // A member that is shutting down must not block a joining node.
    const results = await Promise.allSettled(this.#checkEverywhere({ id, address }))
    for (const result of results) {
      if (result.status === 'rejected') continue
      const { by, reason } = result.value
      if (reason !== null) throw new Problem('ADDRESS_UNREACHABLE', { id, address, by, reason })
    }
  }

  /**
   * Resolves to true if this node or a connected member reaches the node.
   *
   * @throws PeerError if a connected member does not respond
   */
  async isAlive (id: NodeId, address: string): Promise<boolean> {
    if (id === this.#options.nodeId()) return true
    const results = await Promise.all(this.#checkEverywhere({ id, address }))
    return results.some(({ reason }) => reason === null)
  }

  /** Runs the check for another member. The response contains the reason for a failure, and is empty on success. */
  async answer (body: Buffer): Promise<Buffer> {
    return Buffer.from(await this.#check(JSON.parse(body.toString()) as Target) ?? '')
  }

  #checkEverywhere (target: Target): Promise<Result>[] {
    const { nodeId, transport } = this.#options
    const peers = transport.peers().filter(({ connected }) => connected).map(({ id }) => id)
    return [nodeId(), ...peers].filter((by) => by !== target.id).map(async (by) => (
      { by, reason: by === nodeId() ? await this.#check(target) : await this.#ask(by, target) }))
  }

  async #ask (peer: NodeId, target: Target): Promise<string | null> {
    const body = Buffer.from(JSON.stringify(target))
    const response = await this.#options.transport.request(peer, methods.checkReachability, body, responseTimeoutMs)
    return response.length === 0 ? null : response.toString()
  }

  async #check ({ id, address }: Target): Promise<string | null> {
    try {
      const found = await this.#options.identify(address)
      return found.id === id ? null : `node ${found.id} responds at this address`
    } catch (error) {
      return (error as Error).message
    }
  }
}
