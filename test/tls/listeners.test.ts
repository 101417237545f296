import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectHttp2, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { test, type Test } from 'tap'
import { run } from '../app/command.ts'
import { files } from '../auth/files.ts'
import { environmentOf } from './environment.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { containing, matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { startNode } from '../support/node.ts'
import { sendRaw } from '../support/raw-http.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, connectionError, keyPair } from './https.ts'

const ca = authority('Server CA')
const clients = authority('Client CA')

interface Http2Answer {
  headers: IncomingHttpHeaders & { ':status'?: number }
  text: string
}

async function session (t: Test, port: number, options = {}): Promise<ClientHttp2Session> {
  const client = connectHttp2(`https://localhost:${port}`, { ca: ca.certificate, ...options })
  t.teardown(() => { client.destroy() })
  await once(client, 'connect')
  return client
}

async function askHttp2 (client: ClientHttp2Session, headers: Record<string, string>, body = ''): Promise<Http2Answer> {
  const stream = client.request(headers, { endStream: body === '' })
  if (body !== '') stream.end(body)
  const [responseHeaders] = await once(stream, 'response') as [Http2Answer['headers']]
  let text = ''
  for await (const chunk of stream.setEncoding('utf8')) text += chunk as string
  return { headers: responseHeaders, text }
}

test('serves HTTP/2 and HTTP/1.1 on the same port if HTTP/2 is enabled', async (t) => {
  const pem = new PemFolder(t)
  const config = { ...pem.server(leaf(ca)), ...pem.clients([clients], 'optional'), http2: true, authPolicy: '' }
  config.authPolicy = pem.write('policy', JSON.stringify({ identities: { web: { read: ['*'], write: ['*'], metrics: true } } }))
  const { port, app } = await startNode(t, config)
  const client = await session(t, port, keyPair(leaf(clients, { commonName: 'web' })))
  t.equal(client.alpnProtocol, 'h2')
  const json = { 'content-type': 'application/json' }
  matches(t, await askHttp2(client, { ':path': '/changes', ':method': 'POST', ...json }, '{"data":1}'), { headers: { ':status': 201 }, text: containing('{"revision":1,') })
  matches(t, await askHttp2(client, { ':path': '/changes' }), { headers: { ':status': 200 }, text: containing('"lastRevision":1') })
  matches(t, await askHttp2(client, { ':path': '/missing' }), { headers: { ':status': 404, 'content-type': 'application/problem+json' } })
  matches(t, await ask(port, '/changes', { ca: ca.certificate, ...keyPair(leaf(clients, { commonName: 'web' })) }), { status: 200 })
  matches(t, await ask(port, '/changes', { ca: ca.certificate }), { status: 403 })
  const untrusted = await session(t, port, keyPair(leaf(authority('Other CA'))))
  matches(t, await askHttp2(untrusted, { ':path': '/livez' }), { headers: { ':status': 403 }, text: containing('CERTIFICATE_REFUSED') })

  // A long poll and a stream on the same connection.
  const poll = askHttp2(client, { ':path': '/changes?since=1&block=60' })
  const stream = client.request({ ':path': '/changes?since=1', accept: 'text/event-stream' })
  let streamed = ''
  stream.setEncoding('utf8').on('data', (text: string) => { streamed += text })
  await waitFor(() => app.feed.waiters.size === 1, 'the waiting reader')
  await askHttp2(client, { ':path': '/changes', ':method': 'POST', ...json }, '{"data":2}')
  matches(t, await poll, { headers: { ':status': 200 }, text: containing('"lastRevision":2') })
  await waitFor(() => streamed.includes('id: 2\n'), 'the change on the stream')
  // The node removes a reader that disconnects.
  const cancelled = client.request({ ':path': '/changes?since=2&block=60' })
  await waitFor(() => app.feed.waiters.size === 1, 'another waiting reader')
  cancelled.close()
  await waitFor(() => app.feed.waiters.size === 0, 'the node to remove the reader')
})

test('closes streams and idle connections on shutdown with HTTP/2', async (t) => {
  const pem = new PemFolder(t)
  const { port, app } = await startNode(t, { ...pem.server(leaf(ca)), http2: true })
  const client = await session(t, port)
  matches(t, await askHttp2(client, { ':path': '/livez' }), { headers: { ':status': 200 } })
  const stream = client.request({ ':path': '/changes', accept: 'text/event-stream' })
  await once(stream, 'response')
  stream.resume()
  t.equal(await connectionError(t, port, { ca: ca.certificate }), null, 'the port also accepts HTTP/1.1 connections')
  const [closed] = [once(client, 'close'), await app.close()]
  await closed
  await t.rejects(ask(port, '/livez', { ca: ca.certificate }), { code: 'ECONNREFUSED' })
})

test('aborts incomplete HTTP/1.1 requests on shutdown if HTTP/2 is enabled', async (t) => {
  const pem = new PemFolder(t)
  const { port, app } = await startNode(t, { ...pem.server(leaf(ca)), http2: true, shutdownSeconds: 1 })
  const socket = connectTls({ host: '127.0.0.1', port, ca: ca.certificate })
  t.teardown(() => { socket.destroy() })
  socket.on('error', () => {}).resume()
  const received = once(app.server, 'request')
  socket.write('POST /changes HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n{')
  await received
  let isClosed = false
  app.close().then(() => { isClosed = true }, t.threw)
  await t.resolves(waitFor(() => isClosed, 'the node to stop'))
})

test('serves plain HTTP and health checks on separate ports', async (t) => {
  const pem = new PemFolder(t)
  const secure = { ...pem.server(leaf(ca)), ...pem.clients([clients], 'required') }
  const { app, port } = await startNode(t, secure)
  const plain = await app.listeners.openPlain('127.0.0.1', 0)
  const health = await app.listeners.openHealth('127.0.0.1', 0)
  t.match(await connectionError(t, port, { ca: ca.certificate }), /CERTIFICATE_REQUIRED/)
  const headers = { 'content-type': 'application/json' }
  const wrote = await fetch(`${plain}/changes`, { method: 'POST', headers, body: '{"data":1}' })
  t.equal(wrote.status, 201)
  for (const path of ['/livez', '/readyz', '/health']) t.equal((await fetch(health + path)).status, 200, path)
  for (const path of ['/changes', '/metrics', '/', '/livez/', '/health/x', '//livez', '/%6civez', '/tenants']) {
    const problem = { code: 'ROUTE_NOT_FOUND', method: 'GET', path, detail: containing(`Route not found: GET ${path}. `) }
    matches(t, await (await fetch(`${health}${path}?a=b`)).json(), problem, path)
  }
  const put = { method: 'PUT', headers, body: '{"up":false}' }
  const rejected = await fetch(`${health}/health`, put)
  t.equal(rejected.status, 404)
  matches(t, await rejected.json(), { code: 'ROUTE_NOT_FOUND', method: 'PUT', path: '/health' })
  t.equal((await fetch(`${health}/readyz`)).status, 200)
  matches(t, await sendRaw(health, 'invalid\r\n\r\n'), { status: 400, headers: { 'content-type': 'application/problem+json' } })
  matches(t, await sendRaw(plain, 'GET /livez HTTP/1.1\r\n\r\n'), { status: 400 }, 'rejects a request without a Host header')
  const streaming = await fetch(`${plain}/changes`, { headers: { accept: 'application/x-ndjson' } })
  const ended = streaming.text()
  await app.close()
  t.match(await ended, /"revision":1/)
  for (const url of [plain, health]) await t.rejects(fetch(`${url}/livez`), { cause: { code: 'ECONNREFUSED' } })
})

test('logs the address of each listener, and warns about unprotected listeners', async (t) => {
  const pem = new PemFolder(t)
  const secure = { ...pem.server(leaf(ca)), ...pem.clients([clients], 'required'), httpPort: 0, healthPort: 0 }
  const node = await startNodeProcess(t, { ...environmentOf(secure), CHANGEWELL_INSECURE_PEERS: 'true' })
  await waitFor(() => node.lines.some((line) => /node started/.test(line)), 'the node to start')
  const logs = node.lines.map((line) => JSON.parse(line) as { level: string, msg: string })
  const urlIn = (words: RegExp): string => /http:\S+/.exec(logs.find(({ msg }) => words.test(msg))?.msg ?? '')?.[0] ?? ''
  t.equal((await fetch(`${urlIn(/listening for clients without TLS at/)}/changes`)).status, 200)
  t.equal((await fetch(`${urlIn(/listening for health checks at/)}/readyz`)).status, 200)
  const warnings = logs.filter(({ level }) => level === 'warn').map(({ msg }) => msg).join('\n')
  t.match(warnings, /TLS disabled for peers, any host that reaches the peer port has full access/)
  t.match(warnings, /client certificates are not required on the plain HTTP port/)
})

test('prints a curl command that works when the placeholders are filled in', async (t) => {
  const own = leaf(clients, { commonName: 'web', usages: ['clientAuth'] })
  for (const names of [['localhost', '127.0.0.1'], ['*.example', 'node.example']]) {
    const pem = new PemFolder(t)
    const { config } = files(t, { users: ['ann'] })
    const secure = { ...pem.server(leaf(ca, { names })), ...pem.clients([clients], 'required'), ...config }
    const node = await startNodeProcess(t, { ...environmentOf(secure), CHANGEWELL_LOG_FORMAT: 'pretty' })
    const writeLine = (): string => node.lines.find((line) => line.startsWith('Write:')) ?? ''
    await waitFor(() => writeLine() !== '', 'the banner')
    const line = writeLine().replace('Write:', '')
    t.match(line, / --cert CLIENT\.pem --key CLIENT\.key --user NAME /)
    matches(t, line, names.includes('localhost') ? / https:\/\/127\.0\.0\.1:\d+\// : / https:\/\/node\.example:\d+\//)
    const filled = line.replace('CLIENT.pem', pem.write('web.pem', own.certificate))
      .replace('CLIENT.key', pem.write('web.key', own.key)).replace('NAME', 'ann:ann')
    const response = execFileSync('sh', ['-c', `${filled} --silent --max-time 60`], { encoding: 'utf8' })
    matches(t, JSON.parse(response), { revision: 1 })
  }
})

test('refuses to start with an invalid TLS configuration and reports all faults', async (t) => {
  const settings = { CHANGEWELL_DATA_DIR: tempDir(t), CHANGEWELL_TLS_CERT: '/missing', CHANGEWELL_PEER_HOST: '0.0.0.0' }
  const { code, stderr } = await run(t, ['serve'], settings)
  t.equal(code, 1)
  t.match(stderr, /^changewell: invalid TLS configuration:\n {2}CHANGEWELL_TLS_CERT is set, but CHANGEWELL_TLS_KEY/)
  t.match(stderr, /\n {2}CHANGEWELL_PEER_HOST is 0\.0\.0\.0.*changewell certs.*CHANGEWELL_INSECURE_PEERS=true\.\n$/)
  t.notMatch(stderr, /\n +at /)
})

test('serves clients while 1000 connections never finish their handshake', async (t) => {
  const { port } = await startNode(t, { ...new PemFolder(t).server(leaf(ca)), connectionsMax: 1000 })
  const sockets = Array.from({ length: 1000 }, () => connect(port, '127.0.0.1').on('error', () => {}))
  for (const socket of sockets) socket.write('\x16')
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  let closed = 0
  await new Promise<void>((resolve) => {
    for (const socket of sockets) socket.once('close', () => { if (++closed === 1000 - 256) resolve() })
  })
  t.equal((await ask(port, '/livez', { ca: ca.certificate })).status, 200)
})

test('keeps connections that have sent nothing until the node is full', async (t) => {
  // With the reserve, the node has 500 places.
  const { app, port } = await startNode(t, { ...new PemFolder(t).server(leaf(ca)), connectionsMax: 400 })
  const sockets: Socket[] = []
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  while (sockets.length < 510) {
    sockets.push(connect(port, '127.0.0.1').on('error', () => {}))
    await once(app.server, 'connection')
  }
  t.equal((await ask(port, '/livez', { ca: ca.certificate })).status, 200)
  await waitFor(() => sockets[11]!.closed, 'the oldest connections to close')
  t.equal(sockets.findIndex(({ closed }) => !closed), 12)
  await t.resolves(once(connectTls({ socket: sockets[12]!, host: '127.0.0.1', ca: ca.certificate }), 'secureConnect'))
})
