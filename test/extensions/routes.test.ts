import fp from 'fastify-plugin'
import t from 'tap'
import { withSecret } from '../auth/secured.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { connectionTo, named, startWith } from './support.ts'

const { node, logs } = await startWith(t, [named('shop', async (app) => {
  const any = { config: { role: 'any' as const } }
  app.addSchema({ $id: 'Order', type: 'object', properties: { count: { type: 'integer' }, mail: { type: 'string', format: 'email' } } })
  app.addContentTypeParser('image/png', { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
  app.get('/shop/plain', async () => 'ok')
  app.get('/shop/open', { config: { role: 'open' } }, ({ changewell }) => changewell.call('GET', '/tenants/acme'))
  app.get('/tenants/:tenant/shop', { config: { role: 'read' } }, async ({ changewell: { identity } }) => ({ identity }))
  app.post('/shop/orders', { ...any, schema: { summary: 'Order', body: { $ref: 'Order#' } } }, async ({ body }) => body)
  app.get('/shop/poll', any, ({ changewell }) => changewell.call('GET', '/changes?since=now&block=300'))
  app.post('/shop/memory', any, async ({ bodyMemory }) => ({ bytes: bodyMemory!.bytes }))
  app.post('/shop/files', any, async () => 'ok')
  app.post<{ Body: object }>('/shop/errors', any, async ({ body }) => { throw Object.assign(new Error('Too fast'), body) })
  app.get('/shop/gone', any, (_request, reply) => reply.code(410).send(new Error('Sold out')))
  app.post<{ Body: { key: string } }>('/shop/keys', any, ({ changewell, body }) => (
    changewell.call('PUT', `${keysPath}/${encodeURIComponent(body.key)}`, { data: 1 })))
  app.post<{ Body: { key: string } }>('/shop/delete', any, ({ body }) => app.changewell.call('DELETE', `${keysPath}/${body.key}`))
}), fp(named('format', async (app) => {
  app.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, (_request, _body, done) => done(null, { data: 1 }))
  await app.register(async (inner) => {
    inner.setErrorHandler((error: any, _request, reply) => reply.code(error.statusCode).send('own page'))
    inner.get('/format', async () => 'ok')
  })
}))])
const admin = withSecret((await node.post('/auth/enable', {})).body.secret)
const reader = withSecret((await node.post('/tokens', { name: 'reader', read: ['acme'] }, admin)).body.secret)

t.test('requires the role of a route, and admin if it has none', async (t) => {
  const statusesOf = (path: string) => Promise.all([{}, reader, admin].map(async (caller) => (
    (await fetch(node.url + path, { headers: caller })).status)))
  t.strictSame(await statusesOf('/shop/plain'), [401, 403, 200])
  t.strictSame(await statusesOf('/format'), [401, 403, 200], 'with the error handler of a plugin')
  t.strictSame(await statusesOf('/tenants/other/shop'), [401, 403, 200])
  t.strictSame(await statusesOf('/shop/open'), [401, 401, 401], 'an open route calls as an anonymous caller')
  t.strictSame((await node.get('/tenants/acme/shop', reader)).body, { identity: 'token:reader' })
})

t.test('writes with the name and the rights of the caller, or of the plugin', async (t) => {
  matches(t, await node.post('/shop/keys', { key: 'a/b' }, reader), { status: 403, body: { code: 'FORBIDDEN', identity: 'token:reader' } })
  await node.post('/shop/keys', { key: 'a/b' }, admin)
  await node.post('/shop/delete', { key: 'a%2Fb' }, reader)
  matches(t, (await node.get('/changes?since=2', admin)).body.changes, [
    { type: 'put', key: 'a/b', author: 'token:admin' }, { type: 'delete', author: 'plugin:shop' },
  ])
})

t.test('does not resolve dots in the path of a call', async (t) => {
  t.not((await node.post('/shop/delete', { key: '../../settings' }, reader)).status, 200)
  t.equal((await node.get('/tenants/acme/collections/settings', admin)).status, 200)
})

t.test('applies the rules of Fastify only to the routes of plugins', async (t) => {
  t.strictSame((await node.post('/shop/orders?unknown=1', { count: '5', data: { a: 1 } }, reader)).body, { count: 5, data: { a: 1 } })
  matches(t, (await node.post('/shop/orders', { mail: 'x' }, reader)).body, { code: 'INVALID_FIELD', field: '/mail' })
  t.equal((await node.post('/shop/orders', '{', reader)).body.code, 'INVALID_JSON')
  t.equal((await node.post('/shop/files', 'x', { ...reader, 'content-type': 'text/plain' })).status, 415)
  t.equal((await node.get('/tenants?unknown=1', reader)).status, 400)
  t.equal((await node.post('/changes', 'a=1', { ...admin, 'content-type': 'application/x-www-form-urlencoded' })).status, 415)
})

t.test('continues a connection after binary and deeply nested bodies', async (t) => {
  const send = connectionTo(t, node.url, reader)
  t.equal((await send('/shop/files', 'POST', 'bytes', 'image/png')).text, 'ok')
  t.equal((await send('/shop/files', 'POST', '['.repeat(50_000) + ']'.repeat(50_000))).text, 'ok')
})

t.test('keeps the status and the headers of an error', async (t) => {
  matches(t, await node.post('/shop/errors', { statusCode: 429, headers: { 'retry-after': '7' } }, reader), {
    status: 429, headers: { 'retry-after': '7' }, body: { status: 429, code: 'PLUGIN_ERROR', plugin: 'shop', reason: 'Too fast' },
  })
  matches(t, await node.get('/shop/gone', reader), { status: 410, body: { reason: 'Sold out' } })
})

t.test('shows the message of an unexpected error only in the log', async (t) => {
  const response = await node.post('/shop/errors', {}, reader)
  matches(t, response, { status: 500, body: { detail: containing('Plugin "shop"') } })
  t.notMatch(response.text, 'Too fast')
  matches(t, logs.at(-1), { msg: 'request failed', plugin: 'shop', err: { message: 'Too fast' } })
})

t.test('adds the routes to the OpenAPI document', async (t) => {
  const { paths, components } = (await node.get('/openapi.json')).body
  matches(t, paths['/shop/orders'].post, {
    summary: 'Order', requestBody: { content: { 'application/json': { schema: { $ref: '#/components/schemas/Order' } } } },
  })
  t.equal(components.schemas.Order.type, 'object')
  t.ok(paths['/shop/plain'].get)
})

t.test('serves the OpenAPI document if Swagger cannot resolve the schema of a plugin', async (t) => {
  const { node, logs } = await startWith(t, [named('refs', async (app) => {
    app.addSchema({ $id: 'http://localhost/s.json', definitions: { a: { type: 'object' } } })
    app.get('/refs', { schema: { querystring: { $ref: 'http://localhost/s.json#/definitions/a' } } }, async () => 1)
  })])
  t.ok((await node.get('/openapi.json')).body.paths['/refs'])
  matches(t, logs.at(-1), { plugins: ['refs'] })
})

t.test('counts the memory of a parsed body for the share of its caller', async (t) => {
  const { bytes } = (await node.post('/shop/memory', Array(10_000).fill({}), reader)).body
  t.ok(bytes >= 10_000 * 64, `${bytes} bytes for 10,000 objects`)
})

t.test('ends a read for a client that has left', async (t) => {
  const client = new AbortController()
  fetch(`${node.url}/shop/poll`, { headers: reader, signal: client.signal }).catch(() => {})
  await waitFor(() => node.app.feed.waiters.size === 1, 'the long poll')
  client.abort()
  await t.resolves(waitFor(() => node.app.feed.waiters.size === 0, 'its end'))
})
