/* The clients run in the process of the node, so that all of them can act between two of its turns. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { test, type Test } from 'tap'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { assertAtMost, largestStep, sampleTurns } from '../support/turns.ts'
import { waitFor } from '../support/wait-for.ts'

const count = 700
const ca = authority('Server CA')
const get = (path: string, accept = '*/*'): string => `GET ${path} HTTP/1.1\r\nhost: localhost\r\naccept: ${accept}\r\n\r\n`
const stream = get('/changes?since=now', 'application/x-ndjson')

/** Opens connections that send the same request, and collects what they receive. */
async function crowd (t: Test, { app, port }: TestNode, request = '') {
  const clients: Array<{ socket: Socket, text: string }> = []
  t.teardown(() => { for (const { socket } of clients) socket.destroy() })
  while (clients.length < count) {
    const client = { socket: connect(port, '127.0.0.1'), text: '' }
    client.socket.on('error', () => {}).on('data', (data) => { client.text += data }).write(request)
    clients.push(client)
    await once(app.server, 'connection')
  }
  const having = (text: string): number => clients.filter((each) => each.text.includes(text)).length
  return { sockets: clients.map(({ socket }) => socket), having }
}

/** Returns the largest growth of a number in one turn, until it has reached `count`. */
async function mostInOneTurn (act: () => unknown, sample: () => number): Promise<number> {
  const { samples } = await sampleTurns(async () => {
    await act()
    await waitFor(() => sample() === count, 'all clients')
  }, sample)
  return largestStep(samples)
}

test('starts the requests of many connections in several turns', async (t) => {
  const node = await startNode(t)
  const { sockets, having } = await crowd(t, node)
  let requests = 0
  node.app.server.on('request', () => { requests++ })
  const most = await mostInOneTurn(() => sockets.map((socket) => socket.write(get('/livez'))), () => requests)
  // The first sample can include the start of the next turn.
  assertAtMost(t, most, 2 * 256, 'requests')
  await t.resolves(waitFor(() => having('200 OK') === count, 'all responses'))
})

test('answers the waiting requests when it stops', async (t) => {
  const node = await startNode(t)
  const { sockets, having } = await crowd(t, node, get('/livez'))
  await waitFor(() => having('200 OK') === count, 'the first responses')
  for (const socket of sockets) socket.write(get('/missing'))
  await once(node.app.server, 'request')
  await nextTurn()
  await node.app.close()
  await waitFor(() => sockets.every(({ closed }) => closed), 'the end of all connections')
  t.equal(having('/missing'), count)
})

test('lets the body of a started request pass the waiting requests', async (t) => {
  const node = await startNode(t)
  const { sockets: [writer, ...others] } = await crowd(t, node)
  writer!.write('POST /tenants HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 12\r\n\r\n')
  const [request] = await once(node.app.server, 'request')
  let requests = 0
  node.app.server.on('request', () => { requests++ })
  await nextTurn()
  await nextTurn()
  for (const socket of others) socket.write(get('/livez'))
  writer!.write('{"name":"a"}')
  await once(request, 'end')
  t.ok(requests < others.length, `after ${requests} requests`)
})

for (const close of ['destroy', 'resetAndDestroy'] as const) {
  test(`closes many connections in several turns after ${close}`, async (t) => {
    const node = await startNode(t)
    const { sockets, having } = await crowd(t, node, stream)
    await waitFor(() => having('progress') === count, 'all streams')
    const most = await mostInOneTurn(() => sockets.map((socket) => socket[close]()), () => node.app.feed.ended.client)
    assertAtMost(t, most, 2 * 64, 'closed streams')
  })
}

test('answers many long polls in several turns', async (t) => {
  const node = await startNode(t)
  const { having } = await crowd(t, node, get('/changes?since=0&block=60'))
  await waitFor(() => node.app.feed.waiters.size === count, 'all long polls')
  assertAtMost(t, await mostInOneTurn(() => node.post('/tenants', { name: 'acme' }), () => having('acme')), 2 * 128, 'responses')
})

test('tells many streams in several turns that their access has ended', async (t) => {
  const node = await startNode(t)
  const { having } = await crowd(t, node, stream)
  await waitFor(() => having('progress') === count, 'all streams')
  assertAtMost(t, await mostInOneTurn(() => node.post('/auth/enable', {}), () => having('RIGHTS_CHANGED')), 2 * 128, 'errors')
})

test('completes the handshakes of many slow clients in several turns', async (t) => {
  const { app, port } = await startNode(t, new PemFolder(t).server(leaf(ca)))
  const total = 60
  const sockets: Socket[] = []
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  let completed = 0
  app.server.on('secureConnection', () => { completed++ })
  while (sockets.length < total) {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    const between = new Duplex({ read () {}, write (data, _encoding, done) { socket.write(data); done() } })
    // The last message of the client stays in the buffer.
    socket.once('data', () => socket.cork()).on('data', (data) => between.push(data))
    sockets.push(socket)
    await once(connectTls({ socket: between, rejectUnauthorized: false }), 'secureConnect')
  }
  // Later connections must not abort these handshakes.
  while (sockets.length < 400) {
    sockets.push(connect(port, '127.0.0.1').on('error', () => {}))
    await once(app.server, 'connection')
  }
  const { samples } = await sampleTurns(async () => {
    for (const socket of sockets) socket.uncork()
    await waitFor(() => completed === total, 'all handshakes')
  }, () => completed)
  assertAtMost(t, largestStep(samples), 32, 'handshakes')
})

test('stops without waiting for the timeout of a handshake', async (t) => {
  const { app, port } = await startNode(t, new PemFolder(t).server(leaf(ca)))
  // The timeout of this handshake never fires.
  app.server.prependOnceListener('connection', () => {
    const { setTimeout } = globalThis
    const { restore } = t.capture(globalThis, 'setTimeout', () => setTimeout(() => {}))
    process.nextTick(restore)
  })
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  await once(app.server, 'connection')
  await nextTurn()
  await t.resolves(Promise.all([app.close(), waitFor(() => socket.closed, 'the end of the connection')]))
})
