import type { Server } from 'node:http'
import type { Message, NodeId } from '../core/index.ts'
import { InboundConnections } from './inbound-connections.ts'
import { defaults, type CompleteOptions, type TransportOptions } from './options.ts'
import { Peer, type PeerStatus } from './peer.ts'
import { PeerError } from './requests.ts'

export { callerHeaders, readCaller, type Caller, type PeerRejection } from './handshake.ts'
export type { TransportOptions } from './options.ts'
export type { PeerStatus } from './peer.ts'
export { PeerError } from './requests.ts'
export { hostOf, type Connect, type PeerClaim } from './security.ts'

/**
 * Sends messages and requests to the other nodes of the cluster. There are two connections between two nodes: each node
 * sends its messages and requests on the connection that it opened itself.
 */
export class Transport {
  readonly #options: CompleteOptions
  readonly #peers = new Map<NodeId, Peer>()
  readonly #inbound: InboundConnections
  /** Removed peers whose sockets are still open. */
  readonly #closing = new Set<Promise<void>>()
  #closed = false

  constructor (options: TransportOptions) {
    this.#options = { ...defaults, ...options }
    this.#inbound = new InboundConnections({
      ...this.#options,
      onAccepted: (id) => {
        this.#peers.get(id)?.refresh()
        this.#peers.get(id)?.connectNow()
      },
      onReceived: (id, bytes) => { this.#peers.get(id)?.countReceived(bytes) },
    })
  }

  /** Sets the peers to connect to. Call this again when the address of a peer or the result of `checkPeer` changes. */
  setPeers (ids: Iterable<NodeId>): void {
    if (this.#closed) return
    const wanted = new Set(ids)
    wanted.delete(this.#options.nodeId())
    for (const [id, peer] of this.#peers) {
      if (wanted.has(id)) continue
      this.#peers.delete(id)
      const closed = peer.close()
      this.#closing.add(closed)
      void closed.then(() => this.#closing.delete(closed))
    }
    for (const id of wanted) {
      const peer = this.#peers.get(id)
      if (peer === undefined) this.#peers.set(id, new Peer(id, this.#options))
      else peer.refresh()
    }
    this.#inbound.closeRejected()
  }

  /** Drops the message if the peer is unreachable or too slow. Raft sends important messages again. */
  send (message: Message): void {
    this.#peers.get(message.to)?.send(message)
  }

  /** @throws PeerError */
  async request (to: NodeId, method: number, body: Buffer, timeoutMs: number): Promise<Buffer> {
    const peer = this.#peers.get(to)
    if (peer === undefined) throw new PeerError(`unknown peer ${to}`, false)
    return await peer.request(method, body, timeoutMs)
  }

  /** Makes the server accept connections from peers. The server can handle other requests too. */
  attach (server: Server): void {
    this.#inbound.attach(server)
  }

  peers (): PeerStatus[] {
    return [...this.#peers.values()].map(({ status }) => status)
  }

  /** Returns the highest cluster version that a peer supports. Returns null unless the peer is connected. */
  clusterVersionMaxOf (id: NodeId): number | null {
    return this.#inbound.clusterVersionMaxOf(id)
  }

  /** Resolves when all sockets are closed. Call this before closing the server, which waits for open connections. */
  async close (): Promise<void> {
    this.#closed = true
    const peers = [...this.#peers.values()]
    this.#peers.clear()
    await Promise.all([...peers.map((peer) => peer.close()), ...this.#closing, this.#inbound.close()])
  }
}
