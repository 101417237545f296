import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { encodeCollectionUpdate } from '../../../../model/collection-update.ts'
import { jsonWith, type RawJson } from '../../../../model/json/raw-json.ts'
import { validatePattern } from '../../../../model/key-pattern.ts'
import { validateReference } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import { Type } from '../../../../lib/schema-type.ts'
import type { SchemaRow, TenantNode } from '../../../../storage/rows/catalog.ts'
import { isSourceOf } from '../../../../storage/rows/sources.ts'
import { checkFault, checkKey } from '../../../http/checks.ts'
import { collectionParams, consistencyQuery, data, keyParams, missing, problems, writeHeaders, written } from '../../../http/route-schemas.ts'
import { sendJson } from '../../../http/send-json.ts'
import { boundValuesOf, schemaSourcesOf } from '../bindings.ts'
import putRoute from './put.ts'
import { from, truncated, violations } from '../../../api/violations.ts'
import {
  collectionRoute, exampleSchema, fields, jsonSchema, patternPurpose, schemaParams, schemaRoute, toWritten,
  type Written,
} from './shared.ts'

type ListedSchema = SchemaRow & { from: string }

const exampleListed = { pattern: 'checkout', from: 'acme', revision: 1040, schema: exampleSchema }

const listed = Type.Object({
  pattern: Type.String({ description: patternPurpose }),
  from,
  revision: Type.Integer({ minimum: 0, description: 'Revision that set the schema.' }),
  schema: jsonSchema,
}, { examples: [exampleListed] })

export const list = Type.Object({ schemas: Type.Array(listed) }, { examples: [{ schemas: [exampleListed] }] })

const exampleViolation = {
  tenant: 'acme', collection: 'settings', key: 'checkout', pointer: '/retries', rule: 'maximum', message: 'must be at most 10', value: 30, pattern: 'checkout', from: 'acme',
}

export const checked = Type.Object({ violations, truncated }, { examples: [{ violations: [exampleViolation] }] })

const noQuery = Type.Object({}, { additionalProperties: false })

async function schemaRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, database, raft, schemas } = app

  app.get(`${collectionRoute}/schemas`, {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'listSchemas',
      summary: 'List schemas',
      description: 'Returns the schemas that bind a collection: its own, then those of the ancestors, nearest first. The collection need not exist. ' +
        'The schemas of an ancestor appear if the tenant inherits its collection, if the caller can read the ancestor, or if the caller can write or propose to the tenant.',
      tags: ['schemas'],
      params: collectionParams(),
      querystring: consistencyQuery,
      response: { 200: list, ...problems },
    },
  }, async (request, reply) => {
    checkFault(validateReference(request.params.collection), 'collection')
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    const found = visibleSchemas(request, findTenant(request, 'read'), request.params.collection)
    return sendJson(reply, Buffer.from(`{"schemas":[${found.map(render).join()}]}`))
  })

  app.get(schemaRoute, {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'getSchema',
      summary: 'Get a schema',
      description: 'Returns the first schema in the list that has exactly this pattern. Returns 404 if there is none.',
      tags: ['schemas'],
      params: schemaParams('checkout'),
      querystring: consistencyQuery,
      response: { 200: listed, ...problems },
    },
  }, async (request, reply) => {
    const { collection, pattern } = request.params
    checkFault(validatePattern(pattern), 'pattern')
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    const tenant = findTenant(request, 'read')
    const found = visibleSchemas(request, tenant, collection).find((schema) => schema.pattern === pattern)
    if (found === undefined) throw new Problem('SCHEMA_NOT_FOUND', { tenant: tenant.name, collection, pattern })
    return sendJson(reply, Buffer.from(render(found)))
  })

  await app.register(putRoute)

  app.delete(schemaRoute, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'deleteSchema',
      summary: 'Remove a schema',
      description: 'Removes the schema with exactly this pattern. Returns 404 if the collection itself has none: a tenant cannot remove the schema of an ancestor.',
      tags: ['schemas'],
      params: schemaParams(missing),
      headers: writeHeaders,
      querystring: noQuery,
      response: { 200: written, ...problems },
    },
  }, async (request, reply) => {
    const { tenant, collection, pattern } = request.params
    checkFault(validatePattern(pattern), 'pattern')
    const update = encodeCollectionUpdate({ pattern, schema: null })
    return await app.write(request, reply, { then: [{ type: 'collection-update', tenant, collection, data: update }], fields }, toWritten) as Written
  })

  app.post(`${collectionRoute}/keys/:key/check`, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'checkKey',
      summary: 'Check a value',
      description: 'Returns the violations that a put of this value would have. Writes nothing and calls no hooks. The collection need not exist.',
      tags: ['schemas'],
      params: keyParams,
      querystring: consistencyQuery,
      body: Type.Object({ data }, { additionalProperties: false, examples: [{ data: { retries: 30 } }] }),
      response: { 200: checked, ...problems },
    },
  }, async (request) => {
    const { collection, key } = request.params
    checkFault(validateReference(collection), 'collection')
    checkKey(key, config.keyBytesMax, 'key')
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    const tenant = findTenant(request, 'write').name
    const values = boundValuesOf(database.catalog, { then: [{ type: 'put', tenant, collection, key, data: (request.body.data as RawJson).bytes }] })
    return await schemas.checker.check(values, () => !request.socket.destroyed)
  })

  function findTenant (request: FastifyRequest, role: 'read' | 'write'): TenantNode {
    const { tenant } = request.params as { tenant: string }
    const node = database.catalog.existingTenant(tenant)
    // The tenant may have been renamed during the read barrier.
    app.access.of(request).assert(role, tenant)
    return node
  }

  function visibleSchemas (request: FastifyRequest, tenant: TenantNode, collection: string): ListedSchema[] {
    const { catalog } = database
    const access = app.access.of(request)
    const isVisible = (name: string): boolean => access.can('read', name) || access.can('propose', tenant.name) ||
      isSourceOf(catalog, tenant, catalog.tenantByName(name)!.collections.get(collection)!)
    return schemaSourcesOf(catalog, tenant, collection).filter(({ from }) => isVisible(from)).flatMap((source) => (
      source.schemas.map((row) => ({ ...row, from: source.from })).sort((a, b) => a.pattern < b.pattern ? -1 : 1)))
  }
}

function render ({ pattern, from, revision, text }: ListedSchema): string {
  return jsonWith({ pattern, from, revision }, { schema: text })
}

export default fp(schemaRoutes, { name: 'api/schemas', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'schemas'] })
