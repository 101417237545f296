import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import type { TenantNode } from '../../storage/rows/catalog.ts'
import { describeCollection, effectiveCollections, sourcesOf } from '../../storage/rows/sources.ts'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import { collectionNameLimits, pageLimits } from '../http/limits.ts'
import { pageOf } from '../http/pages.ts'
import { referenceTo } from '../http/references.ts'
import {
  accepted, ackQuery, collection, collectionParams, consistency, exampleCollection, location,
  missing, newTags, problems, tenantParams, withHeaders, writeHeaders, written,
} from '../http/route-schemas.ts'
import type { WriteRequest } from '../writes/index.ts'
import { confirmInherit, inheritHeader, inheritQuery } from './inherit.ts'
import { confirmRepeated, mayBeRepeated, updated } from './repeated-update.ts'

const inherit = Type.Optional({ ...inheritQuery.inherit, description: 'Includes the collections that the tenant inherits from its ancestors.' })

const listQuery = Type.Object({
  after: Type.Optional(Type.String({ description: 'Starts the page after this name.', examples: ['settings'] })),
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of collections on the page.', limits: pageLimits }),
  inherit,
  consistency,
}, { additionalProperties: false })

export const list = Type.Object({
  collections: Type.Array(collection),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Value of `after` for the next page. Null on the last page.' }),
}, { examples: [{ collections: [exampleCollection], next: null }] })

const newCollection = Type.Object({
  name: Type.String({ description: 'Name of the collection. Slashes have no special meaning.', limits: collectionNameLimits }),
  tags: Type.Optional(newTags),
}, { additionalProperties: false, examples: [{ name: 'settings' }] })

const deleteQuery = Type.Object({
  ...ackQuery.properties,
  recursive: Type.Boolean({ default: false, description: 'Also deletes all keys in the collection.' }),
}, { additionalProperties: false })

const sharingRoutes = [{
  method: 'PUT',
  shared: true,
  operationId: 'shareCollection',
  summary: 'Share a collection',
  description: 'Lets all descendants of the tenant inherit the keys of a collection. Their readers can then read these keys with `inherit=true`. Returns 404 if the tenant or the collection does not exist. Requires cluster version 2.',
}, {
  method: 'DELETE',
  shared: false,
  operationId: 'unshareCollection',
  summary: 'Stop sharing a collection',
  description: 'Ends the inheritance of a collection. Descendants keep their own values. Returns 404 if the tenant or the collection does not exist. Requires cluster version 2.',
}] as const

async function collections (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.get('/tenants/:tenant/collections', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'listCollections',
      summary: 'List collections',
      description: 'Returns one page of the tenant\'s collections, sorted by name. Returns 404 if the tenant does not exist.',
      tags: ['collections'],
      params: tenantParams(),
      querystring: listQuery,
      response: { 200: withHeaders(list, inheritHeader), ...problems },
    },
  }, async (request, reply) => {
    const { after, limit } = request.query
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    const tenant = findTenant(request, request.params.tenant)
    const sources = confirmInherit(request.query, reply)
      ? effectiveCollections(database.catalog, tenant)
      : [...tenant.collections.values()].map((row) => ({ tenant, collection: row }))
    const collections = sources.map((source) => describeCollection(source, tenant))
    const { items, next } = pageOf(collections, ({ name }) => name, after, limit, config.pageChangesMax)
    return { collections: items, next }
  })

  app.post('/tenants/:tenant/collections', {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'createCollection',
      summary: 'Create a collection',
      description: 'Creates an empty collection in a tenant. Returns 404 if the tenant does not exist, and 409 if the name is taken.',
      tags: ['collections'],
      params: tenantParams(),
      headers: writeHeaders,
      querystring: ackQuery,
      body: newCollection,
      response: { 201: withHeaders(collection, location), 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    const { name, tags: changeTags } = request.body
    const { tenant } = request.params
    return app.write(request, reply, {
      then: [{
        type: 'collection-create', tenant, collection: name, ...(changeTags === undefined ? {} : { tags: changeTags }),
      }],
      fields: { tenant: 'tenant', collection: '/name' },
    }, ({ written: [created] }) => {
      // The tenant may have been renamed since the write.
      const current = database.catalog.tenant(tenant)?.name ?? tenant
      const tenantName = app.access.of(request).can('write', current) ? current : tenant
      const path = `/tenants/${encodeURIComponent(tenantName)}/collections/${encodeURIComponent(name)}`
      reply.code(201).header('location', referenceTo(path, request.url))
      return { id: String(created!.revision), name, tenant: tenantName, revision: created!.revision }
    })
  })

  app.get('/tenants/:tenant/collections/:collection', {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'getCollection',
      summary: 'Get a collection',
      description: 'Returns the id, name and revision of a collection. Returns 404 if the tenant or the collection does not exist.',
      tags: ['collections'],
      params: collectionParams(),
      querystring: Type.Object({ inherit, consistency }, { additionalProperties: false }),
      response: { 200: withHeaders(collection, inheritHeader), ...problems },
    },
  }, async (request, reply) => {
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    const tenant = findTenant(request, request.params.tenant)
    const inherits = confirmInherit(request.query, reply)
    const [nearest] = sourcesOf(database.catalog, tenant, request.params.collection)
    if (nearest === undefined || (!inherits && nearest.tenant !== tenant)) {
      throw new Problem('COLLECTION_NOT_FOUND', { tenant: tenant.name, collection: request.params.collection })
    }
    return describeCollection(nearest, tenant)
  })

  app.delete('/tenants/:tenant/collections/:collection', {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'deleteCollection',
      summary: 'Delete a collection',
      description: 'Deletes a collection. A collection with keys is deleted only with `recursive=true`. Returns 404 if the tenant or the collection does not exist.',
      tags: ['collections'],
      params: collectionParams(missing),
      headers: writeHeaders,
      querystring: deleteQuery,
      response: { 200: written, 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    return app.write(request, reply, {
      then: [{ type: 'collection-delete', ...request.params, recursive: request.query.recursive }],
      fields: { tenant: 'tenant', collection: 'collection' },
    }, ({ written: [deleted] }) => ({
      revision: deleted!.revision, timestamp: new Date(deleted!.timestamp).toISOString(),
    }))
  })

  for (const { method, shared, ...texts } of sharingRoutes) {
    app.route({
      method,
      url: '/tenants/:tenant/collections/:collection/sharing',
      config: { role: 'write', tenant: 'path' },
      schema: {
        ...texts,
        tags: ['collections'],
        params: collectionParams(missing),
        headers: writeHeaders,
        querystring: ackQuery,
        response: { 200: updated, 202: accepted, ...problems },
      },
      async handler (request, reply) {
        const write: WriteRequest = {
          then: [{ type: 'collection-update', ...request.params, data: encodeCollectionUpdate({ shared }) }],
          fields: { tenant: 'tenant', collection: 'collection' },
        }
        const canSkip = (request.query.ack ?? 'commit') === 'commit' && mayBeRepeated(reply, write)
        const repeated = canSkip ? await confirmRepeated(request, write) : null
        return repeated ?? await app.write(request, reply, write, ({ written: [done] }) => (
          { revision: done!.revision, timestamp: new Date(done!.timestamp).toISOString() }))
      },
    })
  }

  function findTenant (request: FastifyRequest, reference: string): TenantNode {
    const node = database.catalog.existingTenant(reference)
    // The tenant may have been renamed during the read barrier.
    app.access.of(request).assert('read', reference)
    return node
  }
}

export default fp(collections, { name: 'api/collections', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'seams'] })
