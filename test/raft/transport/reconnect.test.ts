import t from 'tap'
import { createServer, connect, type AddressInfo, type Socket } from 'node:net'
import { waitFor } from '../../support/wait-for.ts'
import { a, b, commits, connectAll, heartbeat, startNode, type Addresses } from './node.ts'

t.test('reconnects to a restarted peer', async (t) => {
  const addresses: Addresses = new Map()
  const nodeA = await startNode(t, a, addresses)
  const nodeB = await startNode(t, b, addresses)
  await connectAll([nodeA, nodeB])
  const { port } = nodeB
  await nodeB.close()
  await waitFor(() => nodeA.unreachable.length === 1, 'the connection to break')
  t.notOk(nodeA.peer(b).connected)
  t.equal(nodeA.peer(b).since, null)
  for (let at = 0; at < 5; at++) nodeA.transport.send(heartbeat(a, b, at))
  t.equal(nodeA.peer(b).messagesDropped, 5)
  t.strictSame(nodeA.unreachable, [b], 'reports the peer once')
  const restarted = await startNode(t, b, addresses, {}, port)
  restarted.transport.setPeers([a])
  await waitFor(() => nodeA.peer(b).connected && restarted.peer(a).connected, 'connections')
  nodeA.transport.send(heartbeat(a, b, 9))
  restarted.transport.send(heartbeat(b, a, 8))
  await waitFor(() => restarted.messages.length === 1 && nodeA.messages.length === 1, 'the messages')
  t.strictSame(commits(restarted.messages), [9])
  await restarted.close()
  await waitFor(() => nodeA.unreachable.length === 2, 'the next broken connection to be reported')
})

t.test('reconnects immediately when a restarted peer reports a new address', async (t) => {
  const addresses: Addresses = new Map()
  // The test would time out if the node waited for the backoff.
  const nodeA = await startNode(t, a, addresses, { backoffMinMs: 600_000, backoffMaxMs: 600_000 })
  const nodeB = await startNode(t, b, addresses)
  await connectAll([nodeA, nodeB])
  await nodeB.close()
  await waitFor(() => nodeA.unreachable.length === 1, 'the connection to break')
  const moved = await startNode(t, b, addresses)
  moved.transport.setPeers([a])
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  t.equal(nodeA.peer(b).address, moved.address)
})

t.test('reconnects immediately when the address of a peer changes', async (t) => {
  const addresses: Addresses = new Map([[b, '127.0.0.1:1']])
  const nodeA = await startNode(t, a, addresses, { backoffMinMs: 600_000, backoffMaxMs: 600_000 })
  nodeA.transport.setPeers([b])
  await waitFor(() => nodeA.logged('failed to connect to peer').length === 1, 'the first attempt')
  await startNode(t, b, addresses)
  nodeA.transport.setPeers([b])
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  // The address changes again, this time while the nodes are connected.
  const moved = await startNode(t, b, addresses)
  nodeA.transport.setPeers([b])
  await waitFor(() => nodeA.peer(b).connected && nodeA.connected.length === 2, 'the connection')
  nodeA.transport.send(heartbeat(a, b, 1))
  await waitFor(() => moved.messages.length === 1, 'the message')
  t.strictSame(nodeA.unreachable, [b], 'the closed connection is reported')
})

t.test('reconnects to announce its own address when the address becomes known', async (t) => {
  const addresses: Addresses = new Map()
  let ownAddress: string | null = null
  const nodeA = await startNode(t, a, addresses)
  const nodeB = await startNode(t, b, addresses, {
    advertisedAddress: () => ownAddress, backoffMinMs: 600_000, backoffMaxMs: 600_000,
  })
  nodeB.transport.setPeers([a])
  await waitFor(() => nodeB.peer(a).connected, 'the connection')
  t.strictSame(nodeA.reportedAddresses, [])
  ownAddress = nodeB.address
  nodeB.transport.setPeers([a])
  await waitFor(() => nodeA.reportedAddresses.length === 1, 'the address')
  t.strictSame(nodeA.reportedAddresses, [{ id: b, address: ownAddress }])
  await waitFor(() => nodeB.peer(a).connected, 'the new connection')
})

t.test('retries while the address of a peer is unknown or invalid', async (t) => {
  const addresses: Addresses = new Map()
  const nodeA = await startNode(t, a, addresses)
  for (const address of [undefined, 'nonsense', '127.0.0.1:99999']) {
    if (address === undefined) addresses.delete(b)
    else addresses.set(b, address)
    nodeA.transport.setPeers([b])
    nodeA.transport.send(heartbeat(a, b, 1))
  }
  await startNode(t, b, addresses)
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  t.strictSame(nodeA.unreachable, [b])
})

t.test('replaces the connection of a peer when the peer opens a new connection', async (t) => {
  const addresses: Addresses = new Map()
  const nodeA = await startNode(t, a, addresses)
  // The first instance must not reconnect. This instance therefore has a long backoff and a separate copy of the
  // addresses.
  const first = await startNode(t, b, new Map(addresses), { backoffMinMs: 600_000, backoffMaxMs: 600_000 })
  first.transport.setPeers([a])
  await waitFor(() => first.peer(a).connected, 'the first connection')
  // This is the same node after a crash that left the first connection open.
  const second = await startNode(t, b, addresses)
  second.transport.setPeers([a])
  await waitFor(() => second.peer(a).connected && first.unreachable.length === 1, 'the second connection')
  first.transport.setPeers([])
  await waitFor(() => second.peer(a).connected, 'the second connection')
  t.ok(nodeA.logged('connection from peer closed').some(({ reason }) => String(reason).includes('replaced by a newer connection')))
  second.transport.send(heartbeat(b, a, 5))
  await waitFor(() => nodeA.messages.length === 1, 'the message')
  t.strictSame(commits(nodeA.messages), [5])
})

t.test('detects a silent network partition and reconnects when it ends', async (t) => {
  const addresses: Addresses = new Map()
  const sockets = new Set<Socket>()
  let port = 0
  let isPartitioned = false
  // The proxy accepts all data, but forwards nothing during the partition.
  const proxy = createServer((from) => {
    const to = connect(port, '127.0.0.1')
    for (const [source, target] of [[from, to], [to, from]] as const) {
      sockets.add(source)
      source.on('data', (chunk: Buffer) => { if (!isPartitioned) target.write(chunk) })
      source.on('error', () => {}).on('close', () => target.destroy())
    }
  })
  await new Promise<void>((resolve) => { proxy.listen(0, '127.0.0.1', resolve) })
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    proxy.close()
  })
  const nodeB = await startNode(t, b, addresses, { idleMs: 60 })
  port = nodeB.port
  addresses.set(b, `127.0.0.1:${(proxy.address() as AddressInfo).port}`)
  const nodeA = await startNode(t, a, addresses, { idleMs: 60, dialTimeoutMs: 50 })
  nodeA.transport.setPeers([b])
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  isPartitioned = true
  await waitFor(() => nodeA.unreachable.length === 1, 'the connection to break')
  // The first node that detects the partition closes the connection, and the proxy closes the other side.
  t.ok([nodeA, nodeB].some((node) => node.logged('no data received').length > 0))
  await waitFor(() => nodeA.logged('failed to connect to peer').length > 0, 'a failed attempt')
  isPartitioned = false
  await waitFor(() => nodeA.peer(b).connected, 'the connection')
  nodeA.transport.send(heartbeat(a, b, 3))
  await waitFor(() => nodeB.messages.length === 1, 'the message')
})
