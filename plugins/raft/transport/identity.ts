import type { NodeId } from '../core/index.ts'
import { PeerCallError, postPeer, type PeerClient } from './peer-client.ts'

/** The unverified identity that a node reports. */
export interface Identity {
  id: NodeId
  /** Null if the node has not joined a cluster. */
  clusterId: string | null
  /** Random id of the process. Distinguishes two processes with the same node id. */
  instance: string
  /** The instance that this node allows to form the cluster. See `PeerList`. */
  founder?: string
}

export type Identify = (peerAddress: string, timeoutMs?: number) => Promise<Identity>

/** Timeout for identifying a node. A longer timeout would not help if a firewall drops the request. */
const identifyTimeoutMs = 3000

/**
 * Asks the node at an address for its identity.
 *
 * @throws PeerCallError
 */
export async function identify (
  client: PeerClient, peerAddress: string, timeoutMs = identifyTimeoutMs
): Promise<Identity> {
  const response = await postPeer(client, peerAddress, '/identity', {}, timeoutMs)
  if (!isIdentity(response)) throw new PeerCallError(`${peerAddress} is not a Changewell node`)
  return response
}

function isIdentity (response: unknown): response is Identity {
  const { id, clusterId, instance } = (response ?? {}) as Partial<Record<keyof Identity, unknown>>
  return typeof id === 'string' && typeof instance === 'string' && (clusterId === null || typeof clusterId === 'string')
}
