import type { FastifyBaseLogger } from 'fastify'
import type { JoinEntry } from '../../discovery/join-list.ts'
import type { Database, NodeRecord } from '../../storage/database/database.ts'
import type { NodeId } from './core/index.ts'
import type { WriteAheadLog } from './log/index.ts'
import type { RenderProblem } from './peer-api/listener.ts'
import type { SnapshotProgress } from './snapshot-transfer/index.ts'
import type { PeerStatus } from './transport/index.ts'
import type { PeerSecurity } from './transport/security.ts'
import type { Discovery } from '../discovery/discovery.ts'

export interface RaftNodeOptions {
  nodeId: NodeId
  nodeName: string
  /** Durably stores a new id for this node, and resolves to the new id. */
  renewNodeId: () => Promise<NodeId>
  dataDir: string
  database: Database
  log: WriteAheadLog
  logger: FastifyBaseLogger
  discovery: Discovery
  /** CHANGEWELL_PEERS. If it is empty, the discovery provider decides which node forms the cluster. */
  peerList: readonly JoinEntry[]
  role: 'voter' | 'replica'
  /** The highest cluster version that this node supports. */
  clusterVersionMax: number
  /** Time for which a connected node stays a member after its removal has started. */
  drainSeconds: number
  writesPendingMax: number
  writeTimeoutSeconds: number
  leaderWaitSeconds: number
  /** Writes that take longer are logged. 0 logs no writes. */
  slowWriteMs: number
  idempotencySeconds: number
  receiptSeconds: number
  flushLogBytes: number
  uncommittedBytesMax: number
  diskSeconds: number
  clockJumpDaysMax: number | null
  snapshotBytesPerSecond: number
  requestTimeoutSeconds: number
  peerBufferBytesMax: number
  /** Null for plain TCP between nodes. */
  security: PeerSecurity | null
  renderProblem: RenderProblem
  onApplied?: (event: { commands: number, seconds: number }) => void
  /** Called on the leader for each batch of committed entries. */
  onCommitted?: (event: { quorumSeconds: number }) => void
  onSnapshot?: (event: SnapshotProgress) => void
  /** Called when this node detects a new leader or loses the leader. */
  onLeader?: () => void
  /** Called when this node learns of the start, and of the end, of its removal. Calls can repeat. */
  onRemoval?: (state: 'leaving' | 'removed') => void
}

/** The addresses that this node advertises to peers and to clients. */
export interface OwnAddresses {
  peerAddress: string
  apiAddress: string
}

/** A member from the point of view of this node. */
export interface MemberView extends NodeRecord {
  /** Index of the newest entry that the member is known to have. Null unless this node is the leader. */
  matchIndex: number | null
  /** Number of committed log entries that the member lacks. Null unless this node is the leader. */
  entriesBehind: number | null
  /** The connection to the member. Null for this node itself. */
  peer: PeerStatus | null
  /** The highest cluster version that the member supports. Null if the member is not connected to this node. */
  clusterVersionMax: number | null
}

export interface MemberReport {
  /** The node that created this report. The report shows the connections and log positions that this node knows. */
  reportedBy: NodeId
  members: MemberView[]
}
