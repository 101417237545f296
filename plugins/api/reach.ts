import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import { validateTenantName } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../lib/schema-type.ts'
import { sourcesOf } from '../../storage/read/inheritance.ts'
import { reachListedMax, reachReadsMax, readReach } from '../../storage/plan/key-reach.ts'
import { PendingWrite } from '../../storage/plan/pending-write.ts'
import { checkFault, checkKey } from '../http/checks.ts'
import { keyLimits, tenantNameLimits } from '../http/limits.ts'
import { collectionParams, consistencyQuery, problems } from '../http/route-schemas.ts'

const body = Type.Object({
  keys: Type.Array(Type.String({ limits: keyLimits }), { minItems: 1, maxItems: 100, description: 'Names of the keys. The keys need not exist.' }),
  changes: Type.Optional(Type.Array(Type.Object({
    type: Type.Enum(['put', 'delete', 'tenant-create', 'tenant-delete', 'collection-create', 'collection-delete', 'collection-update']),
    tenant: Type.String({ description: 'Name of the tenant.', limits: tenantNameLimits }),
    key: Type.Optional(Type.String({ description: 'Name of the key, for a put or a deletion.' })),
    ring: Type.Optional(Type.Boolean({ description: 'True if the new tenant is a ring.' })),
    shared: Type.Optional(Type.Boolean({ description: 'The new sharing, for `collection-update`.' })),
  }, { additionalProperties: false }), {
    maxItems: 10_000,
    description: 'The other changes that the same write makes to the descendants and to the collections with this name, in order. The lists then describe the state after the write.',
  })),
}, { additionalProperties: false, examples: [{ keys: ['checkout'] }] })

export const reach = Type.Object({
  shared: Type.Boolean({ description: 'False if the collection is shared neither now nor after `changes`. The lists then contain only rings.' }),
  keys: Type.Array(Type.Object({
    key: Type.String({ description: 'Name of the key.' }),
    reaches: Type.Array(Type.String(), { description: `The first ${reachListedMax} descendants that get the key from this collection.` }),
    reachesCount: Type.Integer({ minimum: 0, description: 'Number of all these descendants.' }),
    overriddenBy: Type.Array(Type.String(), { description: `The first ${reachListedMax} descendants that have a value of their own instead.` }),
    overriddenByCount: Type.Integer({ minimum: 0, description: 'Number of all these descendants.' }),
    rings: Type.Optional(Type.Array(Type.String(), { description: `The first ${reachListedMax} rings that get the key even if the collection is not shared. Absent if there are none.` })),
    ringsCount: Type.Optional(Type.Integer({ minimum: 0, description: 'Number of all these rings.' })),
  }), {
    description: `In the order of the request. Each key needs one read for each descendant that has a collection with this name. Keys that exceed ${reachReadsMax} reads in total are omitted, except the first key.`,
  }),
}, {
  examples: [{
    shared: true,
    keys: [{ key: 'checkout', reaches: ['acme/dev', 'acme/staging'], reachesCount: 2, overriddenBy: ['acme/production'], overriddenByCount: 1 }],
  }],
})

/** The route that shows which tenants a change of a shared value would affect. */
async function reachRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.post('/tenants/:tenant/collections/:collection/reach', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'getReach',
      summary: 'List the tenants that inherit keys',
      description: 'Returns the descendants that a change of each key would affect, and those that override the key. Descendants that inherit the key from a nearer tenant are in neither list. Changes nothing. Returns 404 if the tenant or the collection does not exist.',
      tags: ['collections'],
      params: collectionParams(),
      querystring: consistencyQuery,
      body,
      response: { 200: reach, ...problems },
    },
  }, async (request) => {
    const { tenant: reference, collection } = request.params
    const { keys, changes = [] } = request.body
    for (const [at, key] of keys.entries()) checkKey(key, config.keyBytesMax, `/keys/${at}`)
    for (const [at, { tenant }] of changes.entries()) checkFault(validateTenantName(tenant), `/changes/${at}/tenant`)
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    // The tenant may have been renamed during the read barrier.
    app.access.of(request).assert('read', reference)
    const tenant = database.catalog.existingTenant(reference)
    if (sourcesOf(database.catalog, tenant, collection).length === 0) {
      throw new Problem('COLLECTION_NOT_FOUND', { tenant: tenant.name, collection })
    }
    const pending = changes.map(({ ring, shared = false, ...change }) => ({
      ...change,
      ...!change.type.startsWith('tenant-') && { collection },
      ...ring === true && { ring },
      ...change.type === 'collection-update' && { data: encodeCollectionUpdate({ shared }).toString() },
    }))
    return await readReach(database, tenant, collection, keys, new PendingWrite({ changes: pending, compare: [] }))
  })
}

export default fp(reachRoute, { name: 'api/reach', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth'] })
