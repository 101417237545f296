import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { TSchema } from 'typebox'
import { patchTypes, type PatchType } from '../../../model/json/patch/index.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Operation } from '../../../model/types.ts'
import { batchLimits } from '../../http/limits.ts'
import { mediaTypeOf, useRawBodies } from '../../http/raw-bodies.ts'
import { etag, keyParams, newExpiry, problems, withHeaders, writeHeaders, writtenKey } from '../../http/route-schemas.ts'
import type { WriteRequest } from '../../writes/index.ts'
import { serverTiming } from '../../writes/server-timing.ts'
import { confirmInherit, inheritHeader, inheritQuery } from '../inherit.ts'
import { compareOf, writeConditions } from './conditions.ts'
import { expiryOf, keyRoute, namesInUrl, notesOf, notesQuery, valueBytesMax, writtenKeyOf } from './key-route.ts'
import { Patcher } from './patcher.ts'
import { etagOf } from './render.ts'

const acceptPatch = patchTypes.join(', ')

const query = Type.Object({
  ...notesQuery,
  ...newExpiry,
  inherit: Type.Optional({ ...inheritQuery.inherit, description: 'If the tenant inherits the key, patches the inherited value and stores the result in the tenant.' }),
  ack: Type.Optional(Type.Enum(['commit'], {
    description: 'A patch supports only `commit`, because the node must repeat the patch if another write is faster.',
    examples: ['commit'],
  })),
}, { additionalProperties: false })

const path = Type.String({
  description: 'JSON pointer to the position to change or test.', pattern: '^(/([^/~]|~[01])*)*$', examples: ['/servers/0'],
})

function operation (names: string[], members: Record<string, TSchema>): TSchema {
  return Type.Object({ op: Type.Enum(names, { description: 'Kind of operation.' }), ...members }, { additionalProperties: true })
}

/** Only for the OpenAPI document. `readPatch` checks the body. */
const content = {
  'application/merge-patch+json': {
    schema: { description: 'The fields to set. `null` removes a field.', examples: [{ retries: 5, legacy: null }] },
  },
  'application/json-patch+json': {
    schema: Type.Array(Type.Union([
      operation(['add', 'replace', 'test'], { path, value: Type.Any({ description: 'Any JSON value.', examples: [5] }) }),
      operation(['move', 'copy'], { path, from: { ...path, description: 'JSON pointer to the source.' } }),
      operation(['remove'], { path: { ...path, minLength: 1 } }),
    ]), {
      limits: batchLimits, examples: [[{ op: 'test', path: '/retries', value: 3 }, { op: 'replace', path: '/retries', value: 5 }]],
    }),
  },
}

const responseHeaders = { ...etag, ...inheritHeader, 'Accept-Patch': Type.String({ description: 'The supported formats.', examples: [acceptPatch] }) }

/** The route that changes a part of a value. */
async function patchRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config } = app
  const limits = {
    bytesMax: valueBytesMax(config), depthMax: config.jsonDepthMax, operationsMax: config.batchChangesMax,
  }
  const patcher = new Patcher(instance)
  useRawBodies(instance, patchTypes)
  // RFC 5789, section 3.1.
  app.addHook('onRequest', (_request, reply, next) => {
    reply.header('accept-patch', acceptPatch)
    next()
  })

  app.patch(keyRoute, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'patchKey',
      summary: 'Change a part of a value',
      description: 'Applies a JSON Merge Patch (RFC 7396) or a JSON Patch (RFC 6902) to the current value, atomically. Without `ttlSeconds` and `lease`, the key keeps its deadline and the value that returns then, or its lease. Requires the roles `read` and `write`. Returns 404 if the key does not exist, and 409 if the patch does not fit the value.',
      tags: ['keys'],
      params: keyParams,
      headers: Type.Object({ ...writeHeaders.properties, 'if-match': writeConditions.properties['if-match'] }),
      querystring: query,
      body: { content },
      response: { 200: withHeaders(writtenKey, responseHeaders), ...problems },
    },
  }, async (request, reply) => {
    const names = request.params
    // The errors of a patch reveal the value.
    app.access.of(request).assert('read', names.tenant)
    if (request.headers['if-none-match'] !== undefined) {
      throw new Problem('INVALID_FIELD', { field: 'if-none-match', reason: 'is not supported, because a patch needs an existing key. To create a key, use PUT' })
    }
    const compare = compareOf(request.headers, names)
    const type = mediaTypeOf(request) as PatchType
    const patch = await patcher.read(request, type, limits)
    // The fingerprint of a retry must not depend on the current value, so the write starts with the patch as its data.
    const data = Buffer.concat([Buffer.from(type), patch.text])
    const put: Operation = { type: 'put', ...names, ...notesOf(request.query), ...expiryOf(request.query), data }
    const write: WriteRequest = {
      compare: compare.length > 0 ? compare : [{ ...names, revision: 'exists' }], supportsConditions: true, then: [put], fields: namesInUrl,
    }
    const outcome = await patcher.write({
      request,
      origin: {
        requestId: request.id, traceparent: request.traceparent ?? undefined, onTimed: serverTiming(request, reply),
      },
      names,
      revision: compare[0]?.revision,
      patch,
      inherits: confirmInherit(request.query, reply),
      prepare: () => app.prepareWrite(request, { ...write, then: [{ ...put }] }),
    })
    if (!outcome.ok) throw app.rejectionOf(request, write, outcome)
    reply.header('etag', etagOf(outcome.written[0]!.revision))
    return writtenKeyOf(outcome.written[0]!, put)
  })
}

export default fp(patchRoute, { name: 'api/keys/patch', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'metrics', 'trace', 'fairness', 'seams'] })
