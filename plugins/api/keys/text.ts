import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { textOfValue, valueOfText } from '../../../model/json/text-value.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Operation } from '../../../model/types.ts'
import { useRawBodies } from '../../http/raw-bodies.ts'
import { accepted, ackQuery, etag, keyParams, newExpiry, problems, withHeaders, writtenKey } from '../../http/route-schemas.ts'
import { inheritHeader } from '../inherit.ts'
import { compareOf, isKnown, notModified, readConditions, writeConditions } from './conditions.ts'
import { expiryOf, keyRoute, namesInUrl, notesOf, notesQuery, readQuery, valueBytesMax, writtenKeyOf } from './key-route.ts'
import { readKey } from './read-key.ts'
import { etagOf } from './render.ts'

const plainText = Type.Unsafe<Buffer>({ type: 'string', description: 'Any text in UTF-8.', examples: ['worker_processes 4;\n'] })

const readHeaders = {
  ...etag,
  ...inheritHeader,
  'Changewell-From': Type.String({ description: 'With `inherit=true`: name of the source tenant, percent-encoded.', examples: ['acme'] }),
}

/** A browser must not run a text as a page, script or style sheet with the origin of the console. */
const textHeaders = {
  'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff', 'content-security-policy': "default-src 'none'; sandbox",
}

/** Routes that read and write a JSON string as plain text. They have their own URL (docs/decisions/0005). */
async function textRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  useRawBodies(instance, ['text/plain'])

  app.get(`${keyRoute}/text`, {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'getKeyText',
      summary: 'Get a key as text',
      description: 'Returns a value that is a JSON string as plain text, without quotes and escapes. Returns 404 if the key does not exist, and 409 if its value is not a text.',
      tags: ['keys'],
      params: keyParams,
      querystring: readQuery,
      headers: readConditions,
      produces: ['text/plain'],
      response: { 200: withHeaders(plainText, readHeaders), 304: notModified, ...problems },
    },
  }, async (request, reply) => {
    const { key, from, revision, data } = await readKey(instance, request, reply)
    const text = textOfValue(data)
    if (text === null) throw new Problem('VALUE_NOT_TEXT', { key })
    reply.header('etag', etagOf(revision)).header('cache-control', 'no-cache')
    if (from !== undefined) reply.header('changewell-from', encodeURIComponent(from))
    if (isKnown(request.headers['if-none-match'], etagOf(revision))) return reply.code(304).send(undefined)
    return reply.headers(textHeaders).send(text)
  })

  app.put(`${keyRoute}/text`, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'putKeyText',
      summary: 'Write a key as text',
      description: 'Stores the body as a JSON string, byte for byte. Returns 201 if the key is new, and 200 if it existed. Returns 400 if the body is not valid UTF-8.',
      tags: ['keys'],
      params: keyParams,
      headers: writeConditions,
      querystring: Type.Object({ ...notesQuery, ...newExpiry, ...ackQuery.properties }, {
        additionalProperties: false,
      }),
      consumes: ['text/plain'],
      body: plainText,
      response: { 200: withHeaders(writtenKey, etag), 201: withHeaders(writtenKey, etag), 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    const compare = compareOf(request.headers, request.params)
    const data = await valueOfText(request.body, valueBytesMax(app.config))
    const put: Operation = { type: 'put', ...request.params, ...notesOf(request.query), ...expiryOf(request.query), data }
    const write = { compare, supportsConditions: true, then: [put], fields: namesInUrl }
    return app.write(request, reply, write, ({ written: [done] }) => {
      reply.code(done!.created ? 201 : 200).header('etag', etagOf(done!.revision))
      return writtenKeyOf(done!, put)
    })
  })
}

export default fp(textRoutes, { name: 'api/keys/text', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'fairness'] })
