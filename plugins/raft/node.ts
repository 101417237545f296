import type { Listening } from '../../discovery/provider.ts'
import { Problem } from '../../model/problem.ts'
import type { Outcome, CommandDraft, WriteDraft } from '../../model/types.ts'
import { ActiveNode } from './active-node.ts'
import { ClusterClock } from './cluster-clock.ts'
import type { NodeId } from './core/index.ts'
import { AddressBook } from './membership/address-book.ts'
import { Admission } from './membership/admission.ts'
import { Availability } from './membership/availability.ts'
import { effectiveMember } from './membership/effective-member.ts'
import { bestTransferee, transferLeadership } from './membership/leadership-transfer.ts'
import { MemberList, reportTimeoutMs } from './membership/member-list.ts'
import { OwnIdentity } from './membership/own-identity.ts'
import { PeerNetwork } from './membership/peer-network.ts'
import { SecondClusterGuard } from './membership/second-cluster-guard.ts'
import type { MemberReport, MemberView, RaftNodeOptions } from './node-options.ts'
import { NodeStartup } from './node-startup.ts'
import type { PeerClient } from './transport/peer-client.ts'
import { PeerDispatcher } from './peer-api/dispatcher.ts'
import { PeerListener } from './peer-api/listener.ts'
import type { Consensus, ConsensusStatus, Origin } from './requests/consensus.ts'
import { LeaderQueries } from './requests/leader-queries.ts'
import { ReceiptIssuer } from './requests/receipts.ts'
import { ReadPacer } from './read-pacer.ts'
import { Router } from './requests/router.ts'
import { SlowWrites } from './requests/slow-writes.ts'
import type { WriteGate } from './requests/write-pipeline.ts'
import type { LeaderTime } from './runtime/expiry-clock.ts'
import type { Runtime } from './runtime/runtime.ts'
import { openSnapshots, type Snapshots } from './snapshot-transfer/index.ts'
import { connectOf } from './transport/security.ts'

/** A node of the cluster. Connects the runtime with its peers, snapshots and the member list. */
export class RaftNode implements Consensus {
  /** Queries that only the leader can answer. */
  readonly leaderQueries: LeaderQueries
  readonly receipts: ReceiptIssuer
  readonly clock: ClusterClock
  readonly slowWrites: SlowWrites
  readonly #options: RaftNodeOptions
  readonly #self: OwnIdentity
  readonly #router: Router
  readonly #reads = new ReadPacer()
  readonly #network: PeerNetwork
  readonly #listener: PeerListener
  readonly #snapshots: Snapshots
  readonly #availability: Availability
  readonly #startup: NodeStartup
  readonly #secondCluster: SecondClusterGuard
  readonly #addressBook: AddressBook
  readonly #members: MemberList
  readonly #admission: Admission
  readonly #dispatcher: PeerDispatcher
  readonly #closing = new AbortController()
  /** Null while the node is joining. */
  #active: ActiveNode | null = null

  private constructor (
    options: RaftNodeOptions, self: OwnIdentity, addressBook: AddressBook, snapshots: Snapshots, peerClient: PeerClient
  ) {
    const { database, logger } = options
    const nodeId = (): NodeId => self.nodeId
    const noLeaderReason = (): string => this.noLeaderReason
    const addressOf = (id: NodeId): string | null => addressBook.addressOf(id)
    const clock = this.clock = new ClusterClock(options)
    this.#options = options
    this.#self = self
    this.#addressBook = addressBook
    this.#snapshots = snapshots
    const availability = this.#availability = new Availability({
      nodeId,
      peers: () => this.#network.transport.peers(),
      addressOf,
      member: () => effectiveMember(database, self.nodeId),
    })
    this.#secondCluster = new SecondClusterGuard({
      ...options, onDetected: (reason, fix) => this.#network.leave('duplicate', reason, fix),
    })
    const network = this.#network = new PeerNetwork({ ...options, self, availability, addressBook, peerClient }, {
      onMessage: (message) => this.#dispatcher.receive(message),
      onRequest: (from, method, body) => this.#dispatcher.answer(from, method, body),
      onClock: (id, time) => clock.observe(id, time),
      onOtherCluster: (hello) => this.#secondCluster.onCall(hello),
      onLeft: (reason) => this.#router.failAll(reason),
    })
    const { transport, identify } = network
    this.receipts = new ReceiptIssuer({ database, clock, retentionSeconds: options.receiptSeconds })
    this.slowWrites = new SlowWrites({ limitMs: options.slowWriteMs, nodeId, logger })
    const { receipts, slowWrites } = this
    this.#router = new Router({ ...options, clock, transport, receipts, slowWrites, noLeaderReason })
    const queries = this.leaderQueries = new LeaderQueries({
      transport, nodeId, leader: () => this.#active?.runtime.leader ?? null, noLeaderReason,
    })
    queries.handle('best-transferee', () => (
      bestTransferee(this.#active!.runtime.status.members, database.nodes, self.nodeId)))
    queries.handle('end-drain', (id) => this.#active!.drains.end(id as NodeId))
    this.#members = new MemberList({ ...options, self, availability, transport, queries })
    this.#admission = new Admission({
      identify,
      nodeId,
      database,
      addresses: addressBook,
      transport,
      runtime: () => availability.phase === 'active' ? availability.runtime : null,
      propose: (draft) => this.propose(draft),
      noLeaderReason,
    })
    this.#dispatcher = new PeerDispatcher({
      runtime: () => availability.runtime,
      appliedIndex: () => database.applied.index,
      router: this.#router,
      admission: this.#admission,
      queries,
      fetched: snapshots.fetcher,
      transport,
      log: logger,
    })
    this.#startup = new NodeStartup({
      ...options,
      self,
      availability,
      addressBook,
      peerClient,
      network,
      queries,
      admission: this.#admission,
      activate: () => this.#activate(),
      signal: this.#closing.signal,
    })
    this.#listener = new PeerListener({
      ...options,
      transport,
      images: snapshots.images,
      imageAt: (index, term) => snapshots.creator.file(index, term),
      addressOf,
      isMember: (id) => network.isPeer(id),
      join: async (request) => {
        await this.#secondCluster.waiting
        return await this.#admission.admit(request)
      },
      identity: () => network.reportIdentity(this.#startup.founder),
      log: logger,
    })
  }

  /** Creates the node and recovers its data directory. See `NodeStartup.recover`. */
  static async open (options: RaftNodeOptions): Promise<RaftNode> {
    const addressBook = new AddressBook(options.database)
    const self = new OwnIdentity(options, addressBook)
    const peerClient = { connect: connectOf(options.security), self: () => self.caller }
    const snapshots = await openSnapshots({
      ...options,
      addressOf: (id) => addressBook.addressOf(id),
      caller: peerClient,
      onProgress: (event) => options.onSnapshot?.(event),
    })
    const node = new RaftNode(options, self, addressBook, snapshots, peerClient)
    await node.#startup.recover(snapshots.fetcher, node.#secondCluster)
    return node
  }

  get nodeId (): NodeId {
    return this.#self.nodeId
  }

  get isLeader (): boolean {
    return this.#availability.isLeader
  }

  get isRemoved (): boolean {
    return this.#availability.phase === 'removed'
  }

  get isDuplicate (): boolean {
    return this.#availability.phase === 'duplicate'
  }

  /** See `Availability.isLeaving`. */
  get isLeaving (): boolean {
    return this.#availability.isLeaving
  }

  /** See `Availability.lacksOnlyLeader`. */
  get lacksOnlyLeader (): boolean {
    return this.#availability.lacksOnlyLeader
  }

  /** The error after which this node cannot write until it is restarted, or null. */
  get failure (): Error | null {
    return this.#active?.runtime.failure ?? null
  }

  /** See `Runtime.leaderTime`. */
  get leaderTime (): LeaderTime | null {
    return this.#active?.runtime.leaderTime ?? null
  }

  get status (): ConsensusStatus {
    const { database, log } = this.#options
    const runtime = this.#active?.runtime
    const status = runtime?.status
    return {
      nodeId: this.#self.nodeId,
      leader: runtime?.leader ?? null,
      term: status?.term ?? log.hardState.term,
      lastIndex: log.lastIndex,
      commitIndex: status?.commit ?? log.hardState.commit,
      appliedIndex: database.applied.index,
    }
  }

  /** Number of requests whose callers wait for a result. */
  get pending (): number {
    return this.#router.pending
  }

  /** Why the node is not ready to serve, or null. */
  get notReadyReason (): string | null {
    return this.#availability.notReadyReason
  }

  /** Returns why this node cannot accept a request, or null. */
  refusalOf (draft: CommandDraft): Problem | null {
    return this.#availability.writeRefusal ?? this.#router.refusalOf(draft)
  }

  /** See `SecondClusterGuard.waiting`. */
  get firstWriteDelay (): Promise<void> | null {
    return this.#secondCluster.waiting
  }

  /** Which voters are missing, or null while a majority of the voters is reachable. */
  get noMajorityReason (): string | null {
    return this.#availability.noMajorityReason
  }

  /** Which voters this node cannot reach, or null. */
  get unreachableVoters (): string | null {
    return this.#availability.unreachableVoters
  }

  get noLeaderReason (): string {
    return this.#availability.noLeaderReason
  }

  /** The member list, with what this node knows about each member. */
  get members (): MemberView[] {
    return this.#members.views
  }

  /** See `MemberList.report`. */
  reportMembers (): Promise<MemberReport> {
    return this.#members.report()
  }

  /** Calls a peer on a new connection. Rejects with PeerCallError if that fails. */
  async probe (peerAddress: string): Promise<void> {
    await this.#network.identify(peerAddress, reportTimeoutMs)
  }

  /** The leader passes each write through all gates. */
  addWriteGate (gate: WriteGate): void {
    this.#router.pipeline.add(gate)
  }

  /** The leader refuses a request from another node if this function returns a problem. */
  checkForwarded (check: (draft: CommandDraft) => Problem | null): void {
    this.#router.forwardedRefusal = check
  }

  /** True if authentication was on when this node joined its cluster. */
  get hasJoinedSecured (): boolean {
    return this.#addressBook.joinResponse?.isSecured === true
  }

  /** Call this when all gates are added. Until then, requests wait for a leader, and the node connects to no peer. */
  start (): void {
    this.#router.pipeline.open()
    this.#network.start()
  }

  propose (draft: CommandDraft, origin?: Origin): Promise<Outcome> {
    const { waiting } = this.#secondCluster
    if (waiting !== null && draft.kind !== 'node') return waiting.then(() => this.#router.propose(draft, origin))
    return this.#router.propose(draft, origin)
  }

  async append (draft: WriteDraft, origin?: Origin): Promise<string> {
    if (this.#secondCluster.waiting !== null) await this.#secondCluster.waiting
    return this.receipts.textOf(await this.#router.append(draft, origin), draft)
  }

  /** True if a read on this node needs no barrier, because this node is the only voter. */
  get isCurrent (): boolean {
    const { runtime, inactiveReason } = this.#availability
    return inactiveReason === null && runtime?.isSoleLeader === true
  }

  async readBarrier (): Promise<void> {
    const { runtime, inactiveReason } = this.#availability
    if (runtime === null || inactiveReason !== null) throw new Problem('NO_LEADER', { reason: this.noLeaderReason })
    await runtime.readBarrier()
  }

  /** True if `pacedReadBarrier` would not wait. */
  get canReadNow (): boolean {
    return this.isCurrent && this.pending === 0
  }

  /** Like `readBarrier`, but on the only voter, a backlog of reads takes turns with the pending writes. */
  pacedReadBarrier (): Promise<void> {
    return this.isCurrent && this.pending > 0 ? this.#reads.wait() : this.readBarrier()
  }

  /** Opens the peer port. Resolves to the listen address as host:port. */
  async listen (host: string, port: number): Promise<string> {
    const address = await this.#listener.listen(host, port)
    this.#secondCluster.onListening(host)
    return address
  }

  /** See `NodeStartup.announce`. Also resolves if the node closes first. */
  async announce (listening: Pick<Listening, 'peer' | 'api'>): Promise<void> {
    await this.#startup.announce(listening).catch((error: unknown) => {
      if (!this.#closing.signal.aborted) throw error
    })
  }

  /**
   * Asks the leader which follower should become the next leader. Resolves to null if there is no suitable follower.
   *
   * @throws Problem NO_LEADER
   */
  async bestTransferee (): Promise<NodeId | null> {
    return await this.leaderQueries.ask('best-transferee', null) as NodeId | null
  }

  /**
   * Transfers leadership to a node. If `to` is null and this node is the leader, the best follower becomes the leader.
   * Resolves to false if the transfer did not succeed within three election timeouts.
   */
  async transferLeadership (to: NodeId | null): Promise<boolean> {
    const { database } = this.#options
    const runtime = this.#active?.runtime
    return runtime !== undefined && await transferLeadership({ runtime, database, nodeId: this.#self.nodeId, to })
  }

  /** See `MemberList.waitForRole`. */
  waitForRole (id: NodeId, timeoutMs: number): Promise<boolean> {
    return this.#members.waitForRole(id, timeoutMs)
  }

  /** Transfers leadership, finishes pending writes, and closes the node. */
  async close (): Promise<void> {
    this.#closing.abort()
    if (this.#active?.runtime.isLeader === true) await this.transferLeadership(null)
    await this.#router.drain(this.#options.writeTimeoutSeconds * 1000)
    await this.#active?.runtime.flushLearners()
    this.#active?.stopMembership()
    this.#snapshots.fetcher.close()
    this.#router.close()
    // The listener waits for open connections, so close the transport first.
    await this.#network.transport.close()
    await this.#listener.close()
    await this.#active?.runtime.close()
    await this.#snapshots.creator.close()
  }

  #activate (): Runtime {
    const { logger } = this.#options
    this.#active = new ActiveNode({
      ...this.#options,
      clock: this.clock,
      nodeId: this.#self.nodeId,
      availability: this.#availability,
      addresses: this.#addressBook,
      identify: this.#network.identify,
      reachability: this.#admission.reachability,
      propose: (draft) => this.propose(draft),
      snapshots: this.#snapshots,
      transport: this.#network.transport,
      onSnapshotInstalled: (index) => { void this.#dispatcher.reportInstalled(index, this.#closing.signal) },
      onPeersChange: () => this.#network.updatePeers(),
      onFailure: (error) => {
        logger.fatal({ err: error }, 'storage failed, restart required')
        this.#router.failAll(error.message, error)
      },
    })
    const { runtime } = this.#active
    this.#availability.activate(runtime)
    this.#router.attach(runtime, () => this.#availability.writeRefusal)
    this.#network.updatePeers()
    runtime.start()
    return runtime
  }
}
