import Fastify, { type FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { test, type Test } from 'tap'
import { Type, type TSchema } from 'typebox'
import validation, { useStrictSchemas } from '../../plugins/http/validation/index.ts'
import { RawJson } from '../../model/json/raw-json.ts'

async function build (t: Test): Promise<FastifyInstance> {
  const app = Fastify()
  t.teardown(() => app.close())
  await app.register(fp(async () => {}, { name: 'problems' }))
  await app.register(validation)
  useStrictSchemas(app)
  return app
}

/** Responds with the converted query, or with the validation error. */
async function withQuery (t: Test, properties: Record<string, TSchema>) {
  const app = await build(t)
  const querystring = Type.Object(properties, { additionalProperties: false })
  app.get('/', { schema: { querystring } }, async ({ query }) => query)
  return async (query: string) => {
    const answer = await app.inject(`/?${query}`)
    return answer.statusCode === 200 ? answer.json() : answer.json().message
  }
}

const closed = { additionalProperties: false }

test('converts query parameters to numbers and booleans', async (t) => {
  const read = await withQuery(t, {
    limit: Type.Optional(Type.Integer()),
    ratio: Type.Optional(Type.Number()),
    descendants: Type.Optional(Type.Boolean()),
    name: Type.Optional(Type.String()),
  })
  t.strictSame(await read('limit=10&ratio=-1.5&descendants=true&name=5'),
    { limit: 10, ratio: -1.5, descendants: true, name: '5' })
})

test('rejects unusual spellings of numbers and booleans', async (t) => {
  const read = await withQuery(t, { limit: Type.Optional(Type.Integer()), descendants: Type.Optional(Type.Boolean()) })
  for (const text of ['1e3', '0x10', '%205', '5%20', '', '+5', '007', '5.', '5.0', '1.5', '9007199254740993', 'NaN', 'null', '1&limit=2']) {
    t.match(await read(`limit=${text}`), /limit must be integer/, text)
  }
  for (const text of ['1', '0', 'TRUE', '', 'yes']) t.match(await read(`descendants=${text}`), /must be boolean/, text)
})

test('converts a single value to an array if the parameter can be repeated', async (t) => {
  const read = await withQuery(t, {
    tag: Type.Optional(Type.Array(Type.String())),
    revision: Type.Optional(Type.Array(Type.Integer())),
  })
  t.strictSame(await read('tag=a'), { tag: ['a'] })
  t.strictSame(await read('tag=a&tag=b&revision=1&revision=2'), { tag: ['a', 'b'], revision: [1, 2] })
  t.match(await read('revision=1&revision=x'), /revision\/1 must be integer/)
})

test('accepts a word or a number if the schema allows both', async (t) => {
  const read = await withQuery(t, {
    since: Type.Optional(Type.Union([Type.Literal('now'), Type.Integer({ minimum: 0 })])),
    any: Type.Optional(Type.Union([Type.String(), Type.Integer()])),
    order: Type.Optional(Type.Enum(['asc', 'desc'])),
  })
  t.strictSame(await read('since=now'), { since: 'now' })
  t.strictSame(await read('since=12&order=asc'), { since: 12, order: 'asc' })
  t.strictSame(await read('any=12'), { any: '12' })
  t.match(await read('since=then'), /since/)
  t.match(await read('since=-1'), /since/)
})

test('rejects unknown parameters', async (t) => {
  const read = await withQuery(t, { limit: Type.Optional(Type.Integer({ default: 100 })) })
  t.match(await read('limt=1'), /additional properties/)
  t.match(await read('__proto__=1'), /additional properties/)
  t.match(await read('constructor=1'), /additional properties/)
  t.strictSame(await read(''), { limit: 100 })
})

test('does not convert or remove members of a body', async (t) => {
  const app = await build(t)
  const body = Type.Object({
    up: Type.Optional(Type.Boolean()),
    name: Type.Optional(Type.String()),
    type: Type.Optional(Type.String({ default: 'put' })),
    data: Type.Optional(Type.Any()),
  }, closed)
  app.post('/', { schema: { body } }, async (request) => request.body)
  const status = async (payload: object) => (await app.inject({ method: 'POST', url: '/', payload })).statusCode
  t.equal(await status({ up: 'true' }), 400)
  t.equal(await status({ up: 1 }), 400)
  t.equal(await status({ name: 5 }), 400)
  t.equal(await status({ name: null }), 400)
  t.equal(await status({ nmae: 'a' }), 400)
  t.equal(await status(['up']), 400)
  t.strictSame((await app.inject({ method: 'POST', url: '/', payload: { data: [null, '5'] } })).json(),
    { data: [null, '5'], type: 'put' })
})

test('accepts raw JSON data unchanged', async (t) => {
  const app = await build(t)
  const raw = new RawJson(Buffer.from('{"a":1e999}'))
  app.addContentTypeParser('application/test', { parseAs: 'buffer' }, (_request, _body, done) => done(null, { data: raw }))
  app.post('/', { schema: { body: Type.Object({ data: Type.Any() }, closed) } },
    async (request) => (request.body as { data: unknown }).data === raw)
  const answer = await app.inject({ method: 'POST', url: '/', headers: { 'content-type': 'application/test' }, payload: 'x' })
  t.equal(answer.body, 'true')
})

test('validates and converts path parameters and headers in the same way as the query', async (t) => {
  const app = await build(t)
  const schema = {
    params: Type.Object({ revision: Type.Integer({ minimum: 1 }) }),
    headers: Type.Object({ 'X-Count': Type.Optional(Type.Integer()) }),
  }
  app.get('/:revision', { schema }, async ({ params, headers }) => ({ params, count: headers['x-count'] }))
  t.strictSame((await app.inject({ url: '/7', headers: { 'X-Count': '3' } })).json(), { params: { revision: 7 }, count: 3 })
  t.equal((await app.inject('/0')).statusCode, 400)
  t.equal((await app.inject('/x')).statusCode, 400)
  t.equal((await app.inject({ url: '/7', headers: { 'x-count': 'x' } })).statusCode, 400)
})

test('fails at startup if a schema does not set additionalProperties', async (t) => {
  const open = Type.Object({ a: Type.String() })
  for (const body of [open, Type.Object({ a: Type.Array(open) }, closed)]) {
    const app = await build(t)
    app.post('/', { schema: { body } }, async () => 'ok')
    await t.rejects(async () => app.ready(), /must set additionalProperties/)
  }
})
