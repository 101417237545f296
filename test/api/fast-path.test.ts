import { once } from 'node:events'
import { Agent, Server, request as httpRequest, type IncomingMessage } from 'node:http'
import { Agent as SecureAgent } from 'node:https'
import { connect, type Socket } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import type { FastifyBaseLogger } from 'fastify'
import pino from 'pino'
import { test, type Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { Problem } from '../../model/problem.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { buildNode, keysPath, TestNode } from '../support/node.ts'
import { recordPlugins } from '../support/plugins.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, keyPair } from '../tls/https.ts'

/** Number of requests that reached Fastify. */
let routed = 0

/** Starts a node that counts the requests on the normal path. */
async function startCounting (t: Test, config?: Partial<Config>, logger?: FastifyBaseLogger): Promise<TestNode> {
  const app = await buildNode(t, config, logger)
  app.addHook('onRequest', async () => { routed++ })
  await app.listen({ host: '127.0.0.1', port: 0 })
  return new TestNode(app)
}

interface Answer {
  status: number
  headers: Record<string, string>
  text: string
}

interface Request {
  method?: string
  path?: string
  body?: string
  headers?: Record<string, string>
}

const json = { 'content-type': 'application/json' }

/** Replaces everything that differs between two equal requests. */
function neutral (text: string): string {
  return text.replace(/"timestamp":"[^"]+"/g, '"timestamp":""').replace(/"revision":\d+/g, '"revision":0')
    .replace(/"instance":"[^"]+"/g, '"instance":""')
}

/** Sends all requests to a node over one connection. */
const agent = new Agent({ keepAlive: true, maxSockets: 1 })

async function send ({ url }: TestNode, { method = 'GET', path = `${keysPath}/k`, body, headers = {} }: Request): Promise<Answer> {
  const [response] = await once(httpRequest(`${url}${path}`, { method, headers, agent }).end(body), 'response') as [IncomingMessage]
  const { date, 'x-request-id': id, etag, 'changewell-revision': revision, 'content-length': length, ...rest } = response.headers as Record<string, string>
  if (id === undefined || date === undefined || !/^\d+$/.test(revision ?? '')) throw new Error('a standard header is missing')
  return { status: response.statusCode!, headers: { ...rest, etag: String(etag).replace(/\d+/, '0') }, text: neutral(await readText(response)) }
}

/** Sends the same request on both paths. A header that Changewell does not know selects the normal path. */
async function compare (t: Test, node: TestNode, request: Request, name: string): Promise<boolean> {
  // The first request with these headers uses the normal path.
  await send(node, request)
  const before = routed
  const fast = await send(node, request)
  const isFast = routed === before
  const normal = await send(node, { ...request, headers: { ...request.headers, 'x-unknown': 'x' } })
  t.strictSame(fast, normal, name)
  return isFast
}

async function start (t: Test, config?: Partial<Config>): Promise<TestNode> {
  const node = await startCounting(t, config)
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  await node.put(`${keysPath}/k`, { data: 1 })
  await node.put(`${keysPath}/${encodeURIComponent('ä/b')}`, { data: 'ü' })
  await node.put(`${keysPath}/%2541`, { data: 'percent' })
  await node.put(`${keysPath}/gone`, { data: 1 })
  await node.delete(`${keysPath}/gone`)
  return node
}

test('both paths send the same responses', async (t) => {
  const node = await start(t)
  await send(node, {})
  const put = (body: string, more: Request = {}): Request => ({ method: 'PUT', body, headers: json, ...more })
  const fast: Request[] = [
    {},
    { path: `${keysPath}/%C3%A4%2Fb` },
    { path: `${keysPath}/%2541` },
    { path: '/tenants/1/collections/settings/keys/k' },
    { path: `${keysPath}/k?consistency=local` },
    { path: `${keysPath}/k?inherit=false&consistency=linearizable` },
    { path: `${keysPath}/k?consistency=local&inherit=true` },
    put('{"data":{"a":[1, 2]}}'),
    put(' { "data" : "\\u00e9 \u2028" } '),
    put('{"data":null}', { path: `${keysPath}/%C3%A4%2Fb` }),
  ]
  for (const [at, request] of fast.entries()) t.equal(await compare(t, node, request, `fast ${at}`), true, 'uses the fast path')
  const normal: Request[] = [
    { path: `${keysPath}/missing` },
    { path: `${keysPath}/gone` },
    { path: `${keysPath}/%00` },
    { path: `${keysPath}/k?consistency=local&revision=3` },
    { path: `${keysPath}/k?consistency=other` },
    { path: `${keysPath}/k?unknown=1` },
    { path: '/tenants/none/collections/settings/keys/k' },
    { path: '/tenants/acme/collections/none/keys/k' },
    { method: 'HEAD' },
    { headers: { 'if-none-match': '*' } },
    put('{"data":1,"tags":["a"]}'),
    put('{"data":1,"other":2}'),
    put('{"data":1'),
    put('[1]'),
    put('null'),
    put('{}'),
    put('{"data":1}', { headers: { 'content-type': 'text/plain' } }),
    put('{"data":1}', { headers: { ...json, 'if-match': '"1"' } }),
    put('{"data":1}', { headers: { ...json, 'if-none-match': '"1"' } }),
    put('{"data":1}', { path: `${keysPath}/k?ack=unknown` }),
    put('{"data":1}', { path: `${keysPath}/${'x'.repeat(1025)}` }),
    put(`{"data":"${'x'.repeat(100_000)}"}`),
    {},
  ]
  for (const [at, request] of normal.entries()) t.equal(await compare(t, node, request, `normal ${at}`), false)
  // Fastify rejects this path before it runs any hook.
  await compare(t, node, { path: `${keysPath}/%ff` }, 'invalid path')
})

test('creates a key on the fast path only if it does not exist', async (t) => {
  const node = await start(t)
  const put = (key: string, headers = {}): Promise<Answer> => (
    send(node, { method: 'PUT', path: `${keysPath}/${key}`, body: '{"data":2}', headers: { ...json, ...headers } }))
  const create = (key: string): Promise<Answer> => put(key, { 'if-none-match': '*' })
  await put('plain')
  const normal = await create('first')
  const before = routed
  t.strictSame([await create('second'), await create('gone')], [normal, normal])
  t.strictSame([normal.status, (await put('second')).status, routed], [201, 200, before])
  t.equal((await create('k')).status, 412)
  t.equal((await node.get(`${keysPath}/k`)).body.data, 1)
})

test('only a local read on the fast path needs no leader', async (t) => {
  const node = await start(t)
  const local = { path: `${keysPath}/k?consistency=local` }
  for (const request of [{}, local]) await send(node, request)
  Object.defineProperty(node.app.raft, 'isCurrent', { value: false })
  t.capture(node.app.raft, 'readBarrier', () => Promise.reject(new Problem('NO_LEADER', { reason: 'test' })))
  const before = routed
  t.strictSame([(await send(node, local)).status, routed], [200, before])
  t.equal((await send(node, {})).status, 503)
})

test('uses the request id that a proxy adds', async (t) => {
  const node = await start(t)
  /** Returns the id in the response, and whether the request has used the fast path. */
  async function sendWith (id: string | string[], { method = 'GET', path = `${keysPath}/k`, body }: Request = {}) {
    const before = routed
    const request = httpRequest(`${node.url}${path}`, { method, headers: { ...json, 'X-Request-ID': id }, agent })
    const [response] = await once(request.end(body), 'response') as [IncomingMessage]
    const { instance } = JSON.parse(await readText(response))
    return [instance ?? response.headers['x-request-id'], routed === before]
  }
  for (const request of [{}, { method: 'PUT', body: '{"data":2}' }]) {
    t.strictSame([await sendWith('a', request), await sendWith('b/2', request)], [['a', false], ['b/2', true]])
  }
  const [instance] = await sendWith('c', { method: 'PUT', path: '/tenants/acme/collections/none/keys/k', body: '{"data":2}' })
  t.equal(instance, 'c', 'in an error')
  for (const id of ['two words', 'x'.repeat(129), '', ['one', 'two'], ['one', 'two']]) {
    matches(t, await sendWith(id), [/^[0-9a-f]+-\w+$/, false])
  }
})

test('a write that the database rejects gets the same response on both paths', async (t) => {
  const node = await start(t)
  await send(node, {})
  await node.put('/cluster/settings', { tenants: [{ tenant: 'acme', keysMax: 1 }] })
  for (const path of [`${keysPath}/new`, '/tenants/acme/collections/none/keys/k', '/tenants/none/collections/settings/keys/k']) {
    await compare(t, node, { method: 'PUT', path, body: '{"data":1}', headers: json }, path)
  }
  await compare(t, node, { method: 'PUT', body: '{"data":1}', headers: { ...json, 'if-none-match': '*' } }, 'existing key')
})

test('the fast path checks tokens and permissions', async (t) => {
  const identities = { admin: { read: ['*'], write: ['*'] }, writer: { read: ['acme'], write: ['acme'] }, reader: { read: ['acme'] }, outsider: { read: ['other'] } }
  const node = await startCounting(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  await node.post('/tenants', { name: 'acme' }, bearer('admin'))
  await node.post('/tenants/acme/collections', { name: 'settings' }, bearer('admin'))
  await node.put(`${keysPath}/k`, { data: 1 }, bearer('admin'))
  const expected = { writer: [200, 200], reader: [200, 403], outsider: [403, 403], nobody: [401, 401] }
  for (const [name, [reads, writes]] of Object.entries(expected)) {
    const put: Request = { method: 'PUT', body: '{"data":1}', headers: { ...json, ...bearer(name) } }
    for (const [request, status] of [[{ headers: bearer(name) }, reads], [put, writes]] as Array<[Request, number]>) {
      const isFast = await compare(t, node, request, `${name}: ${request.method ?? 'GET'}`)
      t.equal((await send(node, request)).status, status)
      if (status === 200) t.equal(isFast, true)
    }
  }
  await compare(t, node, {}, 'an anonymous caller reads')
  const [change] = await readChanges(node)
  t.equal(change.author, 'writer', 'both paths store the author')
})

async function readChanges (node: TestNode): Promise<any[]> {
  const { body } = await node.get(`/changes?since=${await node.revision() - 2}`, bearer('admin'))
  return body.changes
}

test('counts the requests on the fast path', async (t) => {
  const node = await start(t)
  await send(node, {})
  const count = async (): Promise<number> => {
    const { text } = await node.get('/metrics')
    return Number(/http_requests_total\{method="GET",route="[^"]+keys\/:key",status="200"\} (\d+)/.exec(text)?.[1] ?? 0)
  }
  const before = await count()
  const routedBefore = routed
  await send(node, {})
  t.equal(routed, routedBefore)
  t.equal(await count(), before + 1)
})

test('both paths treat the reports of consumers alike', async (t) => {
  const identities = { admin: { read: ['*'], write: ['*'] }, ann: { read: ['acme'] } }
  const { config, write } = files(t, { tokens: ['admin', 'ann'], policy: { identities } })
  const node = await startCounting(t, config)
  for (const name of ['acme', 'other']) await node.post('/tenants', { name }, bearer('admin'))
  const headers = { ...json, ...bearer('ann'), 'changewell-consumer': '0123456789abcdef' }
  const report = (fields: object, tenant = 1): Request => (
    { method: 'POST', path: `/tenants/${tenant}/consumers`, headers, body: JSON.stringify({ name: 'web', revision: 1, ...fields }) })
  t.equal(await compare(t, node, report({}), 'a valid report'), true)
  await send(node, report({ name: 'fast' }))
  const [normal, fast] = node.app.consumers.reports.list(0).map(({ name, ageMs, ...rest }) => rest)
  t.strictSame(fast, normal)
  t.equal((await send(node, report({}, 2))).status, 403)
  for (const request of [report({ name: '' }), report({ other: 1 }), report({ failed: true })]) {
    t.equal(await compare(t, node, request, `${request.path} ${request.body}`), false)
  }
  t.match((await send(node, report({ revision: 99 }))).text, 'REVISION_AHEAD')
  write('tokens', `${tokenOf('admin')} admin\n`)
  await node.app.access.reload()
  t.equal((await send(node, report({}))).status, 401)
})

test('rejects a revoked token on a connection that uses the fast path', async (t) => {
  const { config, write } = files(t, { tokens: ['ann'] })
  const node = await startCounting(t, config)
  await node.post('/tenants', { name: 'acme' }, bearer('ann'))
  await node.post('/tenants/acme/collections', { name: 'settings' }, bearer('ann'))
  const requests = [{ method: 'PUT', body: '{"data":1}', headers: { ...json, ...bearer('ann') } }, { headers: bearer('ann') }]
  for (const request of requests) t.equal(await compare(t, node, request, 'valid token'), true)
  write('tokens', `${tokenOf('bob')} bob\n`)
  await node.app.access.reload()
  for (const request of requests) t.equal((await send(node, request)).status, 401)
})

test('rejects requests under overload, and uses the fast path again afterwards', async (t) => {
  const node = await start(t, { eventLoopDelayMsMax: 200 })
  const requests: Request[] = [{}, { method: 'PUT', body: '{"data":1}', headers: json }]
  const areFast = async (): Promise<boolean> => {
    const before = routed
    for (const request of requests) if ((await send(node, request)).status !== 200) return false
    return routed === before
  }
  await waitFor(areFast, 'the fast path')
  const block = setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400), 1)
  await waitFor(() => node.app.isUnderPressure(), 'the overload').finally(() => clearInterval(block))
  const { revision } = node.app.database
  for (const request of requests) matches(t, JSON.parse((await send(node, request)).text), { status: 503, code: 'OVERLOADED' })
  t.equal(node.app.database.revision, revision)
  await waitFor(areFast, 'the fast path after the overload')
})

test('checks the permissions of a read before it waits for a leader', async (t) => {
  const identities = { admin: { read: ['*'], write: ['*'] }, reader: { read: ['acme'] } }
  const node = await startCounting(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  for (const name of ['acme', 'other']) await node.post('/tenants', { name }, bearer('admin'))
  await send(node, { headers: bearer('reader') })
  Object.defineProperty(node.app.raft, 'isCurrent', { value: false })
  t.capture(node.app.raft, 'readBarrier', () => Promise.reject(new Problem('NO_LEADER', { reason: 'test' })))
  t.equal((await send(node, { headers: bearer('reader') })).status, 503)
  t.equal((await send(node, { headers: bearer('reader'), path: '/tenants/other/collections/settings/keys/k' })).status, 403)
})

test('applies the key length limit to a key that a node with a higher limit wrote', async (t) => {
  const node = await start(t, { keyBytesMax: 8 })
  const key = 'x'.repeat(9)
  await node.app.raft.propose({ kind: 'write', compare: [], then: [{ type: 'put', tenant: 'acme', collection: 'settings', key }] })
  await send(node, {})
  await compare(t, node, { path: `${keysPath}/${key}` }, 'long key')
})

test('logs the caller of a rejected write', async (t) => {
  const messages: Array<Record<string, unknown>> = []
  const logger = pino({ level: 'debug' }, { write: (line) => { messages.push(JSON.parse(line)) } })
  const node = await startCounting(t, files(t, { tokens: ['ann'] }).config, logger)
  await node.post('/tenants', { name: 'acme' }, bearer('ann'))
  await compare(t, node, { method: 'PUT', body: '{"data":1}', headers: { ...json, ...bearer('ann') } }, 'missing collection')
  t.strictSame(messages.filter(({ msg }) => msg === 'request rejected').map(({ identity }) => identity), ['ann', 'ann', 'ann'])
})

test('runs a new check on both paths', async (t) => {
  const app = await buildNode(t)
  app.addCheck(({ params }) => {
    if ((params as { key?: string }).key === 'secret') throw new Problem('BAD_REQUEST', { reason: 'test' })
  })
  app.addHook('onRequest', async () => { routed++ })
  await app.listen({ host: '127.0.0.1', port: 0 })
  const node = new TestNode(app)
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  await node.post('/changes', { tenant: 'acme', collection: 'settings', key: 'secret', data: 1 })
  for (const request of [{ method: 'PUT', body: '{"data":1}', headers: json }, {}]) {
    t.equal(await compare(t, node, request, 'another key'), true)
    t.equal((await send(node, { ...request, path: `${keysPath}/secret` })).status, 400)
  }
})

test('counts a denial on the fast path once', async (t) => {
  const identities = { ann: { read: ['acme'] } }
  const node = await startCounting(t, files(t, { tokens: ['ann'], policy: { identities } }).config)
  await send(node, { headers: bearer('ann') })
  t.equal((await send(node, { headers: bearer('ann'), path: '/tenants/other/collections/settings/keys/k' })).status, 403)
  t.match(await node.app.metrics.registry.metrics(), /^changewell_auth_denied_total\{code="FORBIDDEN"\} 1$/m)
})

/** The hooks that the fast path skips, in their order, and why it can skip them. */
const knownHooks: Array<[hook: string, reason: string]> = [
  ['trace onRequest', 'a template has no trace headers, and the fast path sets the request id'],
  ['caching onRequest', 'the handlers set Cache-Control'],
  ['cors onRequest', 'a template has no Origin, and the fast path sets Vary'],
  ['fast-path onRequest', 'sends the responses that the fast path has left to Fastify'],
  ['shutdown onSend', 'the fast path ends with the shutdown'],
  ['stalled-clients onRequest', 'the fast path has no pipelining'],
  ['stalled-clients onSend', 'the fast path sends no large responses'],
  ['problems onRequest', 'the template has passed, and the fast path ends with the shutdown'],
  ['problems preParsing', 'a template has a route'],
  ['metrics onResponse', 'a template has a route'],
  ['tls onRequest', 'concerns HTTP/2'],
  ['tls preValidation', 'concerns HTTP/2'],
  ['tls onRequest', 'a connection keeps its certificate'],
  ['validation onRequest', 'the query of a template has passed, and cannot change'],
  ['json preValidation', 'the fast path parses no large bodies, and has no pipelining'],
  ['storage onSend', 'the handlers set the revision, and send no errors'],
  ['auth onRequest', 'the template has identified the caller, and each check uses the current credentials'],
  ['auth preValidation', 'the body arrives with the head'],
  ['auth onRequest', 'the template has passed the check of the Host header'],
  ['@fastify/under-pressure onRequest', 'rejects nothing'],
  ['fairness onSend', 'the fast path sends no large responses, and takes no turns'],
  ['fairness onRequest', 'the first request of the connection has already claimed its place'],
  ['fairness onError', 'the fast path leaves errors to Fastify'],
  ['fairness preParsing', 'the body arrives with the head, and then counts as a pending write'],
  ['fairness preHandler', 'the fast path counts no body'],
  ['fairness onSend', 'the fast path counts no body'],
  ['min-revision preHandler', 'a template has no Changewell-Min-Revision'],
  ['feed-health onError', 'the fast path leaves errors to Fastify'],
  ['api/keys/patch onSend', 'concerns another route'],
  ['api/keys/patch preParsing', 'concerns another route'],
  ['api/keys/patch onRequest', 'concerns another route'],
  ['api/keys/text onSend', 'concerns other routes'],
  ['api/keys/text preParsing', 'concerns other routes'],
  ['api/schemas/put onSend', 'concerns another route'],
  ['api/schemas/put preParsing', 'concerns another route'],
  ['api/schemas/put preValidation', 'concerns another route'],
  ['api/consul onSend', 'concerns other routes'],
  ['api/consul onRequest', 'concerns other routes'],
  ['GET onResponse', 'the handlers count their responses'],
  ['PUT onResponse', 'the handlers count their responses'],
]

test('knows each hook that it skips', async (t) => {
  const tls = new PemFolder(t).server(leaf(authority('Server CA')))
  const config = { ...tls, ...files(t, { tokens: ['ann'] }).config, http2: true, eventLoopDelayMsMax: 1000, allowedOrigins: 'https://a.example' }
  const { hooks, routes } = await recordPlugins(t, config)
  const isRequestHook = (name: string): boolean => /^(on|pre)(?!Route|Ready|Listen|Register|Close)[A-Z]/.test(name)
  const ofPlugins = hooks.filter(({ name, value }) => isRequestHook(name) && (value as () => void).name !== 'runCheck')
    .map(({ plugin, name }) => `${plugin} ${name}`)
  const ofRoutes = routes.filter(({ route }) => /^(getKey|putKey)$/.test(route.schema?.operationId ?? '') && route.method !== 'HEAD')
    .flatMap(({ route }) => Object.entries(route).filter(([name]) => isRequestHook(name))
      .flatMap(([name, list]) => [list].flat().map(() => `${String(route.method)} ${name}`)))
  t.strictSame([...ofPlugins, ...ofRoutes], knownHooks.map(([hook]) => hook), 'use app.addCheck, or say in knownHooks why the fast path can skip a new hook')
})

async function isEverFast (t: Test, node: TestNode): Promise<boolean> {
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  const isWriteFast = await compare(t, node, { method: 'PUT', body: '{"data":1}', headers: json }, 'write')
  const isReadFast = await compare(t, node, {}, 'read')
  t.equal((await send(node, {})).status, 200)
  return isWriteFast || isReadFast
}

test('sends all requests through Fastify if CHANGEWELL_FAST_PATH is false', async (t) => {
  t.equal(await isEverFast(t, await startCounting(t, { fastPath: false })), false)
})

/** Changes of a new connection that a later version of Node.js could make. */
const otherInternals: Record<string, (socket: Socket) => void> = {
  nothing: () => {},
  'a second listener': (socket) => socket.on('data', () => {}),
  'a parser that runs later': (socket) => {
    const parse = socket.listeners('data')[0] as (chunk: Buffer) => void
    socket.on('data', (chunk) => queueMicrotask(() => { if (!socket.destroyed) parse(chunk) })).off('data', parse)
  },
  'no property parser': (socket) => Object.assign(socket, { parser: undefined }),
  'a parser that stays after CONNECT': (socket) => {
    const { parser } = socket as { parser?: unknown }
    Object.defineProperty(socket, 'parser', { get: () => parser, set: () => {} })
  },
}

for (const [name, change] of Object.entries(otherInternals)) {
  test(`falls back to Fastify only if the internals of Node.js differ: ${name}`, async (t) => {
    const emit = Server.prototype.emit as (...parameters: unknown[]) => boolean
    Object.assign(Server.prototype, {
      emit (event: string, ...parameters: unknown[]) {
        const hadListeners = emit.call(this, event, ...parameters)
        if (event === 'connection') change(parameters[0] as Socket)
        return hadListeners
      },
    })
    t.teardown(() => Reflect.deleteProperty(Server.prototype, 'emit'))
    const warnings: string[] = []
    const node = await startCounting(t, {}, pino({ level: 'warn' }, { write: (line) => { warnings.push(line) } }))
    t.equal(await isEverFast(t, node), name === 'nothing')
    t.equal(warnings.filter((line) => /fast path.*unsupported Node\.js/.test(line)).length, name === 'nothing' ? 0 : 1)
  })
}

const rawGet = `GET ${keysPath}/k HTTP/1.1\r\nhost: localhost\r\n\r\n`
const rawHead = (framing: string): string => (
  `PUT ${keysPath}/k HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n${framing}\r\n\r\n`)
const rawPut = (body: string): string => `${rawHead(`content-length: ${body.length}`)}${body}`

/** Opens a connection on which `rawGet` and `rawPut` use the fast path. */
async function openFast (t: Test, node: TestNode) {
  const accepted = once(node.app.server, 'connection')
  const socket = connect(node.port, '127.0.0.1').setNoDelay()
  t.teardown(() => socket.destroy())
  const [peer] = await accepted as [Socket]
  let text = ''
  socket.on('data', (chunk) => { text += String(chunk) }).on('error', () => {})
  const connection = {
    socket,
    /** The node receives each part in a separate chunk. */
    async write (...parts: string[]): Promise<void> {
      for (const part of parts) {
        socket.write(part)
        await waitFor(() => peer.destroyed || peer.bytesRead === socket.bytesWritten, 'the node to read the chunk')
      }
    },
    async read (count: number): Promise<string[]> {
      const split = (): string[] => text.split('HTTP/1.1 ').slice(1)
      await waitFor(() => split().length >= count && text.endsWith('}'), `${count} responses`)
      const responses = split()
      text = ''
      return responses
    },
  }
  const before = routed
  for (const request of [rawGet, rawPut('{"data":1}'), rawGet, rawPut('{"data":22}')]) {
    await connection.write(request)
    await connection.read(1)
  }
  t.equal(routed, before + 2)
  return connection
}

test('responds to pipelined requests in order, and applies each write once', async (t) => {
  const node = await start(t)
  const requests = [rawPut('{"data":"a"}'), rawGet, rawPut('{"data":"b"}'), rawGet]
  for (const parts of [requests, [requests.join('')]]) {
    const connection = await openFast(t, node)
    const revision = await node.revision()
    const release = stallDisk(t)
    await connection.write(...parts)
    release()
    const responses = await connection.read(4)
    t.strictSame(responses.map((text) => [text.slice(0, 3), text.includes('"key"')]), [['200', false], ['200', true], ['200', false], ['200', true]])
    t.equal(await node.revision(), revision + 2)
  }
})

test('never treats a part of another request as a request', async (t) => {
  const node = await start(t)
  const hidden = rawPut('{"data":"hidden"}')
  const head = rawHead(`content-length: ${hidden.length}`)
  const cases = {
    body: [head, hidden],
    'body after an early response': [head.replace('/tenants', '/unknown'), hidden],
    'body of a read': [head.replace('PUT', 'GET'), hidden],
    'body after a split head': [head.slice(0, 20), head.slice(20), hidden],
    'body of a pipelined request': [rawGet + head, hidden],
    'body after an empty line': [`\r\n${head}`, hidden],
    'expected body': [rawHead(`expect: 100-continue\r\ncontent-length: ${hidden.length}`), hidden],
    chunk: [rawHead('transfer-encoding: chunked'), `${hidden.length.toString(16)}\r\n`, hidden, '\r\n0\r\n\r\n'],
    'header value': ['GET /livez HTTP/1.1\r\nx-text: ', hidden],
  }
  for (const [name, parts] of Object.entries(cases)) {
    const connection = await openFast(t, node)
    const revision = await node.revision()
    await connection.write(...parts)
    await connection.read(1)
    t.equal((await node.put(`${keysPath}/k`, { data: 1 })).body.revision, revision + 1, name)
  }
})

test('uses the fast path again after a request that arrived in several chunks', async (t) => {
  const connection = await openFast(t, await start(t))
  await connection.write(rawHead('content-length: 10'), '{"data"', ':7}')
  await connection.read(1)
  const before = routed
  await connection.write(rawGet)
  matches(t, await connection.read(1), [/"data":7/])
  t.equal(routed, before)
})

test('completes a fast write during the shutdown', async (t) => {
  const node = await start(t)
  const [connection, idle] = [await openFast(t, node), await openFast(t, node)]
  const release = stallDisk(t)
  await connection.write(rawPut('{"data":3}'))
  const closed = node.app.close()
  await once(idle.socket, 'close')
  release()
  matches(t, await connection.read(1), [/^200 .*connection: close/is])
  await closed
})

test('does not treat a body as a request after a request with Expect', async (t) => {
  const node = await start(t)
  for (const expect of ['100-continue', 'unknown']) {
    const connection = await openFast(t, node)
    const revision = await node.revision()
    // This head and its body both have 500 bytes. A connection that missed the first request would count the head as
    // the body.
    const head = `${'GET /unknown HTTP/1.1\r\nhost: localhost\r\ncontent-length: 500\r\nx-padding: '.padEnd(496, 'x')}\r\n\r\n`
    await connection.write(`GET /unknown HTTP/1.1\r\nhost: localhost\r\nexpect: ${expect}\r\n\r\n${head}`)
    await connection.read(expect === 'unknown' ? 2 : 3)
    await connection.write(rawPut('{"data":"hidden"}'))
    t.equal((await node.put(`${keysPath}/k`, { data: 1 })).body.revision, revision + 1)
  }
})

test('ignores data after a CONNECT request, and closes the connection', async (t) => {
  const node = await start(t)
  const accepted = once(node.app.server, 'connection')
  const socket = connect({ port: node.port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {}).resume()
  const [peer] = await accepted as [Socket]
  // The large first response makes Node.js pause the socket, and resume it after the CONNECT request.
  socket.write([`GET /%zz${'a'.repeat(15_000)}`, 'GET /readyz', 'CONNECT a:1'].map((line) => `${line} HTTP/1.1\r\nhost: localhost\r\n\r\n`).join(''))
  await once(socket, 'end')
  socket.write(rawGet)
  await waitFor(() => peer.destroyed, 'the node to close the connection')
  socket.destroy()
  t.equal((await node.get('/readyz')).status, 200)
})

test('uses the fast path for a request that arrives before TLS confirms the previous response', async (t) => {
  const servers = authority('Server CA')
  const node = await startCounting(t, new PemFolder(t).server(leaf(servers)))
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  const socket = connectTls({ host: '127.0.0.1', port: node.port, ca: servers.certificate })
  t.teardown(() => { socket.destroy() })
  const put = `PUT ${keysPath}/k HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n{"data":1}`
  // A client in another process can be this quick.
  node.app.server.once('request', (_request, response) => response.once('prefinish', () => socket.write(put)))
  let received = ''
  socket.on('data', (chunk) => { received += chunk })
  const before = routed
  socket.write(put)
  await waitFor(() => received.split('"timestamp"').length === 3, 'both responses')
  t.strictSame(received.match(/HTTP\/1\.1 \d+/g), ['HTTP/1.1 201', 'HTTP/1.1 200'])
  t.equal(routed, before + 1)
})

test('rejects a client certificate that lost its permissions on a connection that uses the fast path', async (t) => {
  const [servers, clients, pem] = [authority('Server CA'), authority('Client CA'), new PemFolder(t)]
  const secure = { ...pem.server(leaf(servers)), ...pem.clients([clients], 'required') }
  for (const http2 of [false, true]) {
    const { config, write } = files(t, { policy: { identities: { web: { read: ['*'], write: ['*'] } } } })
    const { app, port } = await startCounting(t, { ...secure, ...config, http2 })
    let connections = 0
    app.server.on('secureConnection', () => { connections++ })
    const agent = new SecureAgent({ keepAlive: true, maxSockets: 1, ...keyPair(leaf(clients, { commonName: 'web' })) })
    t.teardown(() => agent.destroy())
    const call = async (method: string, path: string, body?: object): Promise<number> => (
      (await ask(port, path, { ca: servers.certificate, agent, method, body })).status)
    const writeAndRead = async (): Promise<number[]> => [await call('PUT', `${keysPath}/k`, { data: 1 }), await call('GET', `${keysPath}/k`)]
    await call('POST', '/tenants', { name: 'acme' })
    await call('POST', '/tenants/acme/collections', { name: 'settings' })
    await writeAndRead()
    const before = routed
    t.strictSame(await writeAndRead(), [200, 200])
    t.equal(routed, before, 'uses the fast path')
    write('policy', JSON.stringify({ identities: {} }))
    await app.access.reload()
    t.strictSame(await writeAndRead(), [403, 403])
    t.equal(connections, 1)
  }
})

test('does not give the permissions of a request to the headers of the previous request', async (t) => {
  const node = await startCounting(t, files(t, { tokens: ['ann'] }).config)
  await node.post('/tenants', { name: 'acme' }, bearer('ann'))
  await node.post('/tenants/acme/collections', { name: 'settings' }, bearer('ann'))
  await node.put(`${keysPath}/k`, { data: 1 }, bearer('ann'))
  const socket = connect(node.port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  // Both heads have the same length. The body of the first request arrives together with the second request.
  const head = (line: string): string => `${`${rawGet.slice(0, -2)}${line}\r\nuser-agent: `.padEnd(200, 'x')}\r\n\r\n`
  const statuses = []
  for (const part of [head('content-length: 1'), `x${head(`authorization: Bearer ${tokenOf('ann')}`)}`, head('content-length: 0')]) {
    socket.write(part)
    statuses.push(String(await once(socket, 'data')).slice(9, 12))
  }
  t.strictSame(statuses, ['401', '200', '401'])
})
