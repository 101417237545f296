import { hostname } from 'node:os'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { gauge, labeledGauge } from './collectors.ts'

/** Exports the identity, the readiness and the limits of this node, for alert rules and dashboards. */
async function nodeMetrics (app: FastifyInstance, { version }: { version: string }): Promise<void> {
  const { config, raft, readiness } = app
  const { registry } = app.metrics
  const nodeName = config.nodeName || hostname()
  // A node can get a new id while it joins a cluster.
  labeledGauge(registry, 'changewell_node_info', 'Always 1. The labels are the id, the name and the version of this node.', ['id', 'name', 'version'], () => (
    [[{ id: raft.status.nodeId, name: nodeName, version }, 1]]))
  gauge(registry, 'changewell_ready', '1 if /readyz returns 200', () => Number(readiness.draining === null && readiness.reasons().length === 0))
  gauge(registry, 'changewell_disk_free_min_bytes', 'Free disk space below which the node rejects writes', () => config.diskFreeBytesMin)
  gauge(registry, 'changewell_writes_pending_max', 'Maximum number of writes in progress', () => config.writesPendingMax)
}

export default fp(nodeMetrics, { name: 'node-metrics', fastify: '5.x', dependencies: ['readiness', 'metrics', 'raft'] })
