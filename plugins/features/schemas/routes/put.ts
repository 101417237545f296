import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { encodeCollectionUpdate, schemaBytesMax } from '../../../../model/collection-update.ts'
import { parseEnvelope, splitMembers } from '../../../../model/json/envelope.ts'
import { validatePattern } from '../../../../model/key-pattern.ts'
import { Problem } from '../../../../model/problem.ts'
import { Type } from '../../../../lib/schema-type.ts'
import type { Violations } from '../../../../model/schema-violation.ts'
import { checkFault } from '../../../http/checks.ts'
import { useRawBodies } from '../../../http/raw-bodies.ts'
import { missing, newMessage, problems, writeHeaders, written } from '../../../http/route-schemas.ts'
import type { WriteRequest } from '../../../writes/index.ts'
import { confirmRepeated, mayBeRepeated, updated } from '../../../api/repeated-update.ts'
import { truncated, violations } from '../../../api/violations.ts'
import { exampleSchema, fields, jsonSchema, schemaParams, schemaRoute, toWritten, type Written } from './shared.ts'

const setQuery = Type.Object({
  force: Type.Boolean({ default: false, description: 'Sets the schema even if existing values violate it.' }),
  dryRun: Type.Boolean({ default: false, description: 'Changes nothing, but fails if the request would fail. With `force`, returns the violations instead of failing.' }),
}, { additionalProperties: false })

export const setResult = Type.Object({
  revision: Type.Optional(written.properties.revision),
  timestamp: Type.Optional(written.properties.timestamp),
  unchanged: updated.properties.unchanged,
  violations: Type.Optional(violations),
  truncated,
}, { description: 'The schema is set. A dry run returns `violations` instead.', examples: [{ revision: 1043, timestamp: '2026-11-23T21:45:10.057Z' }] })

async function putRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, database, schemas } = app

  /** The schema of each request as JSON text, in which no number is rounded. */
  const texts = new WeakMap<FastifyRequest, string | undefined>()
  useRawBodies(instance, ['application/json'])
  app.addHook('preValidation', async (request) => {
    const body = request.body as Buffer | undefined ?? Buffer.alloc(0)
    request.body = parseEnvelope(body, config.jsonDepthMax)
    texts.set(request, splitMembers(body)?.get('schema')?.toString())
  })

  app.put(schemaRoute, {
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
      if (!dryRun) {
        const real = { ...write, skipsSchemas: force }
        const repeated = mayBeRepeated(reply, real) ? await confirmRepeated(request, real) : null
        return repeated ?? await app.write(request, reply, real, toWritten) as Written
      }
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
}

export default fp(putRoute, { name: 'api/schemas/put', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'schemas', 'seams'] })
