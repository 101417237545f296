import type { FastifyInstance } from 'fastify'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import type { Risk } from '../../../model/risk.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { Health, healthOf } from '../health/report.ts'
import { problems } from '../../http/route-schemas.ts'
import { riskFinder } from './risks/index.ts'
import { exampleMember, nodeId } from './schemas.ts'

/** Time after which a node counts as not responding */
const timeoutMs = 1500

const plugins = Type.Array(Type.Object({
  name: Type.String({ description: 'Name of the plugin.' }),
  digest: Type.Optional(Type.String({ description: 'Identifies the content of its main file. Absent if a program has passed the plugin to `startNode`.' })),
}), { description: 'Plugins that the node has loaded, in their order. Absent if the node does not respond.' })

/** A node of an earlier release has no plugins. */
type NodeReport = Static<typeof Health> & { plugins?: Static<typeof plugins> }

export const clusterHealth = Type.Object({
  nodes: Type.Array(Type.Object({
    id: nodeId,
    health: Type.Union([Health, Type.Null()], { description: 'Response of `GET /health` on this node. Null if the node does not respond to this node.' }),
    authFiles: Type.Optional(Type.Record(Type.String(), Type.String(), { description: 'Digest of each authentication file that the node has loaded, by the name of its setting. Absent if the node does not respond, or runs an older release.' })),
    plugins: Type.Optional(plugins),
    risks: Type.Optional(Type.Array(Type.Object({
      problem: Type.String({ description: 'The cause, for people to read.' }),
      solution: Type.String({ description: 'How to remove the cause.' }),
      date: Type.Optional(Type.String({ format: 'date-time', description: 'Time of the expiry. Absent if the harm starts with a restart.' })),
    }), { description: 'Conditions that will stop the node or its users at the next restart, or within 30 days. Absent if the node does not respond in time, or runs an older release.' })),
  }), { description: 'Members of the cluster.' }),
}, { examples: [{ nodes: [{ id: exampleMember.id, health: null }] }] })

/** Lets clients see the health of nodes to which they cannot connect. */
export function clusterHealthRoute (app: FastifyInstance, version: string): void {
  const { raft } = app
  const ownPlugins = app.extensions.plugins.map(({ name, digest }) => ({ name, digest }))
  raft.leaderQueries.handleOnNode('health', () => ({ ...healthOf(app, version), plugins: ownPlugins }))
  raft.leaderQueries.handleOnNode('auth-files', () => app.access.fileDigests())
  raft.leaderQueries.handleOnNode('risks', riskFinder(app))
  app.get('/cluster/health', {
    config: { role: 'admin' },
    logLevel: 'warn',
    schema: {
      operationId: 'getClusterHealth',
      summary: 'Get the health of all nodes',
      description: 'Returns the version, the disk space, the plugins, the risks and the result of each health check for every member of the cluster.',
      tags: ['cluster'],
      response: { 200: clusterHealth, ...problems },
    },
  }, async (): Promise<Static<typeof clusterHealth>> => ({
    nodes: await Promise.all(raft.members.map(async ({ id }) => {
      const ask = <Answer>(name: string): Promise<Answer | null> => (
        raft.leaderQueries.askNode(id, name, timeoutMs).catch(() => null) as Promise<Answer | null>)
      const [health, authFiles, risks] = await Promise.all([
        ask<NodeReport>('health'), ask<Record<string, string>>('auth-files'), ask<Risk[]>('risks'),
      ])
      // A node of version 1 does not state its version, but the response requires it.
      if (health !== null) health.clusterVersionMax ??= firstClusterVersion
      return {
        id,
        health,
        ...(health !== null && { plugins: health.plugins ?? [] }),
        ...(authFiles !== null && { authFiles }),
        ...(risks !== null && { risks }),
      }
    })),
  }))
}
