import { Problem } from '../../../model/problem.ts'
import type { NodeId } from '../core/index.ts'
import type { RaftNodeOptions } from '../node-options.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { identify, type Identify, type Identity } from '../transport/identity.ts'
import { Transport, type TransportOptions } from '../transport/index.ts'
import type { PeerClient } from '../transport/peer-client.ts'
import type { AddressBook } from './address-book.ts'
import type { Availability } from './availability.ts'
import { checkMember } from './check-member.ts'
import { withNodeNames } from './node-names-log.ts'
import type { OwnIdentity } from './own-identity.ts'

export interface PeerNetworkOptions extends Omit<RaftNodeOptions, 'nodeId'> {
  self: OwnIdentity
  availability: Availability
  addressBook: AddressBook
  peerClient: PeerClient
}

type TransportEvent = 'onMessage' | 'onRequest' | 'onClock' | 'onOtherCluster'

export interface PeerNetworkHandlers extends Pick<TransportOptions, TransportEvent> {
  /** Called when this node has stopped participating in its cluster. */
  onLeft: (reason: string) => void
}

/**
 * Timeout for probing whether another process uses this node id. This timeout is shorter than the
 * handshake timeout.
 */
const instanceProbeMs = 1000

/**
 * Keeps the transport connected to the current members. Takes this node out of service if it is
 * removed or is a duplicate.
 */
export class PeerNetwork {
  readonly transport: Transport
  readonly identify: Identify
  readonly #options: PeerNetworkOptions
  readonly #onLeft: PeerNetworkHandlers['onLeft']
  #isStarted = false

  constructor (options: PeerNetworkOptions, { onLeft, ...handlers }: PeerNetworkHandlers) {
    const { self, availability, addressBook, peerClient, database, security } = options
    this.#options = options
    this.#onLeft = onLeft
    this.identify = (peerAddress, timeoutMs) => identify(peerClient, peerAddress, timeoutMs)
    this.transport = new Transport({
      ...handlers,
      nodeId: () => self.nodeId,
      instance: self.instance,
      probeInstance: (id, address) => identify(peerClient, address, instanceProbeMs).then(
        (found) => found.id === id ? found.instance : null,
        (error: Error) => isTimeout(error) ? 'silent' : null),
      clusterId: () => self.clusterId,
      addressOf: (id) => addressBook.addressOf(id),
      clusterVersionMax: options.clusterVersionMax,
      checkPeer: (id, clusterVersionMax) => availability.phase === 'duplicate'
        ? { code: 'not-ready', reason: availability.inactiveReason! }
        : checkMember(database, id, clusterVersionMax),
      advertisedAddress: () => self.addresses?.peerAddress ?? null,
      onUnreachable: (id) => {
        const { runtime } = availability
        runtime?.reportUnreachable(id)
        runtime?.reportSnapshot(id, false)
      },
      onAddress: (id, address) => addressBook.learn(id, address),
      onRejected: (_id, { code, reason }) => {
        if (code === 'removed') this.leave('removed', reason)
        if (code === 'duplicate-instance') this.leave('duplicate', reason)
      },
      log: withNodeNames(options.logger, database),
      bufferBytesMax: options.peerBufferBytesMax,
      connect: peerClient.connect,
      ...(security !== null && { mismatch: (socket, claim) => security.mismatch(socket, claim) }),
    })
  }

  /** Until this call, the node connects to no peer. */
  start (): void {
    this.#isStarted = true
    if (this.#options.availability.runtime !== null) this.updatePeers()
  }

  peerIds (runtime: Runtime): Set<NodeId> {
    const { addressBook, self } = this.#options
    return addressBook.peers(runtime.configuration, self.nodeId)
  }

  isPeer (id: NodeId): boolean {
    const { runtime } = this.#options.availability
    return runtime !== null && this.peerIds(runtime).has(id)
  }

  /**
   * Answers the `identify` call of a peer.
   *
   * @throws Problem NOT_READY on a duplicate, because peers must not mistake it for the member
   */
  reportIdentity (founder: string | null): Identity {
    const { availability, self } = this.#options
    if (availability.phase === 'duplicate') {
      throw new Problem('NOT_READY', { reason: availability.inactiveReason! })
    }
    const { nodeId: id, clusterId, instance } = self
    return { id, clusterId, instance, ...founder && { founder } }
  }

  /** Call this when the member list or an address has changed, but not while the node joins. */
  updatePeers (): void {
    const { availability, addressBook, self, onRemoval } = this.#options
    if (availability.phase === 'duplicate') return this.transport.setPeers([])
    if (this.#isStarted) this.transport.setPeers(this.peerIds(availability.runtime!))
    if (availability.isLeaving) onRemoval?.('leaving')
    if (addressBook.isRemoved(self.nodeId)) {
      this.leave('removed', 'this node was removed from the cluster')
    }
  }

  /**
   * Stops participating until the node is restarted, even if another process with the same node id
   * has ended. The other process may have acknowledged entries that this node does not have.
   */
  leave (phase: 'removed' | 'duplicate', reason: string, duplicateFix = 'stop this process'): void {
    const { availability, discovery, logger, onRemoval } = this.#options
    const how = discovery.name === 'kubernetes' ? ': delete its volume claim, and then its pod' : ''
    const fix = phase === 'removed'
      ? `start it with an empty data directory to join again${how}`
      : duplicateFix
    if (!availability.leave(phase, `${reason}; ${fix}`)) return
    logger.error({ reason, fix }, 'left the cluster')
    this.#onLeft(reason)
    if (phase === 'duplicate') this.transport.setPeers([])
    else onRemoval?.('removed')
  }
}

function isTimeout ({ cause }: Error): boolean {
  return (cause as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT'
}
