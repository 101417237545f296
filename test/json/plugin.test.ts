import { Buffer } from 'node:buffer'
import Fastify from 'fastify'
import t, { type Test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import json, { useStrictJson } from '../../plugins/http/json/index.ts'
import { Problem } from '../../model/problem.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { matches } from '../support/matches.ts'

/**
 * Creates an app that responds with the text of the received `data`, or with the code and parameters of the error.
 * Returns a function that sends a request to this app.
 */
function build (t: Test) {
  const app = Fastify({ bodyLimit: 1000, ajv: { customOptions: { removeAdditional: false } } })
  app.decorate('config', { ...loadConfig({}), jsonDepthMax: 5 })
  app.register(json)
  useStrictJson(app)
  app.setErrorHandler((error: Error & { code: string, statusCode?: number }, _request, reply) => {
    const params = error instanceof Problem ? error.params : {}
    return reply.code(error.statusCode ?? 400).send({ code: error.code, ...params })
  })
  app.post('/', (request) => {
    const { data } = request.body as { data?: unknown }
    return { data: data instanceof RawJson ? data.bytes.toString() : null }
  })
  app.post('/checked', {
    schema: {
      body: { type: 'object', additionalProperties: false, properties: { key: { type: 'string' }, data: {} } },
    },
    attachValidation: true,
  }, (request) => ({ wrong: request.validationError?.message ?? null, members: Object.keys(request.body as object) }))
  t.teardown(() => app.close())

  return async function post (payload: string | Buffer, contentType = 'application/json', url = '/') {
    const response = await app.inject({ method: 'POST', url, headers: { 'content-type': contentType }, payload })
    return { status: response.statusCode, ...response.json() }
  }
}

t.test('accepts every JSON media type and every spelling of the charset UTF-8', async t => {
  const post = build(t)
  for (const type of [
    'application/json', 'Application/JSON', 'application/json; charset=utf-8', 'application/json;charset="UTF-8"',
    'application/json; charset=utf8', 'application/merge-patch+json', 'application/ld+json; charset=utf-8',
    'application/json; profile=x',
  ]) {
    t.strictSame(await post('{"data":{ "a":1.0 }}', type), { status: 200, data: '{"a":1.0}' }, type)
  }
})

t.test('rejects charsets other than UTF-8', async t => {
  const post = build(t)
  for (const mediaType of [
    'application/json; charset=iso-8859-1', 'application/json;charset="utf-16"', 'application/x+json; CHARSET=latin1',
    'application/json; profile=x; charset=us-ascii', 'application/json; charset=utf-8x',
  ]) {
    t.strictSame(await post('{}', mediaType), { status: 400, code: 'UNSUPPORTED_MEDIA_TYPE', mediaType })
  }
})

t.test('rejects media types other than JSON', async t => {
  const post = build(t)
  for (const type of ['application/xml', 'application/jsonx', 'application/x+jsonx', 'text/x+json']) {
    matches(t, await post('{}', type), { status: 415, code: 'FST_ERR_CTP_INVALID_MEDIA_TYPE' }, type)
  }
})

t.test('rejects an empty JSON body with a reason', async t => {
  const post = build(t)
  const expected = { status: 400, code: 'INVALID_JSON', reason: 'the body is empty', offset: 0 }
  t.strictSame(await post(''), expected)
  t.strictSame(await post(Buffer.alloc(0), 'application/x+json'), expected)
})

t.test('rejects invalid JSON with the reason and the offset in bytes', async t => {
  const post = build(t)
  const reason = "expected ',' or '}' after a member"
  t.strictSame(await post('{"é":1 ;}'), { status: 400, code: 'INVALID_JSON', reason, offset: 8 })
  matches(t, await post(Buffer.from([0x22, 0xff, 0x22])), { code: 'INVALID_JSON', reason: 'the body is not valid UTF-8' })
  matches(t, await post('{"data":[[[[[[1]]]]]]}'), { code: 'INVALID_JSON', reason: 'more than 5 nested levels (CHANGEWELL_JSON_DEPTH_MAX)' })
})

t.test('returns the error of Fastify for a body above the size limit', async t => {
  const post = build(t)
  const payload = JSON.stringify({ data: 'x'.repeat(1000) })
  matches(t, await post(payload), { status: 413, code: 'FST_ERR_CTP_BODY_TOO_LARGE' })
})

t.test('applies the schema of the route to bodies that contain raw data or __proto__', async t => {
  const post = build(t)
  matches(t, await post('{"key":"k","data":[1]}', undefined, '/checked'), { wrong: null, members: ['key', 'data'] })
  const wrong = 'body must NOT have additional properties'
  matches(t, await post('{"__proto__":{"key":1}}', undefined, '/checked'), { wrong, members: ['__proto__'] })
  matches(t, await post('{"constructor":{"prototype":1}}', undefined, '/checked'), { wrong, members: ['constructor'] })
})
