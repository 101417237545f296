import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { timestampText, type RawJson } from '../../../model/json/raw-json.ts'
import type { Operation } from '../../../model/types.ts'
import { confirmInherit, inheritHeader, inheritQuery } from '../inherit.ts'
import { pastQuery, pastRevisionOf } from '../past-revision.ts'
import { expiryLimits, pageLimits } from '../../http/limits.ts'
import { checkLimit } from '../../http/pages.ts'
import {
  accepted, ackQuery, collectionParams, consistency, data, etag, exampleKey, keyParams, keyWithValue, newExpiry,
  newMessage, newTags, problems, withHeaders, written, writtenKey,
} from '../../http/route-schemas.ts'
import { sendJson } from '../../http/send-json.ts'
import { counter, gauge } from '../../metrics/collectors.ts'
import {
  compareOf, isKnown, listConditions, listEtag, listNotModified, notModified, readConditions, writeConditions,
} from './conditions.ts'
import { fastReads, fastWrites } from './fast-handlers.ts'
import { keyRoute, namesInPath, readQuery, writtenKeyOf } from './key-route.ts'
import { ListCache } from './lists/list-cache.ts'
import { etagOfPage, renderPage } from './lists/list-page.ts'
import patchRoute from './patch.ts'
import { readKey } from './read-key.ts'
import { readList } from './lists/read-list.ts'
import { etagOf, etagOfKey, renderKey } from './render.ts'
import textRoutes from './text.ts'

const listQuery = Type.Object({
  prefix: Type.String({ default: '', description: 'Returns only keys that start with this text.' }),
  after: Type.Optional(Type.String({ description: 'Starts the page after this key.', examples: ['checkout'] })),
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of keys on the page.', limits: pageLimits }),
  values: Type.Boolean({ default: true, description: 'Set to false to omit `data`.' }),
  ...inheritQuery,
  ...pastQuery,
  consistency,
}, { additionalProperties: false })

export const list = Type.Object({
  keys: Type.Array(keyWithValue),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Value of `after` for the next page. Null on the last page.' }),
}, { examples: [{ keys: [exampleKey], next: null }] })

const putBody = Type.Object({ data, tags: Type.Optional(newTags), message: Type.Optional(newMessage), ...newExpiry }, {
  additionalProperties: false, limits: expiryLimits, examples: [{ data: { currency: 'EUR', retries: 3 }, tags: ['release'] }],
})

const base = '/tenants/:tenant/collections/:collection/keys'

async function keys (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config, metrics: { registry } } = app
  const lists = new ListCache(database, config.cacheBytesMax)
  gauge(registry, 'changewell_list_cache_bytes', 'Size of the collections that are in memory for lists', () => lists.bytes)
  counter(registry, 'changewell_list_cache_requests_total', 'Lists of current keys, from memory (hit) or from disk (miss)', ['result'],
    () => Object.entries(lists.counts).map(([result, count]) => [{ result }, count]))

  app.get(base, {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'listKeys',
      summary: 'List keys',
      description: 'Returns one page of the keys in a collection with their values, sorted by key. Returns 404 if the tenant or the collection does not exist.',
      tags: ['keys'],
      params: collectionParams(),
      querystring: listQuery,
      headers: listConditions,
      response: { 200: withHeaders(list, { ...listEtag, ...inheritHeader }), 304: listNotModified, ...problems },
    },
  }, async (request, reply) => {
    const { prefix, after = null, limit, values, consistency: level } = request.query
    checkLimit(limit, config.pageChangesMax)
    if (level === 'linearizable') await app.raft.pacedReadBarrier()
    const revision = await pastRevisionOf(database, request.query, request.params.tenant)
    reply.header('changewell-revision', revision ?? database.revision)
    const inherits = confirmInherit(request.query, reply)
    const page = await readList(app, lists, request, {
      prefix, after, limit, bytesMax: config.pageBytesMax, scanMax: config.pageScanMax, inherits, revision,
    })
    const tag = etagOfPage(page, values)
    reply.header('etag', tag).header('cache-control', 'no-cache')
    if (isKnown(request.headers['if-none-match'], tag)) return reply.code(304).send(undefined)
    return sendJson(reply, renderPage(page, values))
  })

  app.get(keyRoute, {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'getKey',
      summary: 'Get a key',
      description: 'Returns the value of a key. Returns 404 if the key does not exist.',
      tags: ['keys'],
      params: keyParams,
      querystring: readQuery,
      headers: readConditions,
      response: {
        200: withHeaders(keyWithValue, { ...etag, ...inheritHeader }),
        304: notModified,
        ...problems,
      },
    },
  }, async (request, reply) => {
    if (request.method === 'GET') app.allowFastPath(request, fastReads, { parameters: ['inherit', 'consistency'] })
    const found = await readKey(app, request, reply)
    const tag = etagOfKey(found)
    // A cache may store the value, but must send a request with `If-None-Match` before it uses the value.
    reply.header('etag', tag).header('cache-control', 'no-cache')
    if (isKnown(request.headers['if-none-match'], tag)) return reply.code(304).send(undefined)
    return sendJson(reply, renderKey(found))
  })

  app.put(keyRoute, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'putKey',
      summary: 'Write a key',
      description: 'Sets the value of a key. Returns 201 if the key is new, and 200 if it existed. Returns 404 if the tenant or the collection does not exist. If the tenant only inherits the collection, the write creates it. Without `ttlSeconds` and `lease`, the key becomes permanent.',
      tags: ['keys'],
      params: keyParams,
      headers: writeConditions,
      querystring: ackQuery,
      body: putBody,
      response: { 200: withHeaders(writtenKey, etag), 201: withHeaders(writtenKey, etag), 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    app.allowFastPath(request, fastWrites, { headers: ['if-none-match'] })
    const { data: value, tags: changeTags, message, ttlSeconds, keepPrevious, lease } = request.body
    const { tenant, collection, key } = request.params
    const put: Operation = { type: 'put', tenant, collection, key, data: (value as RawJson).bytes }
    if (changeTags !== undefined) put.tags = changeTags
    if (message !== undefined) put.message = message
    if (ttlSeconds !== undefined) put.ttlSeconds = ttlSeconds
    if (keepPrevious === true) put.keepPrevious = true
    if (lease !== undefined) put.lease = lease
    return app.write(request, reply, {
      compare: compareOf(request.headers, request.params),
      supportsConditions: true,
      then: [put],
      fields: namesInPath,
    }, ({ written: [done] }) => {
      reply.code(done!.created ? 201 : 200).header('etag', etagOf(done!.revision))
      return writtenKeyOf(done!, put)
    })
  })

  app.delete(keyRoute, {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'deleteKey',
      summary: 'Delete a key',
      description: 'Deletes a key. Returns 404 if the key does not exist.',
      tags: ['keys'],
      params: keyParams,
      headers: writeConditions,
      querystring: ackQuery,
      response: { 200: written, 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    return app.write(request, reply, {
      compare: compareOf(request.headers, request.params),
      supportsConditions: true,
      then: [{ type: 'delete', ...request.params }],
      fields: namesInPath,
    }, ({ written: [deleted] }) => ({ revision: deleted!.revision, timestamp: timestampText(deleted!.timestamp) }))
  })

  await app.register(patchRoute)
  await app.register(textRoutes)
}

export default fp(keys, { name: 'api/keys', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes', 'metrics', 'tls', 'fast-path', 'fairness'] })
