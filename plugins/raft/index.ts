import { hostname } from 'node:os'
import { join } from 'node:path'
import type { FastifyBaseLogger, FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { readPeerList } from '../../discovery/join-list.ts'
import { reserveOf } from '../../model/fairness.ts'
import { LostMemberRemoval } from './membership/lost-member-removal.ts'
import { WriteAheadLog } from './log/index.ts'
import { raftMetrics } from './metrics.ts'
import { createNodeId, loadNodeId } from './data-directory.ts'
import { RaftNode } from './node.ts'

export { assertDataPresent, assertNotRestoring } from './data-directory.ts'
export { assertNotRecovering } from './recovery/cluster-recovery.ts'

declare module 'fastify' {
  interface FastifyInstance {
    raft: RaftNode
  }
}

/** The readiness probe of the manifests fails within ten seconds, and the Service needs a moment more. */
const kubernetesDrainSeconds = 15

const logMessages = {
  'tail-truncated': ['warn', 'removed incomplete write from the end of the raft log'],
  'segment-created': ['debug', 'created raft log segment'],
  'segment-removed': ['debug', 'removed raft log segment'],
  'segment-create-failed': ['error', 'failed to create raft log segment, retrying'],
  'segment-remove-failed': ['warn', 'failed to remove raft log segment'],
} as const

/** Opens the Raft log, recovers the database from it, and starts the node. */
async function raft (app: FastifyInstance): Promise<void> {
  const { config, database, renderProblem } = app
  const metrics = raftMetrics(app.metrics.registry)
  const log = await WriteAheadLog.open({
    directory: join(config.dataDir, 'log'),
    segmentBytes: config.logSegmentBytes,
    onEvent: (event) => {
      metrics.onLogEvent(event)
      if (event.type === 'sync') return
      const [level, message] = logMessages[event.type]
      const { type, error: err, ...fields } = { error: undefined, ...event }
      app.log[level]({ ...fields, err }, message)
    },
  })
  app.addHook('onClose', () => log.close())
  const { term, vote } = log.hardState
  // In term 0, a node has not voted or stored anything yet.
  const nodeId = await loadNodeId(config.dataDir, { isNew: term === 0 && database.applied.index === 0, vote })
  const node = await RaftNode.open({
    nodeId,
    nodeName: config.nodeName || hostname(),
    renewNodeId: () => createNodeId(config.dataDir),
    dataDir: config.dataDir,
    database,
    log,
    logger: app.log,
    discovery: app.discovery,
    peerList: readPeerList(config.peers),
    role: config.role,
    clusterVersionMax: config.clusterVersionMax,
    drainSeconds: config.drainSeconds ?? (config.discovery === 'kubernetes' ? kubernetesDrainSeconds : 0),
    writesPendingMax: config.writesPendingMax,
    writeTimeoutSeconds: config.writeTimeoutSeconds,
    leaderWaitSeconds: config.leaderWaitSeconds,
    slowWriteMs: config.slowWriteMs,
    idempotencySeconds: config.idempotencySeconds,
    receiptSeconds: config.receiptSeconds,
    flushLogBytes: config.flushLogBytes,
    uncommittedBytesMax: config.uncommittedBytesMax + reserveOf(config.uncommittedBytesMax),
    diskSeconds: config.diskSeconds,
    clockJumpDaysMax: config.clockJumpDaysMax,
    snapshotBytesPerSecond: config.snapshotBytesPerSecond,
    requestTimeoutSeconds: config.requestTimeoutSeconds,
    peerBufferBytesMax: config.peerBufferBytesMax,
    security: app.tls.peers,
    renderProblem,
    onApplied: metrics.onApplied,
    onCommitted: metrics.onCommitted,
    onSnapshot: metrics.onSnapshot,
    onLeader: metrics.onLeader,
    // Behind a load balancer, only a new connection reaches another node.
    onRemoval: (state) => {
      app.connections.endKeepAlive()
      if (state === 'removed') app.connections.closeIdle()
    },
  })
  const lostMembers = config.removeGoneSeconds === 0
    ? null
    : new LostMemberRemoval({
      seconds: config.removeGoneSeconds,
      // The discovery plugin refuses this setting if the provider lacks the method.
      isGone: (id, signal) => app.discovery.isGone!(id, signal),
      isLeader: () => node.isLeader,
      members: () => node.members,
      propose: (draft) => node.propose(draft),
      log: app.log,
    })
  const clockMonitor = watchClock(node, app.log)
  metrics.watch(node, database)
  app.readiness.drainWhile(() => node.isLeaving ? 'the node is leaving the cluster' : null)
  app.readiness.register('raft', () => node.notReadyReason)
  app.readiness.register('clock-jump', () => node.isLeader ? node.clock.jumpReason : null)
  app.readiness.registerWarning('voters', () => node.unreachableVoters)
  app.readiness.registerWarning('clock', () => node.clock.fault?.reason ?? null)
  app.decorate('raft', node)
  // Later plugins add the gates that each write must pass.
  app.addHook('onReady', async () => node.start())
  // Transfer leadership first, so that clients can write while this node completes its remaining requests.
  app.addHook('preClose', async () => { await node.transferLeadership(null) })
  app.addHook('onClose', async () => {
    clearInterval(clockMonitor)
    await lostMembers?.close()
    await node.close()
  })
}

/** Logs each new fault of the clock. */
function watchClock ({ clock }: RaftNode, log: FastifyBaseLogger): NodeJS.Timeout {
  let logged: string | null = null
  return setInterval(() => {
    const { fault } = clock
    if (fault !== null && fault.kind !== logged) log.error({ reason: fault.reason }, 'wrong clock')
    if (fault === null && logged !== null) log.info('clock is correct again')
    logged = fault?.kind ?? null
  }, 1000).unref()
}

export default fp(raft, {
  name: 'raft', fastify: '5.x', dependencies: ['storage', 'metrics', 'readiness', 'problems', 'tls', 'discovery', 'shutdown'],
})
