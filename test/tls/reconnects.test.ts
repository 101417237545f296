/* The clients run in the process of the node, so that all of them can act between two of its turns. */
import { constants } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import { test, type Test } from 'tap'
import { ClientHello } from '../../plugins/connections/client-hello.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { assertAtMost, largestStep, sampleTurns } from '../support/turns.ts'
import { waitFor } from '../support/wait-for.ts'
import { connectionError } from './https.ts'

const ca = authority('Server CA')
const reconnecting = ['http/1.1', 'changewell-reconnect']
const [replicaHello, otherHello] = [await helloOf(reconnecting), await helloOf(['http/1.1'])]

/** Returns the first message of a TLS client. */
function helloOf (protocols: string[]): Promise<Buffer> {
  return new Promise((resolve) => {
    connectTls({ socket: new Duplex({ read () {}, write: resolve }), ALPNProtocols: protocols })
  })
}

function startSecureNode (t: Test, config = {}): Promise<TestNode> {
  return startNode(t, { ...new PemFolder(t).server(leaf(ca)), ...config })
}

/** Opens connections that send nothing yet. `answered` gets their positions when the node starts their handshakes. */
async function crowd (t: Test, { app, port }: TestNode, count: number) {
  const sockets: Socket[] = []
  const answered: number[] = []
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  for (let at = 0; at < count; at++) {
    sockets.push(connect(port, '127.0.0.1').on('error', () => {}).once('data', () => answered.push(at)))
    await Promise.all([once(app.server, 'connection'), once(sockets[at]!, 'connect')])
  }
  return { sockets, answered }
}

test('serves another caller before the replicas that reconnect, and then the newest replica', async (t) => {
  const { sockets, answered } = await crowd(t, await startSecureNode(t), 101)
  sockets.forEach((socket, at) => socket.write(at === 50 ? otherHello : replicaHello))
  await waitFor(() => answered.length === 101, 'all handshakes')
  t.equal(answered[0], 50)
  t.ok(answered.indexOf(99) < answered.indexOf(1), `order: ${answered.join(' ')}`)
})

test('serves replicas without a copy after other callers, and before replicas that reconnect', async (t) => {
  const startHello = await helloOf(['http/1.1', 'changewell-start'])
  const { sockets, answered } = await crowd(t, await startSecureNode(t), 41)
  sockets.forEach((socket, at) => socket.write(at < 20 ? startHello : at === 20 ? otherHello : replicaHello))
  await waitFor(() => answered.length === 41, 'all handshakes')
  t.strictSame(answered.map((at) => Math.sign(at - 20)), [0, ...Array(20).fill(-1), ...Array(20).fill(1)])
})

test('starts no handshakes for replicas that have given up, and counts them as failed', async (t) => {
  const node = await startSecureNode(t)
  const { sockets, answered } = await crowd(t, node, 100)
  for (const socket of sockets.slice(0, 50)) socket.end(replicaHello)
  for (const socket of sockets.slice(50)) socket.write(replicaHello, () => socket.resetAndDestroy())
  await waitFor(() => sockets.every(({ closed }) => closed), 'the end of all connections')
  await waitFor(() => node.app.tls.clients!.failedHandshakes === 100, 'all failures')
  t.ok(answered.length <= 2, `${answered.length} handshakes`)
})

for (const close of ['destroy', 'resetAndDestroy'] as const) {
  test(`closes the connections of many waiting replicas in several turns after ${close}`, async (t) => {
    const node = await startSecureNode(t)
    const { sockets, answered } = await crowd(t, node, 400)
    const failures = (): number => node.app.tls.clients!.failedHandshakes
    for (const socket of sockets) socket.write(replicaHello)
    while (answered.length === 0) await new Promise(setImmediate)
    const { samples } = await sampleTurns(async () => {
      for (const socket of sockets) socket[close]()
      await waitFor(() => failures() === 400, 'all failures')
    }, failures)
    // The few handshakes that have started close at once.
    assertAtMost(t, largestStep(samples), 2 * 64 + 16, 'closed connections')
  })
}

test('gives the places of waiting replicas to new connections', async (t) => {
  // With the reserve, the node has 200 places.
  const node = await startSecureNode(t, { connectionsMax: 160 })
  const { sockets } = await crowd(t, node, 198)
  const counts = { accepted: 0, dropped: 0 }
  node.app.server.on('connection', () => { counts.accepted++ }).on('drop', () => { counts.dropped++ })
  for (const socket of [...sockets]) socket.write(replicaHello)
  while (sockets.length < 218) sockets.push(connect(node.port, '127.0.0.1').on('error', () => {}))
  await waitFor(() => counts.accepted + counts.dropped === 20, 'all connections')
  t.strictSame(counts, { accepted: 20, dropped: 0 })
})

test('closes a waiting connection that sends too much', async (t) => {
  const node = await startSecureNode(t)
  const { sockets, answered } = await crowd(t, node, 100)
  for (const socket of sockets) socket.write(replicaHello)
  while (answered.length === 0) await new Promise(setImmediate)
  sockets[10]!.write(Buffer.alloc(20_000))
  await waitFor(() => sockets[10]!.closed, 'the end of the connection')
  t.notOk(answered.includes(10))
})

test('serves a replica that reconnects', async (t) => {
  for (const http2 of [false, true]) {
    const { port } = await startSecureNode(t, { http2 })
    t.equal(await connectionError(t, port, { ca: ca.certificate, ALPNProtocols: reconnecting }), null)
  }
})

test('completes a first message that arrives in parts', async (t) => {
  const { sockets, answered } = await crowd(t, await startSecureNode(t), 100)
  for (const socket of sockets) socket.write(replicaHello.subarray(0, -1))
  // Some handshakes have started when the rest arrives, and the others still wait.
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate)
  for (const socket of sockets) socket.write(replicaHello.subarray(-1))
  await t.resolves(waitFor(() => answered.length === 100, 'all handshakes'))
})

test('gives a session to other callers, but not to a replica', async (t) => {
  const { port } = await startSecureNode(t)
  async function isResumed (protocols: string[]): Promise<boolean> {
    const options = { host: '127.0.0.1', port, ca: ca.certificate, ALPNProtocols: protocols }
    const first = connectTls(options)
    const [session] = await once(first, 'session')
    const second = connectTls({ ...options, session })
    t.teardown(() => { for (const socket of [first, second]) socket.destroy() })
    await once(second, 'secureConnect')
    return second.isSessionReused()
  }
  t.strictSame([await isResumed(['http/1.1']), await isResumed(reconnecting)], [true, false])
})

test('finds out from the first message whether a client can resume a session', async (t) => {
  function wantsTickets (message: Buffer): boolean {
    const socket = new EventEmitter()
    const hello = new ClientHello(socket as Socket, () => {})
    socket.emit('data', message)
    return hello.wantsTickets
  }
  const withoutTickets = await new Promise<Buffer>((resolve) => {
    connectTls({ socket: new Duplex({ read () {}, write: resolve }), maxVersion: 'TLSv1.2', secureOptions: constants.SSL_OP_NO_TICKET })
  })
  t.strictSame([otherHello, withoutTickets].map(wantsTickets), [true, false])
  t.strictSame([withoutTickets.subarray(0, -1), Buffer.from('GET')].map(wantsTickets), [true, true], 'the default is safe')
})
