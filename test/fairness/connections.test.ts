import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectHttp2 } from 'node:http2'
import { test, type Test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const connectionsMax = 16

function start (t: Test, config = {}): Promise<TestNode> {
  return startNode(t, { ...files(t, { tokens: ['greedy', 'modest'] }).config, connectionsMax, ...config })
}

async function open (t: Test, { app, port }: TestNode): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  t.teardown(() => { socket.destroy() })
  await once(app.server, 'connection')
  return socket
}

/** Sends a request on a new connection, which stays open. */
async function ask (t: Test, node: TestNode, name: string, path = '/tenants') {
  const socket = await open(t, node)
  socket.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\nauthorization: ${bearer(name).authorization}\r\n\r\n`)
  const text = String((await once(socket, 'data'))[0])
  return { socket, text, status: Number(text.split(' ')[1]) }
}

test('serves another caller and the probes while one caller holds all connections', async (t) => {
  const node = await start(t)
  const held = []
  while (held.length < connectionsMax) held.push(await ask(t, node, 'greedy'))
  t.strictSame(new Set(held.map(({ status }) => status)), new Set([200]))
  const refused = await ask(t, node, 'greedy')
  t.match(refused.text, /^HTTP\/1.1 429 .*SHARE_EXCEEDED.*CHANGEWELL_CONNECTIONS_MAX/s)
  await waitFor(() => refused.socket.closed, 'the end of the refused connection')
  t.equal((await ask(t, node, 'modest')).status, 200)
  t.equal((await ask(t, node, 'greedy', '/livez')).status, 200)
  for (const { socket } of held.slice(0, 4)) socket.destroy()
  await t.resolves(waitFor(async () => (await ask(t, node, 'greedy')).status === 200, 'a free place'))
})

test('gives the places of silent and rejected connections to new ones', async (t) => {
  const node = await start(t)
  const known = await ask(t, node, 'modest')
  const others = [await open(t, node), (await ask(t, node, 'stranger')).socket]
  while (others.length < 3 * connectionsMax) others.push((await open(t, node)).resume())
  for (let count = 0; count < 8; count++) t.equal((await ask(t, node, 'modest')).status, 200)
  others[0]!.resume()
  await waitFor(() => others[0]!.closed && others[1]!.closed, 'the end of the oldest connections')
  t.notOk(known.socket.closed)
})

test('counts a connection with HTTP/2 once', async (t) => {
  const ca = authority()
  const { port } = await start(t, { ...new PemFolder(t).server(leaf(ca)), http2: true, connectionsMax: 2 })
  const statuses = []
  for (let count = 0; count < 3; count++) {
    const session = connectHttp2(`https://127.0.0.1:${port}`, { ca: ca.certificate }).on('error', () => {})
    t.teardown(() => session.destroy())
    for (let again = 0; again < 2; again++) {
      const [headers] = await once(session.request({ ':path': '/tenants', ...bearer('greedy') }).resume(), 'response')
      statuses.push(headers[':status'])
    }
  }
  t.strictSame(statuses, [200, 200, 200, 200, 429, 429])
})
