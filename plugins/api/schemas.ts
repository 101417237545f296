import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { encodeCollectionUpdate, schemaBytesMax, schemasMax } from '../../model/collection-update.ts'
import { parseEnvelope, splitMembers } from '../../model/json/envelope.ts'
import { timestampText, type RawJson } from '../../model/json/raw-json.ts'
import { patternBytesMax, validatePattern } from '../../model/key-pattern.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../model/schema-type.ts'
import { violationsMax, type Violations } from '../../model/schema-violation.ts'
import type { SchemaRow, TenantNode } from '../../storage/rows/catalog.ts'
import { checkFault, checkKey } from '../http/checks.ts'
import { keyLimits } from '../http/limits.ts'
import { useRawBodies } from '../http/raw-bodies.ts'
import {
  collectionParams, consistencyQuery, data, keyParams, missing, newMessage, problems, writeHeaders, written,
} from '../http/schemas.ts'
import { sendJson } from '../http/send-json.ts'
import { boundValuesOf, schemaSourcesOf } from '../schemas/bindings.ts'
import type { SuccessfulOutcome, WriteRequest } from '../writes/index.ts'

type Written = Static<typeof written>
type ListedSchema = SchemaRow & { from: string }

const collectionRoute = '/tenants/:tenant/collections/:collection'
const schemaRoute = `${collectionRoute}/schemas/:pattern`

const patternPurpose = 'Selects the keys. `*` matches any characters.'

const schemaParams = (example: string) => Type.Object({
  ...collectionParams().properties,
  pattern: Type.String({
    description: patternPurpose, examples: [example], limits: (config: FastifyInstance['config']) => ({ ...keyLimits(config), maxLength: patternBytesMax }),
  }),
})

const jsonSchema = Type.Unsafe<unknown>({
  type: ['object', 'boolean'],
  description: `A JSON Schema of version 2020-12, or of draft-07 if \`$schema\` says so. A collection can have ${schemasMax} schemas with ${schemaBytesMax / 1024} KiB in total.`,
})

const exampleSchema = { type: 'object', properties: { retries: { type: 'integer', maximum: 10 } } }
const exampleListed = { pattern: 'checkout', from: 'acme', revision: 1040, schema: exampleSchema }

const from = Type.String({ description: 'Name of the tenant that has the schema.' })

const listed = Type.Object({
  pattern: Type.String({ description: patternPurpose }),
  from,
  revision: Type.Integer({ minimum: 0, description: 'Revision that set the schema.' }),
  schema: jsonSchema,
}, { examples: [exampleListed] })

const list = Type.Object({ schemas: Type.Array(listed) }, { examples: [{ schemas: [exampleListed] }] })

const violations = Type.Array(Type.Object({
  tenant: Type.String({ description: 'Name of the tenant of the value.' }),
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
  pointer: Type.String({ description: 'JSON pointer to the invalid part of the value. Empty for the whole value.' }),
  rule: Type.String({ description: 'The keyword of the schema, `false` or `duplicateMember`.' }),
  message: Type.String({ description: 'The requirement of the rule.' }),
  value: Type.Optional(Type.Any({ description: 'The invalid part. Absent if `excerpt` is set.' })),
  excerpt: Type.Optional(Type.String({ description: 'The start of the JSON text of a part that is long, or that has a number that a double cannot hold.' })),
  pattern: Type.String({ description: 'Key pattern of the schema.' }),
  from,
}), { maxItems: violationsMax, description: 'The broken rules. The error `SCHEMA_VIOLATED` has the same list.' })

const truncated = Type.Optional(Type.Boolean({ description: 'True if `violations` may be incomplete.' }))

const exampleViolation = {
  tenant: 'acme', collection: 'settings', key: 'checkout', pointer: '/retries', rule: 'maximum', message: 'must be at most 10', value: 30, pattern: 'checkout', from: 'acme',
}

const checked = Type.Object({ violations, truncated }, { examples: [{ violations: [exampleViolation] }] })

const setQuery = Type.Object({
  force: Type.Boolean({ default: false, description: 'Sets the schema even if existing values violate it.' }),
  dryRun: Type.Boolean({ default: false, description: 'Changes nothing, but fails if the request would fail. With `force`, returns the violations instead of failing.' }),
}, { additionalProperties: false })

const setResult = Type.Object({
  revision: Type.Optional(written.properties.revision),
  timestamp: Type.Optional(written.properties.timestamp),
  violations: Type.Optional(violations),
  truncated,
}, { description: 'The schema is set. A dry run returns `violations` instead.', examples: [{ revision: 1043, timestamp: '2026-11-23T21:45:10.057Z' }] })

const noQuery = Type.Object({}, { additionalProperties: false })

const fields = { tenant: 'tenant', collection: 'collection', message: '/message' }

async function schemaRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, database, raft, schemas } = app

  app.get(`${collectionRoute}/schemas`, {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'listSchemas',
      summary: 'List schemas',
      description: 'Returns the schemas that bind a collection: its own, then those of the ancestors, nearest first. The collection need not exist. ' +
        'The schemas of an ancestor appear if its collection is shared, if the caller can read the ancestor, or if the caller can write to the tenant.',
      tags: ['schemas'],
      params: collectionParams(),
      querystring: consistencyQuery,
      response: { 200: list, ...problems },
    },
  }, async (request, reply) => {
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

  await app.register(async (inner) => {
    /** The schema of each request as JSON text, in which no number is rounded. */
    const texts = new WeakMap<FastifyRequest, string | undefined>()
    useRawBodies(inner, ['application/json'])
    inner.addHook('preValidation', async (request) => {
      const body = request.body as Buffer | undefined ?? Buffer.alloc(0)
      request.body = parseEnvelope(body, config.jsonDepthMax)
      texts.set(request, splitMembers(body)?.get('schema')?.toString())
    })

    inner.withTypeProvider<TypeBoxTypeProvider>().put(schemaRoute, {
      config: { role: 'write', tenant: 'path' },
      // The body is parsed without a pause. White space can take most of it.
      bodyLimit: Math.min(config.bodyBytesMax, 4 * schemaBytesMax),
      schema: {
        operationId: 'putSchema',
        summary: 'Set a schema',
        description: 'Sets the schema for the keys that match a pattern, in this collection and in the collections of the same name in all descendants. ' +
          'Returns 422 if the schema is invalid, or if existing values violate it. This check reveals values, so it also requires the role `read`.',
        tags: ['schemas'],
        params: schemaParams(missing),
        headers: writeHeaders,
        querystring: setQuery,
        body: Type.Object({ schema: jsonSchema, message: Type.Optional(newMessage) }, {
          additionalProperties: false, examples: [{ schema: exampleSchema, message: 'Limit the retries' }],
        }),
        response: { 200: setResult, ...problems },
      },
    }, async (request, reply) => {
      const { params: { tenant, collection, pattern }, query: { force, dryRun }, body: { message } } = request
      const access = app.access.of(request)
      // Even a failure without details would let a caller guess the stored values, one schema at a time.
      if (dryRun || !force) access.assert('read', tenant)
      checkFault(validatePattern(pattern), 'pattern')
      const schema = texts.get(request)!
      if (Buffer.byteLength(schema) > schemaBytesMax) checkFault(`must be at most ${schemaBytesMax} bytes without white space`, '/schema')
      await schemas.checker.assertCompiles(schema, database.catalog.tenant(tenant)?.path ?? [])
      const update = encodeCollectionUpdate({ pattern, schema })
      const write: WriteRequest = {
        then: [{ type: 'collection-update', tenant, collection, data: update, ...message !== undefined && { message } }], fields,
      }
      let found: Violations = { violations: [] }
      try {
        if (!dryRun) return await app.write(request, reply, { ...write, skipsSchemas: force }, toWritten) as Written
        await app.tryWrite(request, write)
        return found
      } catch (error) {
        if (!(error instanceof Problem) || error.code !== 'SCHEMA_VIOLATED') throw error
        // The rights of the caller or the names of the tenants may have changed during the check.
        const { existing, ...all } = (error as Problem<'SCHEMA_VIOLATED'>).params
        found = { ...all, violations: all.violations.filter(({ tenant }) => access.can('read', tenant)) }
        if (found.violations.length < all.violations.length) found.truncated = true
      }
      if (!force) throw new Problem('SCHEMA_VIOLATED', { ...found, existing: true })
      await app.tryWrite(request, { ...write, skipsSchemas: true })
      return found
    })
  })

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
    checkKey(key, config.keyBytesMax, 'key')
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    const tenant = findTenant(request, 'write').name
    const values = boundValuesOf(database.catalog, { then: [{ type: 'put', tenant, collection, key, data: (request.body.data as RawJson).bytes }] })
    return await schemas.checker.check(values, () => !request.socket.destroyed)
  })

  function findTenant (request: FastifyRequest, role: 'read' | 'write'): TenantNode {
    const { tenant } = request.params as { tenant: string }
    const node = database.catalog.tenant(tenant)
    if (node === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
    // The tenant may have been renamed during the read barrier.
    app.access.of(request).assert(role, tenant)
    return node
  }

  function visibleSchemas (request: FastifyRequest, tenant: TenantNode, collection: string): ListedSchema[] {
    const { catalog } = database
    const access = app.access.of(request)
    const isVisible = (name: string): boolean => access.can('read', name) || access.can('write', tenant.name) ||
      catalog.tenantByName(name)!.collections.get(collection)!.shared === true
    return schemaSourcesOf(catalog, tenant, collection).filter(({ from }) => isVisible(from)).flatMap((source) => (
      source.schemas.map((row) => ({ ...row, from: source.from })).sort((a, b) => a.pattern < b.pattern ? -1 : 1)))
  }
}

function render ({ pattern, from, revision, text }: ListedSchema): string {
  return `${JSON.stringify({ pattern, from, revision }).slice(0, -1)},"schema":${text}}`
}

function toWritten ({ written: [change] }: SuccessfulOutcome): Written {
  return { revision: change!.revision, timestamp: timestampText(change!.timestamp) }
}

export default fp(schemaRoutes, { name: 'api/schemas', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'schemas'] })
