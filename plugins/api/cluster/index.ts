import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { supportedClusterVersion } from '../../../model/cluster-version.ts'
import { Problem } from '../../../model/problem.ts'
import type { Settings } from '../../../model/types.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'
import { settingsHash } from '../../../storage/apply/settings-hash.ts'
import { rejectConditions } from '../../http/checks.ts'
import { consistencyQuery, problems, withHeaders } from '../../http/route-schemas.ts'
import { faultToleranceMeter } from './fault-tolerance.ts'
import { clusterHealthRoute } from './health.ts'
import { memberRoutes } from './members.ts'
import { nodeRoutes } from './nodes.ts'
import { assertChecksStay, checkRolloutSettings } from './rollout-settings.ts'
import { cluster as clusterSchema, settings, updatedSettings } from './schemas.ts'
import { slowWritesRoute } from './slow-writes.ts'
import { checkTenantLimits } from './tenant-limits.ts'
import { addressOf, reportOf } from './view.ts'
import { checkWebhooks } from './webhooks.ts'

const settingsTag = {
  ETag: Type.String({ description: 'Hash of the settings in double quotes, for `If-Match`. Absent before cluster version 4.', examples: ['"5f1d3a9c0b7e42d68a31c4f09e2b7d55"'] }),
}

async function cluster (instance: FastifyInstance, { version }: { version: string }): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, raft } = app
  const measureTolerance = faultToleranceMeter(instance)

  async function detailsOfMembers () {
    const [report, faultTolerance] = await Promise.all([reportOf(raft), measureTolerance()])
    return { faultTolerance, ...report }
  }

  app.get('/cluster', {
    config: { role: 'any' },
    schema: {
      operationId: 'getCluster',
      summary: 'Get the cluster status',
      description: 'Returns the leader and the members as this node knows them. If authentication is enabled, only the role `admin` gets the checksum, the fault tolerance and the details of each member.',
      tags: ['cluster'],
      response: { 200: clusterSchema, ...problems },
    },
  }, async (request) => {
    const { isAdmin } = app.access.of(request)
    const { nodeId, leader, term } = raft.status
    const members = isAdmin ? await detailsOfMembers() : { members: raft.members.map(addressOf) }
    return {
      id: nodeId,
      clusterId: database.clusterId,
      clusterVersion: database.clusterVersion,
      clusterVersionSupported: supportedClusterVersion,
      leader,
      term,
      revision: database.revision,
      ...(isAdmin ? { checksum: database.checksum } : {}),
      ...members,
    }
  })

  app.get('/cluster/settings', {
    config: { role: 'admin' },
    schema: {
      operationId: 'getClusterSettings',
      summary: 'Get the cluster settings',
      description: 'Returns the settings that all nodes share.',
      tags: ['cluster'],
      querystring: consistencyQuery,
      response: { 200: withHeaders(settings, settingsTag), ...problems },
    },
  }, async (request, reply) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    if (database.clusterVersion >= 4) reply.header('etag', `"${settingsHash(database.settings)}"`)
    return database.settings
  })

  app.put('/cluster/settings', {
    config: { role: 'admin' },
    schema: {
      operationId: 'updateClusterSettings',
      summary: 'Update the cluster settings',
      description: 'Changes the settings in the request on all nodes, without a restart. Other settings keep their values. Returns all settings, and the tenants in the request that do not exist. To change one item of a list safely, send the `ETag` of `GET /cluster/settings` in `If-Match`. The status is then 412 if any setting has changed.',
      tags: ['cluster'],
      // The example is an empty object, because a request without settings changes nothing.
      body: Type.Partial(settings, { additionalProperties: false, examples: [{}] }),
      response: { 200: updatedSettings, ...problems },
    },
  }, async (request) => {
    const condition = conditionOf(request)
    checkWebhooks(request.body.webhooks ?? [])
    checkTenantLimits(request.body.tenants ?? [])
    checkRolloutSettings(request.body)
    assertChecksStay(database.settings, request.body)
    const outcome = await raft.propose({ kind: 'settings', settings: request.body, ...condition, ...app.authorOf(request) })
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
    const missingTenants = missingIn(database.catalog, request.body)
    return { ...database.settings, ...(missingTenants.length === 0 ? {} : { missingTenants }) }
  })

  clusterHealthRoute(instance, version)
  memberRoutes(instance)
  nodeRoutes(instance)
  slowWritesRoute(instance)
}

/** @throws Problem INVALID_FIELD */
function conditionOf (request: FastifyRequest): { expectedHash?: string } {
  rejectConditions(request, ['if-none-match'])
  const tag = request.headers['if-match']
  if (tag === undefined) return {}
  // A proxy that compresses the response marks its tag as weak.
  const [, expectedHash] = /^(?:W\/)?"([0-9a-f]{32})"$/.exec(tag) ?? []
  if (expectedHash === undefined) throw new Problem('INVALID_FIELD', { field: 'if-match', reason: 'must be one entity tag from GET /cluster/settings' })
  return { expectedHash }
}

/** Returns the tenants in the settings that do not exist. */
function missingIn (
  catalog: Catalog, { tenants = [], webhooks = [], defaultStages = [] }: Partial<Settings>
): string[] {
  const names = new Set([...tenants, ...webhooks, ...defaultStages].map(({ tenant }) => tenant))
  return [...names].filter((name) => name !== undefined && catalog.tenant(name) === null) as string[]
}

export default fp(cluster, { name: 'api/cluster', fastify: '5.x', encapsulate: true, dependencies: ['extension-state', 'storage', 'raft', 'auth', 'replicated-access', 'readiness', 'metrics', 'tls'] })
