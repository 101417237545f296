import type { CommandDraft, Outcome } from '../../model/types.ts'
import type { ClusterClock } from './cluster-clock.ts'
import type { MemberChange, NodeId } from './core/index.ts'
import type { AddressBook } from './membership/address-book.ts'
import type { Availability } from './membership/availability.ts'
import { Drains } from './membership/drains.ts'
import { LeadershipLog } from './membership/leadership-log.ts'
import { bestTransferee } from './membership/leadership-transfer.ts'
import { withNodeNames } from './membership/node-names-log.ts'
import { PeerLocator } from './membership/peer-locator.ts'
import type { ReachabilityCheck } from './membership/reachability-check.ts'
import { startReconciler } from './membership/reconciler.ts'
import { Replacement } from './membership/replacement.ts'
import type { RaftNodeOptions } from './node-options.ts'
import type { Identify } from './transport/identity.ts'
import { Runtime } from './runtime/runtime.ts'
import type { Snapshots } from './snapshot-transfer/index.ts'
import type { Transport } from './transport/index.ts'

export interface ActiveNodeOptions extends RaftNodeOptions {
  clock: ClusterClock
  availability: Availability
  addresses: AddressBook
  identify: Identify
  reachability: Pick<ReachabilityCheck, 'isAlive'>
  propose: (draft: CommandDraft) => Promise<Outcome>
  snapshots: Snapshots
  transport: Transport
  onSnapshotInstalled: (index: number) => void
  /** Called when the member list or the address of a peer changed. */
  onPeersChange: () => void
  /** Called when storage fails. The node cannot write until it is restarted. */
  onFailure: (error: Error) => void
}

/** The parts of a node that exist only while it participates in a cluster. */
export class ActiveNode {
  readonly runtime: Runtime
  readonly drains: Drains
  readonly #reconciler: NodeJS.Timeout
  readonly #peerLocator: PeerLocator

  constructor (options: ActiveNodeOptions) {
    const {
      nodeId, database, logger, availability, snapshots, transport, onSnapshotInstalled, onPeersChange, onLeader,
    } = options
    const leadership = new LeadershipLog({
      nodeId, hasPeers: () => transport.peers().length > 0, logger: withNodeNames(logger, database),
    })
    let leader: NodeId | null = null
    this.runtime = new Runtime({
      ...options,
      noLeaderReason: () => availability.noLeaderReason,
      send: (message) => transport.send(message),
      snapshot: (since) => snapshots.creator.latest(since),
      install: async (snapshot) => {
        await snapshots.fetcher.install(snapshot)
        onSnapshotInstalled(snapshot.index)
      },
      keepFrom: () => snapshots.creator.keepFrom,
      onSoftState: (state) => {
        if (state.leader !== leader) onLeader?.()
        leader = state.leader
        leadership.changed(state, this.runtime.status.term)
      },
      onTrace: (event) => leadership.trace(event),
      onLeaderDiskHang: () => {
        const { members, transferee } = this.runtime.status
        const best = bestTransferee(members, database.nodes, nodeId)
        if (transferee !== null || best === null) return
        logger.warn({ transferee: best }, 'disk does not respond, transferring leadership')
        this.runtime.transferLeadership(best)
      },
      onDiskRefusal: (error) => {
        availability.diskError = error
        if (error !== null) logger.error({ err: error }, 'raft log append failed, retrying')
      },
    })
    const { addresses, reachability, propose, drainSeconds } = options
    const isConnected = (id: NodeId): boolean => transport.peers().some((peer) => peer.id === id && peer.connected)
    this.drains = new Drains(drainSeconds, isConnected)
    const replacement = new Replacement({
      nodes: () => database.nodes,
      isAlive: async ({ id }) => await reachability.isAlive(id, addresses.addressOf(id) ?? '') || isConnected(id),
      leadsMajority: () => availability.isLeader && availability.noMajorityReason === null,
      propose,
      log: logger,
    })
    this.#reconciler = startReconciler({
      database,
      runtime: this.runtime,
      nodeId,
      replacement,
      drains: this.drains,
      isConnected,
      onChange: (changes: readonly MemberChange[]) => logger.info({ changes }, 'changing raft configuration'),
    })
    this.#peerLocator = new PeerLocator({ ...options, onAddressChange: onPeersChange })
    database.onNodesChange(onPeersChange)
    database.onRestore(onPeersChange)
  }

  /** After this call, this node proposes no membership changes. The runtime can still finish its writes. */
  stopMembership (): void {
    clearInterval(this.#reconciler)
    this.#peerLocator.close()
  }
}
