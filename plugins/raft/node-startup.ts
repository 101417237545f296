import type { Listening } from '../../discovery/provider.ts'
import type { NodeId } from './core/index.ts'
import { assertVersionAllowed, DataDirectoryError } from './data-directory.ts'
import type { AddressBook } from './membership/address-book.ts'
import type { Admission } from './membership/admission.ts'
import { announceAddresses, warnAboutOtherClusters } from './membership/announcement.ts'
import type { Availability } from './membership/availability.ts'
import { ClusterBootstrap, formCluster } from './membership/bootstrap.ts'
import { readJoinRecord } from './membership/join.ts'
import type { OwnIdentity } from './membership/own-identity.ts'
import type { PeerNetwork } from './membership/peer-network.ts'
import type { SecondClusterGuard } from './membership/second-cluster-guard.ts'
import { VersionRaiser } from './membership/version-raiser.ts'
import type { OwnAddresses, RaftNodeOptions } from './node-options.ts'
import type { LeaderQueries } from './requests/leader-queries.ts'
import type { Runtime } from './runtime/runtime.ts'
import { assertLogMatchesDatabase, replayLog } from './runtime/startup.ts'
import type { Snapshots } from './snapshot-transfer/index.ts'
import { hostOf } from './transport/index.ts'
import type { PeerClient } from './transport/peer-client.ts'

export interface NodeStartupOptions extends Omit<RaftNodeOptions, 'nodeId'> {
  self: OwnIdentity
  availability: Availability
  addressBook: AddressBook
  peerClient: PeerClient
  network: PeerNetwork
  queries: LeaderQueries
  admission: Pick<Admission, 'admit'>
  /** Starts Raft. Called once, as soon as the node belongs to a cluster. */
  activate: () => Runtime
  signal: AbortSignal
}

/** The two steps of a start: `recover` before the node listens, and `announce` afterwards. */
export class NodeStartup {
  readonly #options: NodeStartupOptions
  readonly #bootstrap: ClusterBootstrap

  constructor (options: NodeStartupOptions) {
    const { self, availability } = options
    this.#options = options
    this.#bootstrap = new ClusterBootstrap({
      ...options,
      nodeId: () => self.nodeId,
      instance: self.instance,
      addresses: () => self.addresses!,
      renewNodeId: async () => { self.nodeId = await options.renewNodeId() },
      onWaiting: (reason) => availability.waiting(reason),
    })
  }

  /** See `PeerList.founder`. */
  get founder (): string | null {
    return this.#bootstrap.founder
  }

  /**
   * Recovers the data directory. A node with data continues as a member of its cluster. A new node
   * forms a cluster if the discovery provider allows this without contact to other nodes.
   * Otherwise, `announce` forms or joins a cluster. A sole voter is the leader when this resolves.
   *
   * @throws DataDirectoryError if the log and the database do not belong together
   */
  async recover (fetcher: Snapshots['fetcher'], secondCluster: SecondClusterGuard): Promise<void> {
    const { self, addressBook, database, log, logger, activate } = this.#options
    await fetcher.recover()
    if (database.isIncomplete) {
      throw new DataDirectoryError('DATABASE_LOST',
        'the node stopped while it installed a snapshot, and the snapshot file is missing. ' +
        'Delete the data directory, then start the node to join again with a new id.')
    }
    assertLogMatchesDatabase(database, log)
    assertVersionAllowed(database.clusterVersion, this.#options.clusterVersionMax)
    addressBook.joinResponse = await readJoinRecord(this.#options.dataDir)
    const isEmpty = database.clusterId === null && log.lastIndex === 0 && log.hardState.term === 0
    const isNew = isEmpty && addressBook.joinResponse === null
    if (isNew) {
      await secondCluster.forget()
      if (!await this.#bootstrap.formIfDecided()) return
      secondCluster.onFormed()
    }
    // Restored data has no Raft configuration, nor has the data of the first single-node builds.
    if (database.clusterId !== null && database.configuration === null) {
      await formCluster(log, self.nodeId, null)
    }
    await this.#bootstrap.done()
    // Read the commit index first, because the runtime may commit entries as soon as it starts.
    const { commit } = log.hardState
    await replayLog({ nodeId: self.nodeId, runtime: activate(), database, log, logger, commit })
    await secondCluster.recover()
  }

  /**
   * Determines the addresses of this node and joins a cluster if needed, then updates the member
   * list. Resolves when the member list is up to date, which can depend on other nodes.
   *
   * @throws DiscoveryError if a setting is wrong
   */
  async announce (listening: Pick<Listening, 'peer' | 'api'>): Promise<void> {
    const { self, availability, addressBook, network, discovery, activate, signal } = this.#options
    const { inactiveReason } = availability
    const members = addressBook.peerAddresses(self.nodeId)
    self.addresses = await discovery.advertise(
      { ...listening, members }, signal, (reason) => availability.waiting(reason))
    if (inactiveReason !== null) availability.waiting(inactiveReason)
    this.#checkCertificate(self.addresses)
    self.publish()
    let { runtime } = availability
    if (runtime === null) {
      addressBook.joinResponse = await this.#bootstrap.formOrJoin()
      runtime = activate()
    } else {
      // Reconnects to peers if the previous handshake did not contain the address of this node.
      network.updatePeers()
      this.#lookForOtherClusters()
    }
    self.publish()
    this.#startVersionRaiser(runtime)
    await this.#updateMemberList(self.addresses)
    self.publish()
  }

  #checkCertificate ({ peerAddress }: OwnAddresses): void {
    const { self, security, logger } = this.#options
    const reason = security?.ownMismatch({ id: self.nodeId, host: hostOf(peerAddress) }) ?? null
    if (reason !== null) logger.warn({ reason }, 'peers will reject the certificate of this node')
  }

  #lookForOtherClusters (): void {
    const { self: { clusterId }, network: { identify }, discovery, logger, signal } = this.#options
    if (clusterId === null) return
    void warnAboutOtherClusters({ clusterId, discovery, identify, logger, signal })
  }

  #startVersionRaiser (runtime: Runtime): void {
    const { network, database, queries, clusterVersionMax, logger, signal } = this.#options
    const peers = (): Set<NodeId> => network.peerIds(runtime)
    void new VersionRaiser({ database, runtime, queries, clusterVersionMax, peers, logger })
      .run(signal)
  }

  #updateMemberList (addresses: OwnAddresses): Promise<void> {
    const {
      self, nodeName, database, admission, availability, clusterVersionMax, logger, signal,
    } = this.#options
    return announceAddresses({
      nodeId: self.nodeId,
      nodeName,
      database,
      addresses,
      admit: (request) => admission.admit({ ...request, clusterVersionMax }),
      isOver: () => availability.phase === 'duplicate',
      log: logger,
      signal,
    })
  }
}
