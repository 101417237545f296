import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import type { Static } from 'typebox'
import type { TenantNode } from '../../storage/rows/catalog.ts'
import { pageLimits, referenceLimits, tenantNameLimits } from '../http/limits.ts'
import { pageOf } from '../http/pages.ts'
import { referenceTo } from '../http/references.ts'
import {
  accepted, ackQuery, consistency, consistencyQuery, exampleTenant, location, missing, problems, newRing, newTags,
  tenant, tenantParams, withHeaders, writeHeaders, written,
} from '../http/route-schemas.ts'

const listQuery = Type.Object({
  parent: Type.Optional(Type.String({ description: 'Name or id of a tenant. Lists only the tenants below it.', examples: ['acme'], limits: referenceLimits })),
  after: Type.Optional(Type.String({ description: 'Starts the page after this name.', examples: ['acme/deployments'] })),
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of tenants on the page.', limits: pageLimits }),
  consistency,
}, { additionalProperties: false })

export const list = Type.Object({
  tenants: Type.Array(tenant),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Value of `after` for the next page. Null on the last page.' }),
}, { examples: [{ tenants: [exampleTenant], next: null }] })

const newTenant = Type.Object({
  name: Type.String({ description: 'Path of the tenant, such as `acme` or `acme/deployments`. Create the parent tenant first.', limits: tenantNameLimits }),
  ring: newRing,
  tags: Type.Optional(newTags),
}, { additionalProperties: false, examples: [{ name: 'acme' }] })

const newName = Type.Object({
  name: Type.String({ description: 'New path of the tenant. Only the last segment can change.', limits: tenantNameLimits }),
  tags: Type.Optional(newTags),
}, { additionalProperties: false, examples: [{ name: 'new-name' }] })

const deleteQuery = Type.Object({
  ...ackQuery.properties,
  recursive: Type.Boolean({ default: false, description: 'Also deletes all collections, keys and child tenants.' }),
}, { additionalProperties: false })

async function tenants (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.get('/tenants', {
    config: { role: 'read', tenant: 'visible', takesTurn: true },
    schema: {
      operationId: 'listTenants',
      summary: 'List tenants',
      description: 'Returns one page of tenants, sorted by name. Tenants that the caller may not read are omitted.',
      tags: ['tenants'],
      querystring: listQuery,
      response: { 200: list, ...problems },
    },
  }, async (request) => {
    const { parent, after, limit } = request.query
    const access = app.access.of(request)
    if (parent !== undefined) access.assert('read', parent)
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    const from = parent === undefined ? undefined : database.catalog.existingTenant(parent)
    const nodes = database.catalog.unsortedTenants(from)
      .filter((node) => node !== from && access.can('read', node.name))
    const { items, next } = pageOf(nodes, ({ name }) => name, after, limit, config.pageChangesMax)
    return { tenants: items.map(toJson), next }
  })

  app.post('/tenants', {
    config: { role: 'write', tenant: 'body' },
    schema: {
      operationId: 'createTenant',
      summary: 'Create a tenant',
      description: 'Creates an empty tenant. Returns 409 if the name is taken.',
      tags: ['tenants'],
      headers: writeHeaders,
      querystring: ackQuery,
      body: newTenant,
      response: { 201: withHeaders(tenant, location), 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    const { name, ring, tags: changeTags } = request.body
    const flags = ring === true ? { ring } : {}
    return app.write(request, reply, {
      then: [{ type: 'tenant-create', tenant: name, ...flags, ...(changeTags === undefined ? {} : { tags: changeTags }) }],
      fields: { tenant: '/name', ring: '/ring' },
    }, ({ written: [created] }) => {
      reply.code(201).header('location', referenceTo(`/tenants/${encodeURIComponent(name)}`, request.url))
      return { id: String(created!.revision), name, revision: created!.revision, ...flags }
    })
  })

  app.get('/tenants/:tenant', {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'getTenant',
      summary: 'Get a tenant',
      description: 'Returns the id, name and revision of a tenant. Returns 404 if the tenant does not exist.',
      tags: ['tenants'],
      params: tenantParams(),
      querystring: consistencyQuery,
      response: { 200: tenant, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    const node = database.catalog.existingTenant(request.params.tenant)
    // The tenant may have been renamed during the read barrier.
    app.access.of(request).assert('read', request.params.tenant)
    return toJson(node)
  })

  app.put('/tenants/:tenant', {
    config: { role: 'write', tenant: 'parent' },
    schema: {
      operationId: 'renameTenant',
      summary: 'Rename a tenant',
      description: 'Changes the last segment of a tenant\'s name. The names of its child tenants change with it. A tenant cannot move to another parent. Returns 404 if the tenant does not exist.',
      tags: ['tenants'],
      params: tenantParams(missing),
      headers: writeHeaders,
      querystring: ackQuery,
      body: newName,
      response: { 200: tenant, 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    const { name, tags: changeTags } = request.body
    return app.write(request, reply, {
      then: [{ type: 'tenant-rename', tenant: request.params.tenant, name, ...(changeTags === undefined ? {} : { tags: changeTags }) }],
      fields: { tenant: 'tenant' },
    }, ({ written: [renamed] }) => {
      const ring = database.catalog.tenantById(renamed!.id!)?.ring
      return { id: String(renamed!.id), name, revision: renamed!.revision, ...ring && { ring } }
    })
  })

  app.delete('/tenants/:tenant', {
    config: { role: 'write', tenant: 'parent' },
    schema: {
      operationId: 'deleteTenant',
      summary: 'Delete a tenant',
      description: 'Deletes a tenant. A tenant with collections or child tenants is deleted only with `recursive=true`. Returns 404 if the tenant does not exist.',
      tags: ['tenants'],
      params: tenantParams(missing),
      headers: writeHeaders,
      querystring: deleteQuery,
      response: { 200: written, 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    return app.write(request, reply, {
      then: [{ type: 'tenant-delete', tenant: request.params.tenant, recursive: request.query.recursive }],
      fields: { tenant: 'tenant' },
    }, (outcome) => {
      const { revision, timestamp } = outcome.written.at(-1)!
      return { revision, timestamp: new Date(timestamp).toISOString() }
    })
  })
}

function toJson ({ id, name, revision, ring }: TenantNode): Static<typeof tenant> {
  return { id: String(id), name, revision, ...ring && { ring } }
}

export default fp(tenants, { name: 'api/tenants', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes'] })
