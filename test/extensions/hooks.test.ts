import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import rateLimit from '@fastify/rate-limit'
import fp from 'fastify-plugin'
import { test } from 'tap'
import { WebSocket } from 'ws'
import { startNode } from '../../app/start-node.ts'
import { withSecret } from '../auth/secured.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { sendRaw } from '../support/raw-http.ts'
import { tempDir } from '../support/temp-dir.ts'
import { connectionTo, envOf, example, named, startWith } from './support.ts'

const put = '{"data":1}'

const guard = fp(named('guard', async (app) => {
  app.addHook('onRequest', async ({ url, method }) => {
    if (method === 'GET' && url.endsWith('secret')) throw Object.assign(new Error('Hidden'), { statusCode: 403 })
  })
}))

test('runs each kind of hook for 100 of 100 requests on one connection', async (t) => {
  for (const phase of ['onRequest', 'preHandler', 'onSend', 'onRoute', 'onRegister']) {
    let seen = 0
    const count = async () => { seen++ }
    const { node, logs } = await startWith(t, [fp(named('counter', async (app) => {
      if (phase === 'onRoute') app.addHook('onRoute', (route) => { route.preParsing = count })
      else if (phase !== 'onRegister') app.addHook(phase as 'onRequest', count)
      else app.addHook('onRegister', (group) => { if (group.pluginName === 'api/keys') group.addHook('onRequest', count) })
    }))])
    const send = connectionTo(t, node.url)
    seen = 0
    for (let n = 0; n < 50; n++) await send(`${keysPath}/a`, 'PUT', put).then(() => send(`${keysPath}/a`))
    t.equal(seen, 100, phase)
    matches(t, logs.filter(({ msg }) => msg.startsWith('fast path disabled')), [{ plugin: 'counter' }])
  }
})

test('keeps the fast path for the routes that no hook covers', async (t) => {
  const { node } = await startWith(t, [
    named('own', async (app) => { app.addHook('onRequest', async () => {}) }),
    fp(named('puts', async (app) => {
      app.addHook('onRoute', (route) => { if (route.method === 'PUT') route.preParsing = async () => {} })
    })),
  ])
  const parsed: string[] = []
  node.app.server.on('request', ({ method }) => parsed.push(method!))
  const send = connectionTo(t, node.url)
  for (let n = 0; n < 3; n++) await send(`${keysPath}/a`, 'PUT', put).then(() => send(`${keysPath}/a`))
  t.strictSame(parsed, ['PUT', 'GET', 'PUT', 'PUT'])
})

test('refuses a key after other reads, a WebSocket and an unknown path', async (t) => {
  const { node } = await startWith(t, [guard])
  const send = connectionTo(t, node.url)
  for (const key of ['a', 'secret']) await send(`${keysPath}/${key}`, 'PUT', put)
  t.equal((await send(`${keysPath}/a`)).status, 200)
  matches(t, JSON.parse((await send(`${keysPath}/secret`)).text), { status: 403, plugin: 'guard', reason: 'Hidden' })
  t.equal((await send('/secret')).status, 403)
  await t.rejects(once(new WebSocket(`${node.url}/changes?tag=secret`), 'open'), /403/)
})

test('runs a hook for HTTP/2', async (t) => {
  const ca = authority()
  const { node } = await startWith(t, [guard], { ...new PemFolder(t).server(leaf(ca)), http2: true })
  const session = connect(node.url, { ca: ca.certificate })
  t.teardown(() => session.destroy())
  const statusOf = async (path: string) => (await once(session.request({ ':path': path }).resume(), 'response'))[0][':status']
  t.strictSame([await statusOf('/tenants'), await statusOf(`${keysPath}/secret`)], [200, 403])
})

test('keeps the order of pipelined writes if a hook delays the first one', async (t) => {
  const { node } = await startWith(t, [fp(async (app) => {
    app.addHook('onRequest', async ({ url }) => { if (url.endsWith('first')) await sleep(100) })
  })])
  const request = (key: string) => (
    `PUT ${keysPath}/${key} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n${put}`)
  await sendRaw(node.url, request('first') + request('second'), (text) => text.split('"revision"').length === 3)
  matches(t, await node.newest(2), [{ key: 'first' }, { key: 'second' }])
})

test('does not blame a plugin for an error after its hook', async (t) => {
  const { node } = await startWith(t, [guard])
  node.app.raft.readBarrier = () => Promise.reject(new Error('unexpected'))
  t.equal((await node.get('/tenants')).body.code, 'INTERNAL')
})

test('limits clients with @fastify/rate-limit, but not the calls of a hook', async (t) => {
  const { node } = await startWith(t, [fp(named('limits', async (app) => {
    await app.register(rateLimit, { max: 6, timeWindow: '1 hour' })
    app.addHook('onRequest', async () => { await app.changewell.call('GET', '/tenants') })
  }))])
  await node.put(`${keysPath}/a`, put)
  const send = connectionTo(t, node.url)
  for (const left of ['2', '1', '0']) matches(t, await send(`${keysPath}/a`), { status: 200, headers: { 'x-ratelimit-remaining': left } })
  matches(t, await send(`${keysPath}/a`), { status: 429, headers: { 'retry-after': /^\d+$/ }, text: /Plugin \\"limits\\".*Rate limit exceeded/ })
})

test('adds the headers of the documented plugins to repeated reads and to streams', async (t) => {
  const { node } = await startWith(t, [], { plugins: await example(t, 'limits.mjs') })
  const headers = { 'x-frame-options': 'SAMEORIGIN', 'x-ratelimit-limit': '1000' }
  const stream = await fetch(`${node.url}/changes?since=2`, { headers: { accept: 'text/event-stream' } })
  matches(t, Object.fromEntries(stream.headers), headers)
  await node.put(`${keysPath}/a`, put)
  let received = ''
  for await (const chunk of stream.body!) {
    received += Buffer.from(chunk).toString()
    if (received.includes('"key":"a"')) break
  }
  t.match(received, 'id: 3')
  const send = connectionTo(t, node.url)
  for (let n = 0; n < 3; n++) matches(t, await send(`${keysPath}/a`), { status: 200, headers })
})

test('records each read in the documented audit log', async (t) => {
  const file = join(tempDir(t), 'reads.log')
  const { url, close } = await startNode({ env: envOf(t, { CHANGEWELL_PLUGINS: await example(t, 'read-audit.mjs'), AUDIT_FILE: file, CHANGEWELL_CONSUL_TENANT: 'acme' }) })
  t.teardown(close)
  const { secret } = JSON.parse((await connectionTo(t, url)('/auth/enable', 'POST', '{}')).text)
  const send = connectionTo(t, url, withSecret(secret))
  await send('/tenants', 'POST', '{"name":"acme"}')
  await send('/tenants/acme/collections', 'POST', '{"name":"settings"}')
  await send(`${keysPath}/a`, 'PUT', put)
  for (let n = 0; n < 100; n++) await send(`${keysPath}/a`)
  await send('/livez')
  await connectionTo(t, url)(`/v1/kv/settings/a?token=${secret}`)
  const socket = new WebSocket(`${url}/changes?tenant=acme`, { headers: withSecret(secret) })
  await once(socket, 'message')
  socket.close()
  const log = readFileSync(file, 'utf8')
  const reads = log.trim().split('\n').map((line) => JSON.parse(line)).filter(({ method }) => method === 'GET')
  const paths = [...Array(100).fill(`${keysPath}/a`), '/v1/kv/settings/a', '/changes']
  matches(t, reads, paths.map((path) => ({ identity: 'token:admin', path })))
  t.notOk(log.includes(secret))
})

test('sends the body with which a hook refuses a request', async (t) => {
  const { node } = await startWith(t, [fp(async (app) => {
    app.addHook('onRequest', async ({ method }, reply) => method === 'GET' ? reply.code(403).send({ error: 'VPN' }) : undefined)
  })])
  matches(t, await connectionTo(t, node.url)('/tenants'), { status: 403, text: '{"error":"VPN"}' })
})

test('warns about hooks that apply to no route', async (t) => {
  const { logs } = await startWith(t, [
    named('forgot', async (app) => { await app.register(rateLimit) }),
    named('own', async (app) => { app.addHook('onRequest', async () => {}).get('/own', async () => 1) }),
  ])
  matches(t, logs.filter(({ msg }) => msg.includes('wrap it with fastify-plugin')), [{ plugin: 'forgot' }])
})
