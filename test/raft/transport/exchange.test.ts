import t from 'tap'
import { matches } from '../../support/matches.ts'
import { waitFor } from '../../support/wait-for.ts'
import { a, append, b, c, commits, connectAll, failure, heartbeat, startNodes, type TestNode } from './node.ts'

type Pair = [TestNode, TestNode]

t.test('delivers messages in order in both directions', async (t) => {
  const nodes = await startNodes(t, [a, b])
  const [nodeA, nodeB] = nodes as Pair
  await connectAll(nodes)
  const count = 3000
  for (let at = 0; at < count; at++) {
    nodeA.transport.send(heartbeat(a, b, at))
    nodeB.transport.send(heartbeat(b, a, at))
    if (at % 100 === 0) await new Promise(setImmediate)
  }
  await waitFor(() => nodes.every(({ messages }) => messages.length === count), 'the messages')
  const order = Array.from({ length: count }, (_, at) => at)
  for (const { messages } of nodes) t.strictSame(commits(messages), order)
  t.strictSame(nodeA.unreachable, [])
})

t.test('delivers each message only to its receiver', async (t) => {
  const nodes = await startNodes(t, [a, b, c])
  await connectAll(nodes)
  for (const from of nodes) {
    for (const to of nodes) if (to !== from) from.transport.send(heartbeat(from.id, to.id, 7))
  }
  await waitFor(() => nodes.every(({ messages }) => messages.length === 2), 'the messages')
  for (const { id, messages } of nodes) {
    t.ok(messages.every((message) => message.to === id))
    t.strictSame(messages.map(({ from }) => from).sort(), nodes.map((node) => node.id).filter((other) => other !== id))
  }
})

t.test('delivers alternating messages and requests of all sizes', async (t) => {
  const nodes = await startNodes(t, [a, b], { bufferBytesMax: 64 * 1024 * 1024 })
  await connectAll(nodes)
  const [nodeA, nodeB] = nodes as Pair
  const sizes = [0, 1, 300, 65_500, 65_536, 1_000_000, 5, 20_000, 20_000, 20_000, 20_000, 3_000_000, 0]
  const responses = sizes.map((bytes, at) => {
    nodeA.transport.send(append(a, b, bytes))
    return nodeA.transport.request(b, at, Buffer.alloc(bytes, at), 60_000)
  })
  for (const [at, response] of (await Promise.all(responses)).entries()) {
    t.ok(response.equals(Buffer.alloc(sizes[at]!, at)), `${sizes[at]} bytes`)
  }
  t.strictSame(nodeB.messages, sizes.map((bytes) => append(a, b, bytes)))
})

t.test('reports the address, connection and traffic of a peer', async (t) => {
  const nodes = await startNodes(t, [a, b])
  const [nodeA, nodeB] = nodes as Pair
  await connectAll(nodes)
  t.strictSame(nodeA.reportedAddresses[0], { id: b, address: nodeB.address })
  nodeA.transport.send(append(a, b, 1000))
  await waitFor(() => nodeB.messages.length === 1 && nodeA.peer(b).bytesSent > 1000, 'the message')
  matches(t, nodeA.peer(b), {
    id: b,
    address: nodeB.address,
    connected: true,
    since: Number,
    lastSeen: Number,
    messagesDropped: 0,
    rejection: null,
  })
  t.ok(nodeB.peer(a).bytesReceived > 1000)
})

t.test('neither opens nor accepts connections before joining a cluster', async (t) => {
  const nodes = await startNodes(t, [a, b])
  const [nodeA, nodeB] = nodes as Pair
  nodeB.clusterId = null
  for (const node of nodes) node.transport.setPeers([a, b])
  await waitFor(() => nodeA.rejections.length === 1, 'the rejection')
  matches(t, nodeA.rejections[0], { id: b, rejection: { code: 'not-ready', reason: /has not joined a cluster yet/ } })
  t.strictSame(nodeA.reportedAddresses, [], 'the other node does not connect')
  nodeB.clusterId = 'c1'
  await waitFor(() => nodeA.peer(b).connected && nodeB.peer(a).connected, 'connections')
  t.equal(nodeA.peer(b).rejection, null)
})

t.test('disconnects a removed peer and reconnects when it is added again', async (t) => {
  const nodes = await startNodes(t, [a, b])
  const [nodeA, nodeB] = nodes as Pair
  await connectAll(nodes)
  nodeA.transport.setPeers([])
  t.strictSame(nodeA.transport.peers(), [])
  nodeA.transport.send(heartbeat(a, b, 1))
  matches(t, await failure(nodeA.transport.request(b, 1, Buffer.alloc(0), 1000)), { sent: false })
  t.strictSame(nodeA.unreachable, [], 'does not report a removed peer as unreachable')
  nodeA.transport.setPeers([b])
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  nodeA.transport.send(heartbeat(a, b, 2))
  await waitFor(() => nodeB.messages.length === 1, 'the message')
  t.strictSame(commits(nodeB.messages), [2])
})

t.test('keeps an idle connection open with pings', async (t) => {
  const nodes = await startNodes(t, [a, b], { idleMs: 60 })
  const [nodeA, nodeB] = nodes as Pair
  await connectAll(nodes)
  const before = nodeA.peer(b).bytesReceived
  await waitFor(() => nodeA.peer(b).bytesReceived > before + 7500 && nodeB.peer(a).bytesReceived > 7500, 'pings and pongs')
  t.ok(nodeA.peer(b).lastSeen !== null)
})
