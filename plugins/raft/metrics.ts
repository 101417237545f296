import { Gauge, type Registry } from 'prom-client'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import type { Database } from '../../storage/database/database.ts'
import { eventCounter, gauge, histogram, labeledGauge } from '../metrics/collectors.ts'
import type { LogEvent } from './log/index.ts'
import type { MemberView, RaftNodeOptions } from './node-options.ts'
import type { RaftNode } from './node.ts'

const secondsBuckets = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1, 5]
const sizeBuckets = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024]

interface RaftMetrics extends Required<Pick<RaftNodeOptions, 'onApplied' | 'onCommitted' | 'onSnapshot' | 'onLeader'>> {
  onLogEvent: (event: LogEvent) => void
  watch: (node: RaftNode, database: Database) => void
}

/** Registers the metrics of the Raft log, the state machine, peers and snapshots. */
export function raftMetrics (registry: Registry): RaftMetrics {
  const registers = [registry]
  const sync = histogram(registry, 'changewell_log_sync_seconds', 'Duration of a durable write to the Raft log', secondsBuckets)
  const syncBytes = eventCounter(registry, 'changewell_log_written_bytes_total', 'Bytes written to the Raft log')
  const batch = histogram(registry, 'changewell_log_batch_entries', 'Entries per durable write to the Raft log', sizeBuckets)
  const quorum = histogram(registry, 'changewell_quorum_wait_seconds', 'Time that written log entries wait until a majority has stored them. Reported by the leader.', secondsBuckets)
  const apply = histogram(registry, 'changewell_apply_seconds', 'Duration of applying a batch of commands to the database', secondsBuckets)
  const applyBatch = histogram(registry, 'changewell_apply_batch_commands', 'Commands per batch applied to the database', sizeBuckets)
  const applied = eventCounter(registry, 'changewell_commands_applied_total', 'Commands applied to the database')
  const leaders = eventCounter(registry, 'changewell_raft_leader_changes_total', 'Leader changes seen by this node, including the loss of a leader')
  const fetched = new Gauge({
    name: 'changewell_snapshot_fetched_bytes', help: 'Downloaded bytes of the current snapshot', registers,
  })
  const total = new Gauge({
    name: 'changewell_snapshot_total_bytes', help: 'Total bytes of the current snapshot', registers,
  })
  const installed = eventCounter(registry, 'changewell_snapshots_installed_total', 'Snapshots installed on this node')
  return {
    onLogEvent (event) {
      if (event.type !== 'sync') return
      sync.observe(event.seconds)
      syncBytes.inc(event.bytes)
      batch.observe(event.entries)
    },
    onLeader () {
      leaders.inc()
    },
    onSnapshot ({ state, bytes, totalBytes }) {
      const isOver = state === 'installed'
      fetched.set(isOver ? 0 : bytes)
      if (totalBytes !== null) total.set(isOver ? 0 : totalBytes)
      if (isOver) installed.inc()
    },
    onCommitted ({ quorumSeconds }) {
      quorum.observe(quorumSeconds)
    },
    onApplied ({ commands, seconds }) {
      apply.observe(seconds)
      applyBatch.observe(commands)
      applied.inc(commands)
    },
    watch (node, database) {
      gauge(registry, 'changewell_revision', 'Current revision', () => database.revision)
      gauge(registry, 'changewell_first_revision', 'Oldest revision in the history', () => database.firstRevision)
      gauge(registry, 'changewell_tenants', 'Number of tenants', () => database.catalog.tenantCount)
      gauge(registry, 'changewell_cache_bytes', 'Memory used by cached values', () => database.cache.bytes)
      gauge(registry, 'changewell_cluster_version', 'Cluster version that this node has applied', () => database.clusterVersion)
      gauge(registry, 'changewell_cluster_version_supported', 'Highest cluster version of the release of this node', () => supportedClusterVersion)
      gauge(registry, 'changewell_raft_term', 'Current Raft term', () => node.status.term)
      gauge(registry, 'changewell_raft_is_leader', '1 if this node is the leader', () => node.status.leader === node.status.nodeId ? 1 : 0)
      gauge(registry, 'changewell_raft_has_leader', '1 if this node knows a leader', () => node.status.leader === null ? 0 : 1)
      gauge(registry, 'changewell_raft_commit_index', 'Index of the newest committed entry', () => node.status.commitIndex)
      gauge(registry, 'changewell_raft_applied_index', 'Index of the newest applied entry', () => node.status.appliedIndex)
      gauge(registry, 'changewell_clock_ahead_seconds', 'How far the clock is ahead of the clocks of most members. Negative if behind.', () => node.clock.aheadMs / 1000)
      gauge(registry, 'changewell_clock_fault', '1 if the clock of this node or the time of the newest change is wrong', () => node.clock.fault === null ? 0 : 1)
      gauge(registry, 'changewell_writes_pending', 'Writes whose outcome is pending', () => node.pending)
      peers('changewell_peer_connected', '1 if this node is connected to the peer', ({ peer }) => peer && Number(peer.connected))
      peers('changewell_peer_last_seen_timestamp_seconds', 'Time of the last data from the peer, in seconds since 1970', ({ peer }) => (
        peer?.lastSeen == null ? null : peer.lastSeen / 1000))
      peers('changewell_peer_sent_bytes', 'Bytes sent to the peer', ({ peer }) => peer && peer.bytesSent)
      peers('changewell_peer_received_bytes', 'Bytes received from the peer', ({ peer }) => peer && peer.bytesReceived)
      peers('changewell_peer_dropped_messages', 'Messages to the peer that were dropped', ({ peer }) => peer && peer.messagesDropped)
      peers('changewell_raft_match_index', 'Index of the newest entry that the peer is known to have', ({ matchIndex, peer }) => (
        peer && matchIndex))
      peers('changewell_raft_entries_behind', 'Committed log entries that the peer lacks', ({ entriesBehind, peer }) => (
        peer && entriesBehind))

      function peers (name: string, help: string, read: (member: MemberView) => number | null): void {
        labeledGauge(registry, name, help, ['peer'], () => node.members.flatMap((member) => {
          const value = read(member)
          return value === null ? [] : [[{ peer: member.id }, value] as const]
        }))
      }
    },
  }
}
