import type { Socket } from 'node:net'
import type { FastifyBaseLogger } from 'fastify'
import { supportedClusterVersion } from '../../../model/cluster-version.ts'
import type { Message, NodeId } from '../core/index.ts'
import { protocolVersions, type CheckPeer, type Hello, type PeerRejection, type Versions } from './handshake.ts'
import { connectWithoutTls, type Connect, type PeerClaim } from './security.ts'

export interface TransportOptions {
  /** The id of this node. The id can change only before the node joins a cluster. */
  nodeId: () => NodeId
  /** Identifies this process. Each start of a node creates a new value. */
  instance: string
  /**
   * Returns the instance id of the process that runs node `id` at the address. Returns null if there is no such
   * process, and `silent` on timeout. The handshake waits for the result.
   */
  probeInstance: (id: NodeId, address: string) => Promise<string | null | 'silent'>
  /** Null before this node joins a cluster. Until then, the transport neither opens nor accepts connections. */
  clusterId: () => string | null
  /** The address of a peer as host:port; null if unknown. */
  addressOf: (id: NodeId) => string | null
  checkPeer: CheckPeer
  /** The address that this node reports to its peers. */
  advertisedAddress: () => string | null
  onMessage: (message: Message) => void
  /**
   * Called when a peer becomes unreachable and messages to it may be lost. Called only once until the peer recovers.
   */
  onUnreachable: (id: NodeId) => void
  /** Called when this node can send messages to the peer. */
  onConnected?: (id: NodeId) => void
  /** Called every few seconds with the clock of a connected peer, in milliseconds since 1970. */
  onClock?: (id: NodeId, time: number) => void
  /** Called when a peer reports its address. */
  onAddress: (id: NodeId, address: string) => void
  /** Called when a peer rejects this node, unless the previous rejection had the same reason. */
  onRejected: (id: NodeId, rejection: PeerRejection) => void
  /** Called for each handshake of a node that has a valid certificate, but belongs to another cluster. */
  onOtherCluster?: (hello: Hello) => void
  /** Handles a request. If the handler throws, the peer receives the error message. */
  onRequest: (from: NodeId, method: number, body: Buffer) => Promise<Buffer>
  log: FastifyBaseLogger
  /** The protocol versions that this node supports. */
  versions?: Versions
  /** The highest cluster version that this node supports. */
  clusterVersionMax?: number
  /**
   * Limit for the send buffer of each peer. When the buffer is full, messages are dropped until half of the buffer is
   * sent.
   */
  bufferBytesMax: number
  /** Maximum size of sent and received frames. It must be larger than the largest entry. */
  frameBytesMax?: number
  /** Timeout for connecting to a peer, including the handshake. */
  dialTimeoutMs?: number
  /** Timeout for the first request on an accepted connection. */
  handshakeTimeoutMs?: number
  /**
   * Limit for accepted connections that have not sent a request yet. When a new connection exceeds the limit, the
   * oldest one is closed.
   */
  handshakesMax?: number
  /** A connection is closed when nothing arrives for this time. The interval between pings is a third of this time. */
  idleMs?: number
  backoffMinMs?: number
  backoffMaxMs?: number
  connect?: Connect
  /** Returns why the certificate of a connected node does not match the claimed identity; null if it matches. */
  mismatch?: (socket: Socket, claim: PeerClaim) => string | null
}

export type CompleteOptions = Required<TransportOptions>

export const defaults = {
  versions: protocolVersions,
  clusterVersionMax: supportedClusterVersion,
  frameBytesMax: 512 * 1024 * 1024,
  dialTimeoutMs: 2000,
  handshakeTimeoutMs: 5000,
  handshakesMax: 256,
  idleMs: 6000,
  backoffMinMs: 50,
  backoffMaxMs: 2000,
  onConnected: () => {},
  onClock: () => {},
  onOtherCluster: () => {},
  connect: connectWithoutTls,
  mismatch: () => null,
}
