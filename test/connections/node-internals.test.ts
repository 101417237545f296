import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { test } from 'tap'
import { unsupportedFeatures } from '../../plugins/connections/node-internals.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { freePort } from '../support/free-port.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { waitFor } from '../support/wait-for.ts'
import { environmentOf } from '../tls/environment.ts'
import { ask } from '../tls/https.ts'

const issuer = authority('Server CA')
const ca = issuer.certificate
const host = '127.0.0.1'
const nodeArgs = ['--import', join(project, 'test/connections/hide-part.js')]

const features = {
  parser: ['fast path and pacing of pipelined requests', 'WebSockets'],
  _sharedCreds: 'TLS handshakes without session tickets',
  useUserBuffer: 'shared read buffer',
  _final: 'pacing of closing connections',
  _destroy: 'pacing of closing connections',
  tlsConnectionListener: 'ordering of TLS handshakes',
  readStart: 'pacing of running TLS handshakes',
  readStop: 'pacing of running TLS handshakes',
  getpeername: 'detection of reset HTTP/2 connections',
  _parent: 'logging of addresses after failed TLS handshakes',
  _httpMessage: 'responses to malformed requests on used connections',
}

function send (socket: Socket, request: string): { socket: Socket, text: string, closed: Promise<unknown> } {
  const exchange = { socket, text: '', closed: new Promise((resolve) => socket.once('close', resolve)) }
  socket.on('data', (chunk) => { exchange.text += chunk }).on('error', () => {}).write(request)
  return exchange
}

test('finds all private parts in the running version of Node.js', async (t) => {
  t.strictSame(unsupportedFeatures(true), [])
})

for (const [part, feature] of Object.entries(features)) {
  test(`warns and serves if Node.js lacks ${part}`, async (t) => {
    const httpPort = await freePort()
    const settings = environmentOf({ ...new PemFolder(t).server(leaf(issuer)), host, httpPort })
    const node = await startNodeProcess(t, { ...settings, HIDDEN_PART: part }, { nodeArgs })
    const port = Number(new URL(node.url).port)
    const warnings = node.lines.filter((line) => line.includes('unsupported')).map((line) => JSON.parse(line).msg)
    t.strictSame(warnings, [feature].flat().map((name) => `${name} disabled, unsupported Node.js version`))

    await send(connect(port, host), 'not a handshake\r\n').closed
    // Handshakes take turns only if more than 16 run at a time.
    const responses = await Promise.all(Array.from({ length: 24 }, () => ask(port, '/livez', { ca })))
    t.ok(responses.every(({ status }) => status === 200))

    const listeners = { plain: () => connect(httpPort, host), secure: () => connectTls({ host, port, ca }) }
    for (const [name, open] of Object.entries(listeners)) {
      const malformed = send(open(), 'malformed\r\n\r\n')
      await malformed.closed
      t.match(malformed.text, /^HTTP\/1.1 400 /)

      const stream = send(open(), 'GET /changes HTTP/1.1\r\nhost: localhost\r\naccept: text/event-stream\r\n\r\n')
      await once(stream.socket, 'data')
      t.equal(stream.text.includes('changewell-websocket: true'), part !== 'parser')
      t.equal((await ask(port, '/changes', { ca, method: 'POST', body: { data: name } })).status, 201)
      await waitFor(() => stream.text.includes(`"${name}"`), 'the change')
      stream.socket.write('malformed\r\n\r\n')
      await stream.closed
      t.notMatch(stream.text, /HTTP\/1.1 400 /, 'no error becomes part of the stream')
    }
    await node.kill('SIGTERM')
    t.equal((await node.ended).code, 0)
  })
}
