import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import type { Static } from 'typebox'
import type { Access } from '../auth/callers/caller.ts'
import { pageLimits, referenceLimits } from '../http/limits.ts'
import { pageOf } from '../http/pages.ts'
import { consistency, problems } from '../http/route-schemas.ts'

const query = Type.Object({
  tenant: Type.Optional(Type.String({
    description: 'Name or id of a tenant. Lists only this tenant and its child tenants.', examples: ['acme'], limits: referenceLimits,
  })),
  after: Type.Optional(Type.String({ description: 'Starts the page after this tenant name.', examples: ['acme/deployments'] })),
  limit: Type.Optional(Type.Integer({
    minimum: 1,
    description: 'Maximum number of tenants on the page. The default is the largest allowed number.',
    examples: [100],
    limits: pageLimits,
  })),
  consistency,
}, { additionalProperties: false })

const counters = {
  keys: Type.Integer({ minimum: 0, description: 'Number of keys.' }),
  bytes: Type.Integer({ minimum: 0, description: 'Size of the values of these keys.' }),
  historyChanges: Type.Integer({ minimum: 0, description: 'Number of changes in the history.' }),
  historyBytes: Type.Integer({ minimum: 0, description: 'Size of these changes.' }),
}

const example = { keys: 120, bytes: 48_000, historyChanges: 900, historyBytes: 410_000 }

export const usage = Type.Object({
  total: Type.Optional(Type.Object(counters, {
    description: 'Usage of the requested tenant, or of the whole database. It includes the history of deleted tenants. Absent if the caller may not read all of this data.',
  })),
  tenants: Type.Array(Type.Object({
    name: Type.String({ description: 'Name of the tenant.' }),
    ...counters,
    collections: Type.Array(Type.Object({ name: Type.String({ description: 'Name of the collection.' }), ...counters }), {
      description: 'Usage of each collection of the tenant, without child tenants.',
    }),
  }), { description: 'Usage of each tenant, including its child tenants. Sorted by name.' }),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Value of `after` for the next page. Null on the last page.' }),
}, {
  examples: [{
    total: example, tenants: [{ name: 'acme', ...example, collections: [{ name: 'settings', ...example }] }], next: null,
  }],
})

async function usageRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.get('/usage', {
    config: { role: 'read', tenant: 'visible', takesTurn: true },
    schema: {
      operationId: 'getUsage',
      summary: 'Get the size of tenants',
      description: 'Returns the number and size of keys and changes by tenant and collection. Tenants that the caller may not read are omitted.',
      tags: ['tenants'],
      querystring: query,
      response: { 200: usage, ...problems },
    },
  }, async (request): Promise<Static<typeof usage>> => {
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    return await database.betweenBatches(() => readUsage(app.access.of(request), request.query))
  })

  function readUsage (access: Access, options: Static<typeof query>): Static<typeof usage> {
    const { tenant, after, limit = config.pageChangesMax } = options
    // Check the permission after the read barrier, because the tenant may be renamed during the barrier.
    if (tenant !== undefined) access.assert('read', tenant)
    const top = tenant === undefined ? undefined : database.catalog.existingTenant(tenant)
    const nodes = database.catalog.unsortedTenants(top).filter(({ name }) => access.can('read', name))
    const { items, next } = pageOf(nodes, ({ name }) => name, after, limit, config.pageChangesMax)
    return {
      ...(top === undefined && !access.seesAll ? {} : { total: database.usage.total(top?.id) }),
      tenants: items.map((node) => ({
        name: node.name,
        ...database.usage.total(node.id),
        collections: [...database.catalog.collections(node)].map(({ id, name }) => (
          { name, ...database.usage.collection(node.id, id) })),
      })),
      next,
    }
  }
}

export default fp(usageRoute, { name: 'api/usage', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth'] })
