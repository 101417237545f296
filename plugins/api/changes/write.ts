import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { accepted, ackQuery, problems, writeHeaders } from '../../http/route-schemas.ts'
import { assertPlainUtf8 } from '../../http/checks.ts'
import { body, outcomes, reply, toReply, toWrite } from './body.ts'
import { Uploads } from './uploads.ts'

async function writeRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { batchChangesMax } = app.config
  const uploads = new Uploads(app)

  app.addContentTypeParser('application/x-ndjson', async (request: FastifyRequest, payload: IncomingMessage) => {
    assertPlainUtf8(request)
    return payload
  })

  app.post('/changes', {
    config: { role: 'write', tenant: 'body', streamedType: 'application/x-ndjson' },
    schema: {
      operationId: 'createChanges',
      summary: 'Write changes',
      description: 'Puts or deletes one key, or commits a batch atomically: `{"changes":[...]}`. Returns 404 if a tenant, a collection, or a key to delete does not exist. ' +
        'With `Content-Type: application/x-ndjson`, each line of the body is an independent write. Lines have two more optional fields: `ifRevision` ' +
        '(required revision of the key, `0` if the key must not exist, `"*"` if it must exist) and `idempotencyKey`. The node applies the lines in order and ' +
        'responds with one line for each, while the request is still open. If the response ends early, its last line has the field `problem`. Request lines without an outcome were not applied.',
      tags: ['changes'],
      consumes: ['application/json', 'application/x-ndjson'],
      headers: writeHeaders,
      querystring: ackQuery,
      body,
      response: { 200: outcomes, 201: reply, 202: accepted, ...problems },
    },
  }, async (request, response) => {
    if (request.body instanceof Readable) return uploads.open(request, response, request.body)
    const isBatch = request.body.changes !== undefined
    const write = toWrite(request.body, batchChangesMax)
    // Each garbage collection would copy the parsed body while the write waits.
    request.body = {}
    response.code(201)
    return app.write(request, response, write, (outcome) => {
      // With this type, Fastify sends a string unchanged.
      response.type('application/json; charset=utf-8')
      return toReply(outcome, isBatch) as never
    })
  })
}

export default fp(writeRoutes, { name: 'api/write-changes', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'metrics', 'problems', 'trace', 'fairness', 'feed-health'] })
