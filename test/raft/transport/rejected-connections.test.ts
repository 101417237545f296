import t, { type Test } from 'tap'
import { get } from 'node:http'
import { once } from 'node:events'
import { frameKinds } from '../../../plugins/raft/transport/frames.ts'
import type { TransportOptions } from '../../../plugins/raft/transport/index.ts'
import { matches } from '../../support/matches.ts'
import { waitFor } from '../../support/wait-for.ts'
import { encodeMessage } from './messages.ts'
import { a, b, c, commits, connectAll, encodeFrame, heartbeat, RawPeer, startNodes, type TestNode } from './node.ts'

/** Starts two connected nodes. `assertPeerUnaffected` checks that messages from the second node still arrive. */
async function startConnected (t: Test, options: Partial<TransportOptions> = {}): Promise<{
  nodeA: TestNode, assertPeerUnaffected: () => Promise<void>
}> {
  const [nodeA, nodeB] = await startNodes(t, [a, c], options) as [TestNode, TestNode]
  await connectAll([nodeA, nodeB])
  let sent = 0
  const assertPeerUnaffected = async (): Promise<void> => {
    nodeB.transport.send(heartbeat(c, a, ++sent))
    await waitFor(() => commits(nodeA.messages).includes(sent), 'the message from the peer')
    t.strictSame(nodeB.unreachable, [])
  }
  return { nodeA, assertPeerUnaffected }
}

t.test('closes connections that do not use HTTP, and logs only the first one', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t)
  for (let times = 0; times < 3; times++) {
    const raw = new RawPeer(t, nodeA.port)
    raw.socket.write(Buffer.from([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3, 0, 0, 0xff]))
    await waitFor(() => raw.closed, 'the connection to close')
  }
  t.equal(nodeA.logged('invalid HTTP request').length, 1)
  await assertPeerUnaffected()
})

t.test('rejects an upgrade to another protocol', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t)
  for (const headers of [{ upgrade: 'websocket' }, { 'changewell-node': 'invalid' }]) {
    const raw = new RawPeer(t, nodeA.port)
    raw.sendHandshake({}, headers)
    await waitFor(() => raw.closed, 'the connection to close')
    t.match(raw.text, /^HTTP\/1.1 400 /)
  }
  t.equal(nodeA.logged('invalid upgrade request').length, 1)
  await assertPeerUnaffected()
})

t.test('closes a connection if no complete request arrives before the timeout', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t, { handshakeTimeoutMs: 50 })
  const silent = new RawPeer(t, nodeA.port)
  const half = new RawPeer(t, nodeA.port)
  half.socket.write('GET /raft HTTP/1.1\r\nupgrade: changew')
  await waitFor(() => silent.closed && half.closed, 'both connections to close')
  t.equal(nodeA.logged('no request within 50 ms').length, 1)
  await assertPeerUnaffected()
})

t.test('limits pending connections and still accepts peers', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t, { handshakeTimeoutMs: 600_000, handshakesMax: 20 })
  const many = Array.from({ length: 300 }, () => new RawPeer(t, nodeA.port))
  await waitFor(() => many.filter(({ closed }) => closed).length >= 280, 'all but the newest to close')
  await new Promise(setImmediate)
  t.equal(many.filter(({ closed }) => !closed).length, 20)
  const late = new RawPeer(t, nodeA.port)
  late.sendHandshake({})
  await late.waitForAcceptance()
  await assertPeerUnaffected()
})

t.test('serves other HTTP requests on the same port', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t)
  const [response] = await once(get({ host: '127.0.0.1', port: nodeA.port, path: '/' }), 'response')
  t.equal(response.statusCode, 200)
  response.resume()
  await assertPeerUnaffected()
})

t.test('closes a rejected connection that the peer keeps open', async (t) => {
  const { nodeA } = await startConnected(t)
  let isClosed = false
  nodeA.server.once('connection', (socket) => { socket.once('close', () => { isClosed = true }) })
  const raw = new RawPeer(t, nodeA.port)
  raw.socket.allowHalfOpen = true
  raw.sendHandshake({ clusterId: 'c9' })
  await waitFor(() => raw.text.includes('wrong-cluster'), 'the rejection')
  raw.socket.write('more')
  await waitFor(() => isClosed, 'the connection to close')
  t.equal(nodeA.logged('rejected peer').length, 1)
})

t.test('closes the connection on invalid frames', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t, { frameBytesMax: 10_000 })
  const huge = Buffer.alloc(5)
  huge.writeUInt32BE(10_001)
  const fromOtherNode = encodeMessage(heartbeat(c, a, 99))
  const toOtherNode = encodeMessage(heartbeat(b, c, 99))
  for (const [description, bytes] of [
    ['a huge frame', huge],
    ['an empty frame', Buffer.alloc(5)],
    ['a message with an unknown type', encodeFrame(frameKinds.message, Buffer.alloc(40, 200))],
    ['an empty message', encodeFrame(frameKinds.message, Buffer.alloc(0))],
    ['a message from another node', encodeFrame(frameKinds.message, fromOtherNode)],
    ['a message to another node', encodeFrame(frameKinds.message, toOtherNode)],
    ['a request without a number', encodeFrame(frameKinds.request, Buffer.alloc(3))],
  ] as const) {
    const before = nodeA.logged('invalid message from peer').length
    const raw = new RawPeer(t, nodeA.port)
    raw.sendHandshake({})
    await raw.waitForAcceptance()
    raw.socket.write(bytes)
    await waitFor(() => raw.closed, description)
    t.equal(nodeA.logged('invalid message from peer').length, before + 1, description)
  }
  t.notOk(commits(nodeA.messages).includes(99))
  await assertPeerUnaffected()
})

t.test('ignores unknown frame kinds and unexpected responses', async (t) => {
  const { nodeA } = await startConnected(t)
  const raw = new RawPeer(t, nodeA.port)
  raw.sendHandshake({})
  await raw.waitForAcceptance()
  raw.socket.write(encodeFrame(99, Buffer.from('from a later release')))
  raw.socket.write(encodeFrame(frameKinds.response, Buffer.alloc(9)))
  raw.socket.write(encodeFrame(frameKinds.pong, Buffer.alloc(0)))
  raw.socket.write(encodeFrame(frameKinds.message, encodeMessage(heartbeat(b, a, 1))))
  await waitFor(() => nodeA.messages.length === 1, 'the message')
  t.notOk(raw.closed)
})

t.test('accepts messages that a peer forwards for another node', async (t) => {
  const { nodeA } = await startConnected(t)
  const raw = new RawPeer(t, nodeA.port)
  raw.sendHandshake({})
  await raw.waitForAcceptance()
  raw.socket.write(encodeFrame(frameKinds.message, encodeMessage({ type: 'transfer-leader', from: c, to: a, term: 0 })))
  await waitFor(() => nodeA.messages.length === 1, 'the message')
  matches(t, nodeA.messages[0], { from: c })
})

t.test('closes only the affected connection when a message causes an error', async (t) => {
  const { nodeA, assertPeerUnaffected } = await startConnected(t)
  nodeA.onMessage = ({ from }) => { if (from === b) throw new Error('test error') }
  const raw = new RawPeer(t, nodeA.port)
  raw.sendHandshake({})
  await raw.waitForAcceptance()
  raw.socket.write(encodeFrame(frameKinds.message, encodeMessage(heartbeat(b, a, 77))))
  await waitFor(() => raw.closed, 'the connection to close')
  matches(t, nodeA.logged('failed to handle message from peer')[0], { level: 50, peer: b, err: { message: 'test error' } })
  await assertPeerUnaffected()
})

t.test('accepts frames that arrive together with the handshake', async (t) => {
  const { nodeA } = await startConnected(t)
  const raw = new RawPeer(t, nodeA.port)
  raw.socket.cork()
  raw.sendHandshake({})
  raw.socket.write(encodeFrame(frameKinds.message, encodeMessage(heartbeat(b, a, 6))))
  raw.socket.write(encodeFrame(frameKinds.ping, Buffer.alloc(0)))
  raw.socket.uncork()
  await waitFor(() => commits(nodeA.messages).includes(6), 'the message')
  await waitFor(() => raw.text.slice(-13, -8) === '\x00\x00\x00\x09\x06', 'the pong with the clock of the node')
  t.notOk(raw.closed)
})
