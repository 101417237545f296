import { once } from 'node:events'
import { request, type ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { test } from 'tap'
import { secure } from '../auth/secured.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { SocketReader } from './socket-reader.ts'
import { StreamReader, type Refused } from './stream-reader.ts'

const upgrade = {
  connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
}

const codeOf = (opening: Promise<unknown>): Promise<string> => opening.then(() => 'open', (error: Refused) => error.problem.code)

test('sends the lines of a stream after a line about the node', async (t) => {
  const node = await startNodeWithCollection(t)
  const url = `${node.url}/changes?tenant=acme&inherit=true&since=0`
  const [socket, stream] = [await SocketReader.open(t, url), await StreamReader.open(t, url, { framing: 'ndjson' })]
  for (const data of ['grün 🙂', 'x'.repeat(300), 'y'.repeat(100_000)]) await node.put(`${keysPath}/key`, { data })
  await socket.reached(5)
  await waitFor(() => stream.revisions.includes(5), 'the stream')
  t.strictSame(socket.lines[0], { opened: { clusterId: node.app.database.clusterId, heartbeatSeconds: 15 } })
  t.strictSame(socket.lines.filter(({ revision }) => revision), stream.changes)
  t.equal(stream.response.headers['changewell-websocket'], 'true')
  t.match((await node.get('/metrics')).text, /^changewell_feed_streams 2\n[^]*^changewell_feed_websockets 1$/m)

  socket.socket.close()
  await waitFor(() => node.app.feed.streams === 1, 'the end of the stream')
  t.equal(node.app.feed.webSockets, 0)
  t.match((await node.get('/metrics')).text, /^changewell_http_requests_total{method="GET",route="\/changes",status="101"} 1$/m)
})

test('closes after the end of a catch-up, after a problem, and when the node stops', async (t) => {
  const node = await startNodeWithCollection(t)
  const finite = await SocketReader.open(t, `${node.url}/tenants/acme/changes`, { headers: { prefer: 'until-end' } })
  t.equal(await finite.closed, 1000)
  t.strictSame(finite.lines.at(-1), { progress: { lastRevision: 2, atEnd: true } })
  const [ofTenant, ofAll] = [await SocketReader.open(t, `${node.url}/changes?tenant=acme`), await SocketReader.open(t, `${node.url}/changes`)]
  t.equal((await node.delete('/tenants/acme?recursive=true')).status, 200)
  t.equal(await ofTenant.closed, 1000)
  matches(t, ofTenant.lines.at(-1), { problem: { code: 'TENANT_NOT_FOUND' } })
  await node.app.close()
  t.equal(await ofAll.closed, 1001)
})

test('refuses an upgrade like a stream', async (t) => {
  const { node, admin, create } = await secure(t, { streamsMax: 4 })
  for (const name of ['acme', 'other']) await node.post('/tenants', { name }, admin)
  const reader = await create('reader', { read: ['acme'] })
  const open = (tenant: string, headers = {}) => codeOf(SocketReader.open(t, `${node.url}/changes?tenant=${tenant}`, { headers }))
  t.equal(await open('acme'), 'UNAUTHENTICATED')
  t.equal(await open('other', reader), 'FORBIDDEN')
  t.equal(await open('missing', admin), 'TENANT_NOT_FOUND')
  for (let count = 0; count < 4; count++) t.equal(await open('acme', reader), 'open')
  t.equal(await open('acme', reader), 'TOO_MANY_READERS')
  t.equal(await open('other', admin), 'open', 'another caller has its share')
})

test('accepts only the pages of the node and of allowed origins', async (t) => {
  const node = await startNode(t, { allowedOrigins: 'https://shop.example' })
  const open = (origin: string, headers = {}) => codeOf(SocketReader.open(t, `${node.url}/changes`, { origin, headers }))
  for (const origin of [node.url, node.url.replace('http', 'https'), 'https://shop.example']) t.equal(await open(origin), 'open', origin)
  for (const origin of ['https://evil.example', 'null', 'http://127.0.0.1', 'http://shop.example']) {
    t.equal(await open(origin), 'ORIGIN_NOT_ALLOWED', origin)
  }
  t.equal(await open('http://evil.example', { host: 'evil.example' }), 'HOST_NOT_ALLOWED', 'DNS rebinding')
})

test('refuses a page without TLS on a port with TLS, also beside HTTP/2', async (t) => {
  const ca = authority()
  for (const http2 of [false, true]) {
    const { url } = await startNode(t, { ...new PemFolder(t).server(leaf(ca)), http2 })
    const open = (origin: string) => codeOf(SocketReader.open(t, `${url}/changes`, { origin, ca: ca.certificate }))
    t.strictSame([await open(url), await open(url.replace('https', 'http'))], ['open', 'ORIGIN_NOT_ALLOWED'])
  }
})

test('ignores other upgrades and other routes, and explains an invalid handshake', async (t) => {
  const node = await startNodeWithCollection(t)
  async function statusOf (method: string, path: string, headers: object, body?: string): Promise<number> {
    const [response] = await once(request(node.url + path, { method, headers: { ...headers }, agent: false }).end(body), 'response')
    return response.resume().statusCode
  }
  const h2c = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '', 'content-type': 'application/json' }
  t.equal(await statusOf('PUT', `${keysPath}/key`, h2c, '{"data":1}'), 201)
  t.equal(await statusOf('GET', `${keysPath}/key`, upgrade), 200)
  t.equal(await statusOf('GET', '/changes', { ...upgrade, connection: 'keep-alive' }), 200)
  t.equal(await statusOf('GET', '/changes', { ...upgrade, 'sec-websocket-key': 'short' }), 400)
  t.equal(await statusOf('GET', '/changes', { ...upgrade, 'sec-websocket-version': '14' }), 400)
  t.equal(node.app.feed.streams, 0)
  const [refusal] = await once(request(`${node.url}/changes`, { headers: { ...upgrade, 'sec-websocket-key': 'short' } }).end(), 'response')
  t.equal(refusal.resume().headers.connection, 'close')
})

test('upgrades after the earlier responses of a connection, and then parses no request', async (t) => {
  const node = await startNodeWithCollection(t)
  const socket = connect(node.port, '127.0.0.1')
  t.teardown(() => { socket.destroy() })
  let text = ''
  socket.on('data', (chunk) => { text += chunk }).on('error', () => {})
  const headers = Object.entries(upgrade).map(([name, value]) => `${name}: ${value}\r\n`).join('')
  socket.write(`GET /changes?since=now&block=30 HTTP/1.1\r\nhost: localhost\r\n\r\nGET /changes HTTP/1.1\r\nhost: localhost\r\n${headers}\r\n`)
  await waitFor(() => node.app.feed.waiters.size === 1, 'the long poll')
  await node.put(`${keysPath}/key`, { data: 1 })
  await waitFor(() => text.includes('"progress"'), 'the stream')
  // RFC 6455, section 1.3, has this key and its answer.
  t.match(text, /^HTTP\/1.1 200 [^]*"atEnd":true}HTTP\/1.1 101 [^]*Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=\r\n/)
  socket.write(`DELETE ${keysPath}/key HTTP/1.1\r\nhost: localhost\r\n\r\n`)
  await once(socket, 'close')
  t.equal((await node.get(`${keysPath}/key`)).status, 200)
})

test('limits the buffer of a slow reader, and later sends the rest', async (t) => {
  const node = await startNodeWithCollection(t, { feedTailBytesMax: 64 * 1024, streamBufferBytesMax: 4096 })
  const opened = once(node.app.server, 'request')
  const reader = await SocketReader.open(t, `${node.url}/changes?since=2`)
  const [, response] = await opened as [unknown, ServerResponse]
  reader.socket.pause()
  for (let count = 0; count < 40; count++) await node.put(`${keysPath}/key`, { data: 'x'.repeat(400_000) })
  await waitFor(() => response.writableLength > 4096, 'a full buffer')
  t.ok(response.writableLength < 1_000_000, `${response.writableLength} bytes`)
  reader.socket.resume()
  await reader.reached(42)
  t.strictSame(reader.revisions, Array.from({ length: 40 }, (_, at) => at + 3))
})

test('closes stalled readers, even if they report, and keeps an idle one', async (t) => {
  const node = await startNodeWithCollection(t, { streamStallSeconds: 1, streamBufferBytesMax: 4096 })
  const idle = await SocketReader.open(t, `${node.url}/changes?tag=rare`)
  const stalled = await SocketReader.open(t, `${node.url}/changes`)
  const reporting = await SocketReader.open(t, `${node.url}/changes?tenant=acme`)
  for (const { socket } of [stalled, reporting]) socket.pause()
  const timer = setInterval(() => reporting.socket.send('{"name":"checkout","revision":2}'), 100)
  t.teardown(() => clearInterval(timer))
  for (let count = 0; count < 40; count++) await node.put(`${keysPath}/key`, { data: 'x'.repeat(400_000) })
  await waitFor(() => node.app.feed.ended.stalled === 2, 'the timeout')
  await node.post('/changes', { data: 1, tags: ['rare'] })
  await idle.reached(43)
  t.equal(node.app.feed.streams, 1)
})
