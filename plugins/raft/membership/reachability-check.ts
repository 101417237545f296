import { Problem } from '../../../model/problem.ts'
import type { NodeId } from '../core/index.ts'
import type { Identify } from '../transport/identity.ts'
import { methods } from '../requests/forwarding.ts'
import type { PeerStatus, Transport } from '../transport/index.ts'

export interface ReachabilityCheckOptions {
  nodeId: () => NodeId
  transport: Pick<Transport, 'request' | 'peers'>
  identify: Identify
}

interface Target {
  id: NodeId
  address: string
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
    const { nodeId, transport } = this.#options
    const peers = transport.peers().filter((peer) => peer.connected && peer.id !== id)
    const results = await Promise.all([
      id === nodeId() ? null : this.#check({ id, address }).then((reason) => ({ by: nodeId(), reason })),
      ...peers.map(async (peer) => ({ by: peer.id, reason: await this.#ask(peer, { id, address }) })),
    ])
    for (const result of results) {
      if (result !== null && result.reason !== null) {
        throw new Problem('ADDRESS_UNREACHABLE', { id, address, by: result.by, reason: result.reason })
      }
    }
  }

  /** Runs the check for another member. The response contains the reason for a failure, and is empty on success. */
  async answer (body: Buffer): Promise<Buffer> {
    return Buffer.from(await this.#check(JSON.parse(body.toString()) as Target) ?? '')
  }

  /**
   * Resolves to null if the member does not respond, because a member that is shutting down must not block a joining
   * node.
   */
  async #ask ({ id: peer }: PeerStatus, target: Target): Promise<string | null> {
    const body = Buffer.from(JSON.stringify(target))
    const response = await this.#options.transport.request(peer, methods.checkReachability, body, responseTimeoutMs)
      .catch(() => null)
    return response === null || response.length === 0 ? null : response.toString()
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
