import { createServer } from 'node:http'
import { createServer as createTcpServer, type AddressInfo } from 'node:net'
import t from 'tap'
import { logLine } from './cluster-state.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { waitFor } from '../support/wait-for.ts'

t.test('joins through a follower and during an election', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const [follower] = await cluster.followers()
  const added = await cluster.add({ CHANGEWELL_JOIN: follower!.proxy.address })
  await cluster.settled()
  t.equal((await added.view()).members.length, 4)

  // Uses a long election timeout, so that the new node sends its join request while there is no leader.
  await follower!.write('PUT', '/cluster/settings', { heartbeatMs: 100, electionMs: 3000 })
  const leader = await cluster.leader()
  const contact = cluster.up.find((node) => node !== leader)!
  await leader.kill()
  const late = await cluster.add({ CHANGEWELL_JOIN: contact.proxy.address })
  await waitFor(async () => {
    const { members } = await late.view()
    return members.length === 5 && members.find(({ id }) => id === late.id)?.state === 'voter'
  }, 'the new node to become a voter', 60)
})

t.test('adds two nodes at once and accepts repeated join requests', async (t) => {
  const cluster = await Cluster.start(t, 1)
  const { address } = cluster.nodes[0]!.proxy
  const join = { CHANGEWELL_JOIN: address }
  const [one] = await Promise.all([cluster.add(join), cluster.add(join)])
  await cluster.settled()
  const request = {
    id: one.id,
    role: 'voter',
    peerAddress: one.proxy.address,
    apiAddress: new URL(one.url).host,
    isEmpty: false,
    clusterVersionMax: (await one.view()).clusterVersion,
  }
  const headers = { 'content-type': 'application/json' }
  const call = { method: 'POST', headers, body: JSON.stringify(request) }
  const addresses = cluster.nodes.map(({ proxy }) => proxy.address)
  const responses = await Promise.all(addresses.map((each) => fetch(`http://${each}/join`, call)))
  t.strictSame(responses.map(({ status }) => status), [200, 200, 200], 'every member accepts the request')
  t.equal((await one.view()).members.length, 3)
})

t.test('joins no cluster if CHANGEWELL_JOIN lists members of two clusters', async (t) => {
  const [a, b] = await Promise.all([Cluster.start(t, 1), Cluster.start(t, 1)])
  const node = await a.add({ CHANGEWELL_JOIN: `${a.nodes[0]!.proxy.address},${b.nodes[0]!.proxy.address}` })
  let detail = ''
  await waitFor(async () => {
    detail = String((await node.get('/readyz')).body.detail)
    return /the nodes belong to different clusters/.test(detail)
  }, 'the reason in /readyz')
  for (const { nodes } of [a, b]) {
    const { clusterId, members } = await nodes[0]!.view()
    t.match(detail, containing(clusterId))
    t.equal(members.length, 1)
  }
  // A member stays in its cluster if CHANGEWELL_JOIN changes.
  await node.kill()
  await node.start({ CHANGEWELL_JOIN: a.nodes[0]!.proxy.address })
  await a.settled()
  await node.kill()
  await node.start({ CHANGEWELL_JOIN: b.nodes[0]!.proxy.address })
  await a.settled()
  const [own, other] = [(await a.nodes[0]!.view()).clusterId, (await b.nodes[0]!.view()).clusterId]
  t.equal((await node.view()).clusterId, own)
  t.equal((await b.nodes[0]!.view()).members.length, 1)
  t.match(await logLine(node.process, /ignoring discovered nodes of another cluster/),
    new RegExp(`"clusterId":"${own}","others":.*\\(CHANGEWELL_JOIN\\)","clusterId":"${other}".* start with an empty data directory`))
})

t.test('creates no cluster if CHANGEWELL_JOIN is set on all nodes', async (t) => {
  const cluster = await Cluster.start(t, 1)
  const one = await cluster.add({ CHANGEWELL_JOIN: '127.0.0.1:1' })
  const other = await cluster.add({ CHANGEWELL_JOIN: one.proxy.address })
  await one.kill()
  await one.start({ CHANGEWELL_JOIN: `${other.proxy.address},${one.proxy.address}` })
  const reports = (node: typeof one, reason: RegExp) => waitFor(async () => (
    reason.test(String((await node.get('/readyz')).body.detail))), `${reason} from ${node.name}`)
  await reports(one, /has not joined a cluster yet/)
  await reports(one, /is this node/)
  await reports(other, /has not joined a cluster yet/)
  for (const node of [one, other]) t.equal((await node.view()).clusterId, null)
})

t.test('reports why a new node cannot determine its address', async (t) => {
  const node = await startNodeProcess(t, { CHANGEWELL_JOIN: 'nosuch.invalid:42001' })
  const reason = /cannot determine the address of this node, .*: the name nosuch\.invalid/
  await logLine(node, reason)
  const response = await fetch(`${node.url}/readyz`)
  t.equal(response.status, 503)
  matches(t, await response.json(), { detail: reason })
})

t.test('explains that CHANGEWELL_JOIN needs the peer port, and skips silent peers', async (t) => {
  const silent = createTcpServer(() => {}).listen(0, '127.0.0.1')
  t.teardown(() => silent.close())
  await new Promise((resolve) => { silent.once('listening', resolve) })
  const cluster = await Cluster.start(t, 1)
  const [member] = cluster.nodes
  const clientAddress = new URL(member!.url).host
  const misconfigured = await cluster.add({ CHANGEWELL_JOIN: clientAddress })
  const reason = new RegExp(`${clientAddress} .CHANGEWELL_JOIN. .*this is the port for clients; use the peer port`)
  await t.resolves(waitFor(async () => reason.test(String((await misconfigured.get('/readyz')).body.detail)), 'the reason in /readyz'))
  await misconfigured.kill()
  const { port } = silent.address() as AddressInfo
  const node = await cluster.add({ CHANGEWELL_JOIN: `127.0.0.1:${port},${member!.proxy.address}` })
  await waitFor(async () => (await member!.view()).members.some(({ id, state }) => id === node.id && state === 'voter'), 'the new node to become a voter')
})

t.test('ignores peers with invalid responses and keeps waiting', async (t) => {
  const responses: Record<string, unknown> = { '/identity': [] }
  const server = createServer(({ url }, response) => response.end(JSON.stringify(responses[url!]))).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await new Promise((resolve) => { server.once('listening', resolve) })
  const cluster = await Cluster.start(t, 1)
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const node = await cluster.add({ CHANGEWELL_JOIN: address })
  const detail = async (): Promise<string> => String((await node.get('/readyz')).body.detail)
  await waitFor(async () => /is unreachable: .* is not a Changewell node/.test(await detail()), 'the reason in /readyz')
  responses['/identity'] = { id: '1'.repeat(16), clusterId: '2'.repeat(16), instance: '3'.repeat(16) }
  for (const response of [{}, { clusterId: '2'.repeat(16), members: [null] }]) {
    responses['/join'] = response
    await waitFor(async () => /join the cluster: [^ ]+:\d+ is not a Changewell node/.test(await detail()), 'the reason of the failed join request')
  }
  t.equal((await node.view()).clusterId, null)
})
